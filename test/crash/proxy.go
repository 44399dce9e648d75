package crash

import (
	"context"
	"net"
	"sync"
	"time"
)

// linkState is the simulated condition of a faultyProxy.
type linkState int

const (
	linkUp     linkState = iota
	linkSlow             // each chunk is delayed by proxyDelay
	linkSilent           // nothing is forwarded, but connections stay open
	linkCut              // connections are closed, losing data in transit; new ones are closed immediately
)

const proxyDelay = 50 * time.Millisecond

// faultyProxy forwards connections from one member to a node of another, and injects network faults.
type faultyProxy struct {
	from, to int // members
	listener net.Listener
	target   string
	wg       sync.WaitGroup

	mu      sync.Mutex
	state   linkState
	changed chan struct{} // closed and replaced when state changes
	conns   map[net.Conn]bool
}

func newFaultyProxy(ctx context.Context, from, to int, host, target string) (*faultyProxy, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, err
	}
	w := &faultyProxy{from: from, to: to, listener: l, target: target, changed: make(chan struct{}), conns: map[net.Conn]bool{}}
	w.wg.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			w.wg.Go(func() { w.carry(ctx, near) })
		}
	})
	return w, nil
}

func (w *faultyProxy) carry(ctx context.Context, near net.Conn) {
	defer near.Close()
	far, err := new(net.Dialer).DialContext(ctx, "tcp", w.target)
	if err != nil {
		return
	}
	defer far.Close()
	w.mu.Lock()
	w.conns[near], w.conns[far] = true, true
	isSevered := w.state == linkCut
	w.mu.Unlock()
	if !isSevered {
		var back sync.WaitGroup
		back.Go(func() { w.pass(near, far) })
		w.pass(far, near)
		back.Wait()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.conns, near)
	delete(w.conns, far)
}

func (w *faultyProxy) pass(to, from net.Conn) {
	defer to.Close()
	for buf := make([]byte, 64<<10); ; {
		n, err := from.Read(buf)
		w.hold()
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}

// hold blocks until the next chunk may be forwarded.
func (w *faultyProxy) hold() {
	for {
		w.mu.Lock()
		now, changed := w.state, w.changed
		w.mu.Unlock()
		switch now {
		case linkSilent:
			<-changed
		case linkSlow:
			<-time.After(proxyDelay)
			return
		default:
			return
		}
	}
}

func (w *faultyProxy) set(next linkState) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if next == linkCut {
		for conn := range w.conns {
			_ = conn.Close()
		}
	}
	w.state = next
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *faultyProxy) close() {
	_ = w.listener.Close()
	w.set(linkCut)
	w.wg.Wait()
}

// listens reports whether an address accepts connections.
func listens(address string) bool {
	conn, err := net.DialTimeout("tcp", address, attemptTimeout) //nolint:noctx // it has a time-out
	return err == nil && conn.Close() == nil
}
