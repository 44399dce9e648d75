package main

import (
	"context"
	"sync"
	"time"
)

const (
	simulatedEdges = 10
	backends       = 4
	// maxConnecting is how many devices are between opening a stream and being served. In a real cluster, the edge
	// nodes' TLS handshakes pace them.
	maxConnecting = 1000
)

// fleet is the clients and their links.
type fleet struct {
	password, hash string      // empty without users
	fail           func(error) // ends the run
	wg             sync.WaitGroup

	mu         sync.Mutex
	clients    []client // the backends come first
	links      []*link  // nil while closed; the last one is that of the backends
	connecting int
	traffic
}

func newFleet(devices, edges int, fail func(error)) *fleet {
	f := &fleet{fail: fail, links: make([]*link, edges+1), clients: make([]client, backends+devices), began: time.Now(), inflight: make(map[flow]int)}
	for i := range f.clients {
		f.clients[i].number = i
	}
	return f
}

// await waits for a condition, which is evaluated under the lock.
func (f *fleet) await(ctx context.Context, done func() bool) error {
	return poll(ctx, 2*time.Millisecond, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return done()
	})
}

// connect opens the missing links, and connects the clients that are offline.
func (f *fleet) connect(ctx context.Context, to *cluster) error {
	for i := range f.links {
		if f.links[i] != nil {
			continue
		}
		l, err := openLink(ctx, to, i)
		if err != nil {
			return err
		}
		f.links[i] = l
		f.wg.Go(func() { f.readLink(l) })
		f.wg.Go(func() { f.writeLink(l) })
	}
	next, edges := 0, len(f.links)-1
	return f.await(ctx, func() bool {
		for ; next < len(f.clients) && f.connecting < maxConnecting && (next != backends || f.connecting == 0); next++ {
			c, l := &f.clients[next], f.links[next%edges]
			if c.isBackend() {
				l = f.links[edges]
			}
			if c.state == offline {
				f.connecting++
				l.open(c)
				f.sendConnect(c)
			}
		}
		return f.connecting == 0
	})
}

func (f *fleet) setOnline(c *client) {
	c.state, c.hasSession = online, true
	f.connecting--
	f.reached = max(f.reached, c.number+1)
}

// abandon takes the clients of the first n links offline, and returns a function that closes those links.
func (f *fleet) abandon(n int) (closeLinks func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var all []*link
	for i, l := range f.links[:n] {
		if l != nil {
			all, f.links[i], l.closed = append(all, l), nil, true
			for _, c := range l.streams {
				c.state = offline
			}
		}
	}
	if n == len(f.links) {
		f.reached = 0
	}
	f.markInterrupted()
	return func() {
		for _, l := range all {
			_ = l.conn.Close() // the leader may be gone
		}
	}
}

// resetDevices resets the connections of one edge node's devices, and waits for their Will Messages.
func (f *fleet) resetDevices(ctx context.Context) error {
	f.mu.Lock()
	l := f.links[0]
	for _, c := range l.streams {
		c.state = lost
		l.send(c.stream, kindEnd, endReset)
	}
	f.markInterrupted()
	f.mu.Unlock()
	return f.await(ctx, func() bool { return f.wills == len(l.streams) })
}

// close waits for the goroutines. The run's context must have ended.
func (f *fleet) close() {
	f.abandon(len(f.links))()
	f.wg.Wait()
}
