package listeners

import (
	"errors"
	"net"
	"sync"
)

// mergedListener accepts the connections of two listeners.
type mergedListener struct {
	net.Listener // the primary listener, which provides the address
	other        net.Listener
	reportsBoth  bool // the other listener's errors are reported too

	start  sync.Once
	next   chan accepted
	closed chan struct{}
	end    sync.Once
	wg     sync.WaitGroup
}

type accepted struct {
	conn net.Conn
	err  error
}

func newMergedListener(l, other net.Listener) *mergedListener {
	return &mergedListener{Listener: l, other: other, next: make(chan accepted), closed: make(chan struct{})}
}

// Accept returns the next connection of either.
func (j *mergedListener) Accept() (net.Conn, error) {
	j.start.Do(func() {
		j.wg.Go(func() { j.accept(j.Listener, true) })
		j.wg.Go(func() { j.accept(j.other, j.reportsBoth) })
	})
	select {
	case a := <-j.next:
		return a.conn, a.err
	case <-j.closed:
		return nil, net.ErrClosed
	}
}

// accept forwards the connections of l until l is closed. Without reportErrors, it stops silently at the first error.
func (j *mergedListener) accept(l net.Listener, reportErrors bool) {
	for {
		conn, err := l.Accept()
		if err != nil && !reportErrors {
			return
		}
		select {
		case j.next <- accepted{conn, err}:
		case <-j.closed:
			if err == nil {
				conn.Close() // nobody will serve it
			}
			return
		}
		if permanent(err) {
			return
		}
	}
}

// Close closes both.
func (j *mergedListener) Close() error {
	j.end.Do(func() { close(j.closed) })
	err := errors.Join(j.Listener.Close(), j.other.Close())
	j.wg.Wait()
	return err
}
