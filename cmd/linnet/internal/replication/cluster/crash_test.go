package cluster

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/internal/waitlock"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// nodes is a broker on three machines for package crash. A kill is one of these in turn:
// the leader is cut off and ends, and stays away until the next kill; all machines end.
type nodes struct {
	g     *group
	links *links
	clock func(*Node) time.Time // what sessions expire by
	kills int
	force bool // the second machine that is lost is forced to go on alone, and meets the others again

	mu       waitlock.Mutex
	served   *Term // nil: the broker was killed
	leader   int
	server   *mqtt.Server
	listener *listeners.Memory
}

func newNodes(t *testing.T, change func(*Options)) *nodes {
	m := &nodes{links: newLinks(), clock: (*Node).Now}
	m.g = newGroup(t, t.TempDir(), 3, func(_ int, o *Options) {
		o.Timeout = 0 // the default
		o.dial = m.links.dialer(o)
		if change != nil {
			change(o)
		}
	})
	t.Cleanup(func() { m.g.stop(0, 1, 2) })
	m.g.start(0, 1, 2)
	return m
}

// serve has a broker on the machine that leads. If its term ends meanwhile the next one counts.
// m.mu is held.
func (m *nodes) serve() error {
	for {
		leader, term := m.g.lead()
		err := m.serveIn(m.g.nodes[leader], term)
		if err == nil {
			m.leader, m.served = leader, term
			return nil
		}
		if term.Err() == nil {
			return err
		}
	}
}

// serveIn starts a broker for a term. Clients of package crash call it from their goroutines, which
// t.Fatal would end: it returns every error.
func (m *nodes) serveIn(node *Node, term *Term) error {
	store, err := storage.New(term.Store, storage.Options{})
	if err != nil {
		return err
	}
	server := mqtt.New(&mqtt.Options{Store: store, Lease: term.Lease, WallClock: func() time.Time { return m.clock(node) }})
	m.g.t.Cleanup(func() {
		if err := server.Close(); err != nil {
			m.g.t.Errorf("close the server: %v", err)
		}
	})
	m.server, m.listener = server, listeners.NewMemory("memory")
	return errors.Join(server.AddHook(new(auth.AllowHook), nil), server.AddListener(m.listener), server.Serve())
}

// Start implements crash.Broker. If a term ends by itself, the next one serves, as in a process.
func (m *nodes) Start(context.Context) (func(context.Context) (net.Conn, error), error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return func(ctx context.Context) (net.Conn, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.served == nil {
			return nil, errCut
		}
		if m.served.Err() != nil {
			if err := m.serve(); err != nil {
				return nil, err
			}
		}
		return m.listener.Dial(ctx) // fails if the term has just ended
	}, m.serve()
}

// Log implements crash.Broker.
func (*nodes) Log() string { return "" }

// Kill implements crash.Broker.
func (m *nodes) Kill() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.served == nil {
		return nil
	}
	m.served = nil
	address := m.g.opts[m.leader].Address
	m.links.isolate(address, true)
	<-time.After(3 * ackEarlyDelay) // what is acknowledged now is only there
	err := m.server.Close()
	peers := []int{(m.leader + 1) % 3, (m.leader + 2) % 3}
	m.g.stop(m.leader)
	m.links.isolate(address, false)
	if m.kills++; m.kills%3 == 0 {
		m.g.stop(peers...)
		m.g.start(0, 1, 2)
		return err
	}
	for _, i := range peers {
		if m.g.nodes[i] == nil {
			m.g.start(i)
		}
	}
	if m.force && m.kills == 2 {
		return errors.Join(err, m.goOnAlone(m.leader, peers[0]))
	}
	return err
}

// goOnAlone has a machine that is stopped serve beside the others until it meets them. Then it gets
// what they have.
func (m *nodes) goOnAlone(forced, other int) error {
	o := m.g.opts[forced]
	m.links.isolate(o.Address, true)
	if err := Force(m.g.t.Context(), o, agree); err != nil {
		return err
	}
	began := time.Now()
	m.g.start(forced)
	alone := m.g.nodes[forced]
	m.g.nodes[forced] = nil
	eventually(m.g.t, "service of the others", func() bool {
		ago := m.g.nodes[other].service.ago(time.Now())
		return ago > 0 && ago < time.Since(began)
	})
	m.links.isolate(o.Address, false)
	eventually(m.g.t, "the end of the forced machine's part", func() bool { return errors.Is(alone.Status().Err, errForcedInError) })
	if err := errors.Join(alone.Close(), os.Rename(o.Dir, o.Dir+".aside")); err != nil {
		return err
	}
	m.g.start(forced)
	eventually(m.g.t, "what the others have", func() bool { return !m.g.nodes[forced].IsBlank() })
	return nil
}

func run(t *testing.T, m *nodes, cfg crash.Config) *crash.Report {
	cfg.Trouble = func(bool) {} // a term that ends may refuse something
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute) // of fake time, which a hundred kills must not use up
	defer cancel()
	r, err := crash.Run(ctx, m, cfg)
	if err != nil {
		t.Fatalf("%v\n%s", err, r)
	}
	return r
}

// Nothing that was acknowledged is lost with a leader, when all machines end, or when one was forced
// to go on alone that meets the others again. While another one is elected nothing comes, which may take longer than
// crash.Config expects.
func TestCrash(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		m := newNodes(t, nil)
		m.force = true
		r := run(t, m, crash.Config{Seed: 1, Kills: 6, Events: 300, Patience: time.Minute})
		if len(r.Violations) > 0 || r.Stored == 0 || r.Received == 0 {
			t.Errorf("%s\nbroken: %v", r, r.Rules())
		}
	})
}

// The checks of TestCrash can fail: a leader that does not wait for the others loses messages.
func TestCrashCheckDetectsALeaderThatSkipsTheQuorum(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		m := newNodes(t, func(o *Options) { o.ackEarly = true })
		r := run(t, m, crash.Config{Seed: 2, Kills: 10, Events: 300, Patience: 300 * time.Millisecond, Seek: crash.MessageLost})
		if r.Rules()[crash.MessageLost] == 0 {
			t.Errorf("the loss was not found, only %v\n%s", r.Rules(), r)
		}
	})
}

// ahead has the clock of a machine that is often elected two hours ahead.
func ahead(o *Options) {
	if o.Address == slices.Min(o.Machines) {
		o.ahead = 2 * time.Hour
	}
}

// A machine's clock is two hours ahead, and sessions last for one. Nothing is lost when it leads,
// unless the broker goes by that clock.
func TestCrashWithAWrongClock(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		m := newNodes(t, ahead)
		if r := run(t, m, crash.Config{Seed: 3, Kills: 6, Events: 300, Patience: time.Minute}); len(r.Violations) > 0 || r.Received == 0 {
			t.Errorf("%s\nbroken: %v", r, r.Rules())
		}
	})
}
