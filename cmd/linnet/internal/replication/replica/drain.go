package replica

import (
	"context"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// Drainer is a follower or an edge node that can move its clients to other nodes before it stops.
type Drainer interface {
	// StopAccepting refuses new clients. Connections that end from then on count as interrupted, whichever side closes
	// them, so their Wills are delayed.
	StopAccepting()
	// Drain disconnects the clients evenly within a period, or sooner if there are few. It returns when all have left,
	// the period is over, or ctx ends.
	Drain(ctx context.Context, within time.Duration)
	// Clients returns the number of MQTT clients.
	Clients() int
}

// StopAccepting implements Drainer, and tells the cluster that the node is leaving.
func (s *Serving) StopAccepting() {
	s.edge.links.draining.Store(true)
	s.edge.node.Report()
	s.binding.keepOnlyHealthChecks()
}

// Drain implements Drainer.
func (s *Serving) Drain(ctx context.Context, within time.Duration) { s.edge.links.drain(ctx, within) }

// Clients implements Drainer.
func (s *Serving) Clients() int { return s.edge.links.clients() }

// StopAccepting implements Drainer.
func (a *Accepting) StopAccepting() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.links.draining.Store(true)
	a.binding.keepOnlyHealthChecks()
}

// Drain implements Drainer.
func (a *Accepting) Drain(ctx context.Context, within time.Duration) { a.links.drain(ctx, within) }

// Clients implements Drainer.
func (a *Accepting) Clients() int { return a.links.clients() }

// keepOnlyHealthChecks closes all listeners except those for WebSocket and HTTP. If their /healthz failed, a load balancer would
// close all connections at once.
func (b *binding) keepOnlyHealthChecks() {
	for _, l := range b.open {
		if wanted := b.config.Listener(l.ID()); wanted == nil || !slices.Contains([]string{config.WebSocket, config.WebSockets, config.HTTP}, wanted.Protocol) {
			_ = l.Close(context.Background()) // the process is about to exit
		}
	}
}

// minEvictions is the smallest number of clients that drain disconnects in a round.
const minEvictions = 10

func (u *uplinks) drain(ctx context.Context, within time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	rounds := max(int(within*4/5/evictInterval), 1) // leave time for the last ones
	each := max((u.clients()+rounds-1)/rounds, minEvictions)
	tick := time.NewTicker(evictInterval)
	defer tick.Stop()
	for u.clients() > 0 {
		u.evict(each, func(string) bool { return true })
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
