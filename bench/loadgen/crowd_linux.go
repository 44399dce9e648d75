package loadgen

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
)

// crowd is a set of publishers served by one goroutine. It waits for all of them together
// and writes to many with one system call. With a goroutine for each, where each waits
// for every acknowledgement, the load generator uses as much CPU as the broker.
type crowd struct {
	b       *bench
	poller  int
	members []*member
	reads   []bare.Transfer
	sends   []bare.Transfer // and to whom
	to      []*member
	busy    int // members that have not finished
}

// member is a publisher of a crowd.
type member struct {
	*publisher
	socket *socket
	fd     int
	read   *reading
	out    []byte // to be written
	done   bool
}

// publishTogether does what publish does, or returns false if publish is the better
// choice: a publisher that sends more than a socket takes at once would hold up the
// others.
func (b *bench) publishTogether() bool {
	if b.cfg.QoS == 0 || b.cfg.Inflight*b.cfg.Size > roomy {
		return false
	}
	x := &crowd{b: b}
	for _, p := range b.publishers {
		p.conn.net = lean(p.conn.net)
		s, ok := p.conn.net.(*socket)
		if !ok || s.own() != nil {
			return false
		}
		x.members = append(x.members, &member{publisher: p, socket: s, read: newReading(p.conn, p, b.now)})
	}
	if err := x.run(); err != nil {
		b.fail(err)
	}
	return true
}

// run publishes until everything is acknowledged, or nothing arrives for
// Patience.
func (x *crowd) run() (err error) {
	if x.poller, err = syscall.EpollCreate1(syscall.EPOLL_CLOEXEC); err != nil {
		return os.NewSyscallError("epoll_create1", err)
	}
	defer func() { err = errors.Join(err, syscall.Close(x.poller)) }()
	defer x.disband()
	for i, m := range x.members {
		if err := x.admit(int32(i), m); err != nil {
			return err
		}
	}
	events := make([]syscall.EpollEvent, len(x.members))
	heard := x.b.now()
	for x.busy > 0 && !x.b.hasFailed() {
		if err := x.write(); err != nil {
			return err
		}
		n, err := syscall.EpollWait(x.poller, events, 100)
		now := x.b.now()
		switch {
		case errors.Is(err, syscall.EINTR):
		case err != nil:
			return os.NewSyscallError("epoll_wait", err)
		case n > 0:
			heard = now
		case time.Duration(now-heard) > x.b.cfg.Patience:
			return nil
		}
		if err := x.hear(events[:max(n, 0)]); err != nil {
			return err
		}
	}
	return nil
}

// admit has a publisher send its first messages.
func (x *crowd) admit(i int32, m *member) (err error) {
	if m.fd, err = m.socket.Hold(); err != nil {
		return err
	}
	m.conn.gather = &m.out
	x.busy++
	event := syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: i}
	if err := syscall.EpollCtl(x.poller, syscall.EPOLL_CTL_ADD, m.fd, &event); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	m.began.Store(x.b.now())
	_, err = m.advance()
	x.heed(m)
	return err
}

// disband hands every publisher back to its own reader.
func (x *crowd) disband() {
	for _, m := range x.members {
		m.sending.Lock()
		m.over = true // whatever is acknowledged late
		m.sending.Unlock()
		if m.conn.gather != nil {
			m.conn.gather = nil
			m.socket.Release()
		}
		x.b.serve(m.conn, m.publisher)
	}
}

// hear reads what publishers received.
func (x *crowd) hear(events []syscall.EpollEvent) error {
	x.reads = x.reads[:0]
	for _, e := range events {
		m := x.members[e.Fd]
		x.reads = append(x.reads, bare.Transfer{FD: m.fd, B: m.read.room()})
	}
	bare.ReceiveAll(x.reads)
	for i, e := range events {
		if err := x.got(x.members[e.Fd], &x.reads[i]); err != nil {
			return err
		}
	}
	return nil
}

func (x *crowd) got(m *member, t *bare.Transfer) error {
	err := t.Err
	switch {
	case errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.EINTR):
		return nil
	case err == nil && t.N == 0:
		err = io.EOF
	}
	if err != nil {
		return fmt.Errorf("client %s: the connection ended: %w", m.conn.clientID, err)
	}
	if err := m.read.taken(t.N); err != nil {
		return fmt.Errorf("client %s: %w", m.conn.clientID, err)
	}
	x.heed(m)
	return nil
}

// heed notes what a publisher wants to write, and whether it has finished.
func (x *crowd) heed(m *member) {
	if len(m.out) > 0 {
		x.sends = append(x.sends, bare.Transfer{FD: m.fd, B: m.out})
		x.to = append(x.to, m)
	}
	if sent := m.sent.Load(); !m.done && sent >= m.limit.Load() && m.acked.Load() == sent {
		m.done = true
		x.busy--
	}
}

// write writes for every member that has data.
func (x *crowd) write() error {
	bare.SendAll(x.sends)
	for i, m := range x.to {
		s := &x.sends[i]
		if s.Err != nil && !errors.Is(s.Err, syscall.EAGAIN) && !errors.Is(s.Err, syscall.EINTR) {
			return fmt.Errorf("client %s: %w", m.conn.clientID, s.Err)
		}
		if s.N < len(m.out) {
			if _, err := m.socket.Write(m.out[s.N:]); err != nil {
				return fmt.Errorf("client %s: %w", m.conn.clientID, err)
			}
		}
		m.out = m.out[:0]
	}
	clear(x.sends)
	x.sends, x.to = x.sends[:0], x.to[:0]
	return nil
}
