package replica

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// A client costs the leader several times more if it is connected directly than through another node. A leader that
// sheds clients therefore fails its readiness check, waits for load balancers to notice, and disconnects its direct
// clients. It does that only once, because clients that come back evidently have no other way.

const (
	shedInterval = time.Second
	shedDelay    = 30 * time.Second // for load balancers to notice
	shedRounds   = 60               // the intervals over which clients are disconnected

	// Shedding lowers the CPU use, so it ends at a much lower share than it starts at.
	busyShare, busyAfter = 0.7, 30 * time.Second
	calmShare, calmAfter = 0.35, 5 * time.Minute
)

// errShed closes a connection. ErrInterrupted delays the Will, so that the client has time to reconnect.
var errShed = fmt.Errorf("%w: the leader is moving its clients to other nodes: %w", mqtt.ErrInterrupted, packets.ErrServerBusy)

// Shed applies cluster.shed_clients while this node leads, until stop is called.
func (m *Replica) Shed(current func() *config.Config, server *mqtt.Server, log *slog.Logger) (stop func()) {
	cfg := current()
	if cfg.Cluster.Shed != config.ShedBusy && cfg.Cluster.Shed != config.ShedAlways {
		return func() {}
	}
	s := &shedder{
		always: cfg.Cluster.Shed == config.ShedAlways, status: m.Status, shedding: &m.shedding, log: log,
		clients: func() []sheddable { return directClients(current(), server) },
	}
	stopSteps := every(shedInterval, s.step)
	return func() {
		stopSteps()
		s.shedding.Store(false)
	}
}

// sheddable is an *mqtt.Client.
type sheddable interface{ HoldBack(reason error) }

// directClients returns the remote clients that this node has accepted, and that another node could handle.
func directClients(cfg *config.Config, server *mqtt.Server) (all []sheddable) {
	movable := map[string]bool{}
	for i := range cfg.Listeners {
		movable[cfg.Listeners[i].ID] = terminates(cfg, &cfg.Listeners[i])
	}
	for c := range server.Clients() {
		if ip := c.RemoteIP(); !movable[c.Listener()] || !ip.IsValid() || ip.IsLoopback() {
			continue
		}
		_, linked := c.Conn().(socket.Stream)
		if _, relayed := c.Conn().LocalAddr().(relayedAddr); !linked && !relayed {
			all = append(all, c)
		}
	}
	return all
}

// shedder decides when the leader sheds clients, and disconnects them.
type shedder struct {
	always   bool
	status   func() cluster.Status
	clients  func() []sheddable
	shedding *atomic.Bool
	log      *slog.Logger

	busy     bool
	contrary time.Duration // for how long the CPU use has contradicted busy
	elapsed  time.Duration // since shedding began
	pending  []sheddable   // the clients that are still to be disconnected
	each     int           // how many of them in an interval
}

// step is called once in each shedInterval.
func (s *shedder) step() {
	status := s.status()
	s.trackLoad(status.Machines[0].Load)
	// Clients are not moved to nodes that are busy too. Once they have moved, those nodes may well become busy.
	wanted := (s.always || s.busy) && slices.ContainsFunc(otherLoads(&status), func(l cluster.Load) bool {
		return s.always || s.shedding.Load() || cpuShare(l) <= busyShare
	})
	switch was := s.shedding.Swap(wanted); {
	case wanted && was:
		s.disconnectSome()
	case wanted:
		s.log.Info("leader is shedding clients; its readiness check fails so that load balancers use the other nodes")
	case was:
		s.log.Info("leader has stopped shedding clients")
		s.elapsed, s.pending = 0, nil
	}
}

func cpuShare(l cluster.Load) float64 { return l.CPU / float64(max(l.Cores, 1)) }

// trackLoad updates s.busy.
func (s *shedder) trackLoad(l cluster.Load) {
	share := cpuShare(l)
	contradicts, limit := share > busyShare, busyAfter
	if s.busy {
		contradicts, limit = share < calmShare, calmAfter
	}
	if s.contrary += shedInterval; !contradicts {
		s.contrary = 0
	} else if s.contrary >= limit {
		s.busy, s.contrary = !s.busy, 0
	}
}

func (s *shedder) disconnectSome() {
	if s.elapsed += shedInterval; s.elapsed == shedDelay {
		s.pending = s.clients()
		s.each = (len(s.pending) + shedRounds - 1) / shedRounds
		s.log.Info("disconnecting the leader's own clients gradually", "clients", len(s.pending))
	}
	n := min(s.each, len(s.pending))
	for _, c := range s.pending[:n] {
		c.HoldBack(errShed)
	}
	clear(s.pending[:n]) // frees the clients
	s.pending = s.pending[n:]
}

// otherLoads returns the load of each node that can take the leader's clients. A follower that reports no load runs
// a release without links, and its clients would cost the leader more than direct ones.
func otherLoads(s *cluster.Status) (all []cluster.Load) {
	for i := range s.Edges {
		if e := &s.Edges[i]; !e.Draining && e.Problem == "" {
			all = append(all, e.Load)
		}
	}
	for i := range s.Machines {
		if m := &s.Machines[i]; i > 0 && nodeState(m, s.Leader) == "follows" && m.Load.Cores > 0 {
			all = append(all, m.Load)
		}
	}
	return all
}
