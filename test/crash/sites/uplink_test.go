//go:build acceptance

package sites

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/test/slowlink"
)

// uplink is a TCP proxy that limits the rate, delays, and fails.
type uplink struct {
	address string
	carried atomic.Int64 // bytes, in both directions

	mu     sync.Mutex
	silent bool
	conns  []net.Conn
}

func newUplink(t *testing.T, target string) *uplink {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	u := &uplink{address: l.Addr().String()}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			site, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { u.serve(t.Context(), site, target) })
		}
	})
	t.Cleanup(func() {
		l.Close()
		u.reset()
		running.Wait()
	})
	return u
}

// silence discards all traffic, and tells neither side, until reset is called.
func (u *uplink) silence() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.silent = true
}

func (u *uplink) isSilent() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.silent
}

// reset closes the connections, with what they have in transit, and lets new ones through.
func (u *uplink) reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, c := range u.conns {
		c.Close()
	}
	u.silent, u.conns = false, nil
}

func (u *uplink) serve(ctx context.Context, site net.Conn, target string) {
	center, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		site.Close()
		return
	}
	u.mu.Lock()
	u.conns = append(u.conns, site, center)
	u.mu.Unlock()
	var directions sync.WaitGroup
	directions.Go(func() { u.carry(ctx, site, center) })
	directions.Go(func() { u.carry(ctx, center, site) })
	directions.Wait()
}

// carry copies one direction, until from is closed.
func (u *uplink) carry(ctx context.Context, from, to net.Conn) {
	slowlink.Carry(ctx, from, func(b []byte) {
		if !u.isSilent() {
			n, _ := to.Write(b) // the other direction notices a failure
			u.carried.Add(int64(n))
		}
	})
	if !u.isSilent() {
		to.Close()
	}
}
