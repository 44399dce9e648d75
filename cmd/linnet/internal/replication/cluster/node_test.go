package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/peerconn"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/test/faketime"
)

// quick lets other machines notice soon that one is gone. Nothing depends on how soon.
func quick(_ int, o *Options) { o.Timeout = 300 * time.Millisecond }

// noTimeout sets an election timeout that no test outlasts, so that only the test changes the leader.
func noTimeout(_ int, o *Options) { o.Timeout = time.Hour }

// put writes keys with a prefix, or fails the test.
func put(t testing.TB, store kv.KV, prefix string, count int) {
	t.Helper()
	for i := range count {
		var b kv.Batch
		b.Put(fmt.Append(nil, prefix, i), fmt.Append(nil, i))
		if err := store.Apply(&b, true); err != nil {
			t.Fatalf("put %s%d: %v", prefix, i, err)
		}
	}
}

// storeOf returns the store of the machine that leads now. If its term ends at once, it
// waits for the next one.
func (g *group) storeOf() (leader int, store kv.KV) {
	g.t.Helper()
	for {
		i, term := g.lead()
		if store, err := term.Store(); err == nil {
			return i, store
		}
	}
}

// write writes through whoever leads, as a client does who sends again.
func (g *group) write(prefix string, count int) (leader int) {
	g.t.Helper()
	for i := 0; i < count; {
		var store kv.KV
		leader, store = g.storeOf()
		for ; i < count; i++ {
			var b kv.Batch
			b.Put(fmt.Append(nil, prefix, i), fmt.Append(nil, i))
			if err := store.Apply(&b, true); errors.Is(err, kv.ErrFenced) {
				break
			} else if err != nil {
				g.t.Fatalf("put %s%d: %v", prefix, i, err)
			}
		}
	}
	return leader
}

// writeToAll is write for machines of which one is to go on alone: two are enough for what is done.
func (g *group) writeToAll(prefix string, count int) {
	g.t.Helper()
	g.write(prefix, count)
	for _, n := range g.nodes {
		eventually(g.t, "the last record on each machine", func() bool {
			_, err := n.state.current().Get(fmt.Append(nil, prefix, count-1), nil)
			return err == nil
		})
	}
}

// read expects what write wrote, from whoever leads.
func (g *group) read(prefix string, count int) (leader int) {
	g.t.Helper()
	for {
		leader, store := g.storeOf()
		found := 0
		err := store.Range([]byte(prefix), kv.PrefixEnd([]byte(prefix)), false, func(_, _ []byte) bool { found++; return true })
		if errors.Is(err, kv.ErrFenced) {
			continue
		}
		if err != nil || found != count {
			g.t.Fatalf("machine %d has %d of %d records %s, %v", leader, found, count, prefix, err)
		}
		return leader
	}
}

// eventually waits for what happens by itself.
func eventually(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !ok(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s does not come", what)
		}
	}
}

// Any machine may end, then all: the others go on with all that was done, and those that
// come back get what they missed.
func TestLoseNodes(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		_, old := g.storeOf()
		leader := g.write("a", 20)
		for round := range 3 {
			g.stop(leader)
			next := g.read("a", 20)
			if next == leader {
				t.Fatalf("machine %d leads though it has ended", leader)
			}
			g.write(fmt.Sprint("round", round, "/"), 20)
			g.start(leader)
			leader = next
		}
		var b kv.Batch
		b.Put([]byte("late"), nil)
		_, get := old.Get([]byte("a0"), nil)
		for what, err := range map[string]error{"Apply": old.Apply(&b, true), "Get": get, "Range": old.Range(nil, nil, false, func(_, _ []byte) bool { return true })} {
			if !errors.Is(err, kv.ErrFenced) {
				t.Errorf("%s of a term that has ended: %v, want ErrFenced", what, err)
			}
		}
		if f, ok := old.(kv.Fencer); !ok || !errors.Is(<-f.Fenced(), kv.ErrFenced) {
			t.Error("the store does not say that it is lost")
		}
		g.stop(0, 1, 2)
		g.start(0, 1, 2)
		g.read("a", 20)
		for round := range 3 {
			g.read(fmt.Sprint("round", round, "/"), 20)
		}
		g.read("late", 0)
	})
}

