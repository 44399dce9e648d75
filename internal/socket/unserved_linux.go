package socket

import (
	"sync"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
)

// Unserved keeps connections open after their server has stopped, so that their clients do not all reconnect
// at once.
type Unserved struct {
	poller *Poller

	mu        sync.Mutex
	conns     []unservedConn
	open      int
	allClosed chan struct{} // closed when the last connection is closed
}

type unservedConn struct {
	fd         int32 // -1 when it is closed
	finalBytes []byte
}

// NewUnserved returns an empty set, nil where that is unsupported.
func NewUnserved() *Unserved {
	poller, err := NewPoller()
	if err != nil {
		return nil
	}
	return &Unserved{poller: poller, allClosed: make(chan struct{})}
}

// Keep keeps the connection of a parked transport open after the transport is closed. finalBytes is sent to
// the peer when the connection ends. Keep returns false if the connection is in use or is not a socket.
func (u *Unserved) Keep(t Transport, finalBytes []byte) bool {
	fd, err := duplicate(t)
	if err != nil || fd < 0 {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.poller.arm(int32(fd), uint32(len(u.conns)), oneEvent, false) != nil {
		_ = syscall.Close(fd) // the other descriptor is still there
		return false
	}
	u.conns = append(u.conns, unservedConn{int32(fd), finalBytes})
	u.open++
	return true
}

// duplicate returns another descriptor for the socket of a transport; -1 if it is in use.
func duplicate(t Transport) (fd int, err error) {
	fd = -1
	switch t := t.(type) {
	case *socket:
		_, err = t.IfBare(func(original int) (err error) { fd, err = bare.Duplicate(original); return err })
	case *layeredTransport:
		if fd, err = duplicate(t.parkableTransport); fd >= 0 && !t.disableWrites() {
			return -1, syscall.Close(fd)
		}
	case *rawTransport:
		fd, err = t.duplicate()
	}
	return fd, err
}

func (t *rawTransport) duplicate() (fd int, err error) {
	closed := t.raw.Control(func(original uintptr) { fd, err = bare.Duplicate(int(original)) })
	if closed != nil {
		return -1, closed
	}
	return fd, err
}

// disableWrites stops the layers from writing anything more, even on close. It reports false if a write is
// pending.
func (t *layeredTransport) disableWrites() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.writing || len(t.out) > 0 {
		return false
	}
	t.closed = true
	return true
}

// Len returns how many connections there are.
func (u *Unserved) Len() int { return len(u.conns) }

// End closes the connections, spread evenly over a period, or immediately if the
// client sends something. It returns when all are closed. Keep must not be called
// afterward.
func (u *Unserved) End(over time.Duration) {
	var polling sync.WaitGroup
	polling.Go(func() { // ends with the poller; without it each connection is still closed on schedule
		_ = u.poller.Wait(func(_ int32, i uint32) { u.closeConn(int(i)) })
	})
	start := time.Now()
	for i := range u.conns {
		due := over / time.Duration(len(u.conns)) * time.Duration(i+1)
		if wait := due - time.Since(start); wait > 0 {
			select {
			case <-time.After(wait):
			case <-u.allClosed:
			}
		}
		u.closeConn(i)
	}
	u.poller.Close()
	polling.Wait()
}

// closeConn closes a connection if it is open. It first drains what the client has sent; otherwise the system
// would reset the connection, and the client might not get the final bytes.
func (u *Unserved) closeConn(i int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	c := &u.conns[i]
	if c.fd < 0 {
		return
	}
	fd := int(c.fd)
	if len(c.finalBytes) > 0 {
		_, _ = send(fd, c.finalBytes) // best effort
	}
	_ = syscall.Shutdown(fd, syscall.SHUT_WR) // best effort
	var discard [4096]byte
	for range 16 {
		if n, err := syscall.Read(fd, discard[:]); n <= 0 || err != nil {
			break
		}
	}
	_ = syscall.Close(fd) // best effort
	*c = unservedConn{fd: -1}
	if u.open--; u.open == 0 {
		close(u.allClosed)
	}
}
