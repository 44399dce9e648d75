package replica

import (
	"context"
	"net"
	"sync"
	"time"
)

// every calls step at an interval, in a goroutine. stop waits for a call in progress.
func every(interval time.Duration, step func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				step()
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

// serveEach serves each connection in a goroutine of wg, until the listener is closed.
func serveEach(l net.Listener, wg *sync.WaitGroup, serve func(net.Conn)) {
	for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
		wg.Go(func() { serve(conn) })
	}
}