// One machine alone does not serve: it cannot know whether it is the only one.
func TestOneNodeIsNoQuorum(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader, term := g.lead()
		g.stop((leader+1)%3, (leader+2)%3)
		<-term.Done()
		if term.Lease() {
			t.Error("a term that has ended is confirmed")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := g.nodes[leader].Lead(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Lead = %v; want nothing to happen", err)
		}
		g.start((leader + 1) % 3)
		g.write("a", 1)
	})
}

func TestLeadSkipsATermThatAWriteEnded(t *testing.T) {
	t.Parallel()
	n := &Node{term: &Term{done: make(chan struct{})}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if term, err := n.Lead(ctx); term != n.term || err != nil {
		t.Fatalf("Lead = %v, %v; want the current term", term, err)
	}
	n.term.end("leadership lost while committing")
	if _, err := n.Lead(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Lead = %v; want it to wait for the next term", err)
	}
}

// A machine whose disk was replaced gets everything from the others; then any other one may end. Of a
// store that it has from the time before the cluster nothing stays.
func TestReplaceNode(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]int{"empty disk": 0, "disk of a single broker": 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				g := newGroup(t, t.TempDir(), 3, quick)
				g.start(0, 1, 2)
				defer g.stop(0, 1, 2)
				g.putFile("bans", "some")
				leader := g.write("a", 50)
				lost := (leader + 1) % 3
				g.stop(lost)
				if err := os.RemoveAll(g.opts[lost].Dir); err != nil {
					t.Fatal(err)
				}
				store, err := pebble.Open(pebble.Options{Dir: Replica(g.opts[lost].Dir)})
				if err != nil {
					t.Fatal(err)
				}
				put(t, store, "before", before)
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				g.write("b", 50)
				g.start(lost)
				eventually(t, "the machine's vote", func() bool { return !g.nodes[lost].grant.isBlank() })
				if _, err := g.nodes[lost].state.current().Get([]byte("before0"), nil); !errors.Is(err, kv.ErrNotFound) {
					t.Errorf("its old store is below what it got: %v", err)
				}
				g.expectFile(lost, "bans", "some")
				g.stop((lost + 1) % 3)
				g.read("a", 50)
				g.read("b", 50)
				g.write("c", 1)
			})
		})
	}
}

// The log is kept for a machine that is getting what it lacks, but not for one that is away.
func TestLogIsNeeded(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader := g.write("a", 10)
		n := g.nodes[leader]
		_, last := n.log.written()
		eventually(t, "that machines need a part that they lack", func() bool { return n.logNeededByPeer(last + 1000) })
		eventually(t, "that all have everything", func() bool { return !n.logNeededByPeer(last) })
		g.stop((leader+1)%3, (leader+2)%3)
		eventually(t, "that nobody needs the log", func() bool { return !n.logNeededByPeer(last + 1000) })
	})
}

// A cluster begins with the store that one of the machines has.
func TestBootstrapFromAnExistingStore(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		store, err := pebble.Open(pebble.Options{Dir: filepath.Join(g.opts[2].Dir, stateDir)})
		if err != nil {
			t.Fatal(err)
		}
		put(t, store, "before", 30)
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.write("a", 1)
		g.stop(2)
		g.read("before", 30)
		g.read("a", 1)
	})
}

// A leader that hands over ends its term first, and another machine leads at once.
func TestHandOver(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, noTimeout) // only the handover can elect another leader
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader, term := g.lead()
		if err := g.nodes[leader].TransferLeadership(); err != nil {
			t.Fatal(err)
		}
		if !errors.Is(term.Err(), kv.ErrFenced) {
			t.Errorf("the term's error is %v, want ErrFenced", term.Err())
		}
		next, term := g.lead()
		eventually(t, "the new leader's lease", term.leased)
		if next == leader || !term.Lease() {
			t.Errorf("machine %d leads after %d, confirmed: %v", next, leader, term.Lease())
		}
		if err := g.nodes[leader].TransferLeadership(); err != nil {
			t.Errorf("TransferLeadership of a machine that does not lead: %v", err)
		}
	})
}

// holding keeps back that a machine shall lead, and hands over the connection.
type holding struct {
	net.Conn
	held chan<- net.Conn
}

func (c holding) Write(p []byte) (int, error) {
	if timeoutNow := byte(3); p[0] == timeoutNow { // Raft's number for it
		c.held <- c.Conn
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// A leader whose successor does not answer leads on.
func TestFailedLeadershipTransfer(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		held := make(chan net.Conn, 3)
		g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			o.dial = func(ctx context.Context, to string, k kind) (net.Conn, error) {
				c, err := o.plainDial(ctx, to, k)
				return holding{c, held}, err
			}
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader := g.write("a", 1)
		node := g.nodes[leader]
		eventually(t, "a vote for all", node.allVote)
		if err := node.TransferLeadershipTo(g.opts[(leader+1)%3].Address); err == nil {
			t.Error("the transfer succeeded")
		} else if err := node.raft.Barrier(0).Error(); !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			t.Errorf("Raft is not busy with the hand-over: %v", err)
		}
		select {
		case c := <-held:
			_ = c.Close()
		default:
		}
		g.write("b", 1)
	})
}

// Raft may shut down without answering a request. Nobody waits for the answer then.
func TestShutdownWithAnUnansweredRequest(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*group){
		"closed": func(g *group) { g.stop(0) },
		"failed": func(g *group) { g.nodes[0].fail(errors.New("the disk is broken")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				g := newGroup(t, t.TempDir(), 1, nil)
				g.start(0)
				defer g.stop(0)
				g.lead()
				n := g.nodes[0]
				n.state.mu.Lock() // the replica takes nothing, so that Raft cannot answer
				release := sync.OnceFunc(n.state.mu.Unlock)
				defer release()
				before := n.raft.AppliedIndex()
				var b kv.Batch
				b.Put([]byte("a"), nil)
				n.raft.Apply(b.AppendTo([]byte{entryVersion}), 0)
				request := n.raft.Barrier(0)
				for n.raft.AppliedIndex() < before+2 { // fake time stands still while Raft waits for the mutex
					runtime.Gosched()
				}
				result, ended := make(chan error, 1), make(chan struct{})
				n.wg.Go(func() { result <- n.await(context.Background(), request) })
				go func() {
					end(g)
					close(ended)
				}()
				if err := <-result; !errors.Is(err, kv.ErrClosed) {
					t.Errorf("the request ends with %v, want ErrClosed", err)
				}
				release()
				<-ended
			})
		})
	}
}

// links are the connections between the machines of a group, which can be cut.
type links struct {
	mu    sync.Mutex
	cut   map[[2]string]bool // from one machine to another
	conns map[net.Conn][2]string
	all   []string
}

func newLinks() *links { return &links{cut: map[[2]string]bool{}, conns: map[net.Conn][2]string{}} }

var errCut = errors.New("cut")

func (l *links) dialer(o *Options) dialer {
	l.all = append(l.all, o.Address)
	return func(ctx context.Context, to string, k kind) (net.Conn, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		ends := [2]string{o.Address, to}
		if l.cut[ends] {
			return nil, errCut
		}
		c, err := o.plainDial(ctx, to, k)
		if err == nil {
			l.conns[c] = ends
		}
		return c, err
	}
}

// isolate cuts a machine off, or joins it again.
func (l *links) isolate(node string, cut bool) { l.set(node, cut, cut) }

// set lets a machine reach the others or not, and them it.
func (l *links) set(node string, out, in bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, other := range l.all {
		l.cut[[2]string{node, other}], l.cut[[2]string{other, node}] = out, in
	}
	for c, ends := range l.conns {
		if l.cut[ends] {
			_ = c.Close()
			delete(l.conns, c)
		}
	}
}

// A leader that does not reach the others has no lease any more when another machine leads.
func TestCutOffLeader(t *testing.T) {
	t.Parallel()
	for name, in := range map[string]bool{"both ways": true, "one way": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				l, g := linked(t)
				leader, term := g.lead()
				eventually(t, "a lease", func() bool { return term.leased() || term.Err() != nil })
				l.set(g.opts[leader].Address, true, in)
				alone := g.nodes[leader]
				g.nodes[leader] = nil
				next, _ := g.lead()
				if term.leased() {
					t.Errorf("machine %d leads, and %d has a lease", next, leader)
				}
				g.write("a", 10)
				g.nodes[leader] = alone
				l.isolate(g.opts[leader].Address, false)
				eventually(t, "the entries that it missed", func() bool {
					_, err := alone.state.current().Get([]byte("a9"), nil)
					return err == nil
				})
			})
		})
	}
}

// A follower has promised to help a candidate, whom Raft refused then, and the third machine is away:
// the leader gets no lease. So another one leads.
func TestLeaderWithoutLease(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		l, g := linked(t)
		leader := g.write("a", 1)
		away, follower := (leader+1)%3, (leader+2)%3
		l.isolate(g.opts[away].Address, true)
		p, before := &g.nodes[follower].grant, g.nodes[leader].raft.CurrentTerm()
		p.mu.Lock()
		p.term = before + 1
		p.mu.Unlock()
		eventually(t, "a later term with a lease", func() bool {
			_, term := g.lead()
			return term.number > before && term.leased()
		})
		g.write("b", 1)
	})
}

// linked returns machines that run, and the links between them.
func linked(t *testing.T) (*links, *group) { return linkedFoundedBy(t, 0) }

func linkedFoundedBy(t *testing.T, founder int) (*links, *group) {
	l := newLinks()
	g := newGroupFoundedBy(t, founder, t.TempDir(), 3, func(i int, o *Options) {
		quick(i, o)
		o.dial = l.dialer(o)
	})
	t.Cleanup(func() {
		for _, o := range g.opts {
			l.isolate(o.Address, false)
		}
		g.stop(0, 1, 2)
	})
	g.start(0, 1, 2)
	return l, g
}

// A follower that cannot reach the others does not disturb the leader, which reaches it.
func TestFollowerThatReachesNobody(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		l, g := linked(t)
		leader, term := g.lead()
		deaf := (leader + 1) % 3
		l.set(g.opts[deaf].Address, true, false)
		put := g.write("a", 10)
		eventually(t, "what the leader sends", func() bool {
			_, err := g.nodes[deaf].state.current().Get([]byte("a9"), nil)
			return err == nil
		})
		faketime.Wait(5 * g.opts[deaf].Timeout)
		if term.Err() != nil || put != leader {
			t.Errorf("node %d has written after node %d led, whose term has ended: %v", put, leader, term.Err())
		}
	})
}

func TestOpenErrors(t *testing.T) {
	t.Parallel()
	inUse := "address already in use"
	if runtime.GOOS == "windows" {
		inUse = "Only one usage of each socket address"
	}
	busy, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { busy.Close() })
	for name, test := range map[string]struct {
		change func(*Options)
		want   string
	}{
		"no directory":    {func(o *Options) { o.Dir = "" }, "directory"},
		"no port":         {func(o *Options) { o.Address = "127.0.0.1" }, "host:port"},
		"no certificates": {func(o *Options) { o.Machines = []string{"192.0.2.1:7401"} }, "certificates"},
		"short timeout":   {func(o *Options) { o.Timeout = 1 }, "50 ms"},
		"port taken":      {func(o *Options) { o.Address = busy.Addr().String() }, inUse},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := Options{Address: host + ":0", Dir: t.TempDir()}
			test.change(&o)
			n, err := Open(t.Context(), o)
			if err == nil {
				_ = n.Close()
			}
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("Open = %v, want %q", err, test.want)
			}
		})
	}
}

// A machine that has a name may find it at a loopback address, where the others do not reach it.
func TestListenByName(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"a.example:7401": ":7401", "192.0.2.1:7401": "192.0.2.1:7401", "[2001:db8::1]:7401": "[2001:db8::1]:7401", "localhost:7401": "localhost:7401",
	} {
		o, err := Options{Address: address, Dir: "unused", TLS: new(peerconn.Credentials)}.withDefaults()
		if err != nil || o.Listen != want {
			t.Errorf("%s listens at %s, %v; want %s", address, o.Listen, err, want)
		}
	}
}
