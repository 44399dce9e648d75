package bridge_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/internal/batch"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/retry"
)

// content is what the remote system thinks of a message.
type content int

const (
	valid     content = iota
	bad               // it is refused like any message for a broken destination
	poison            // it makes the remote system fail
	malformed         // it is never sent
)

// fate is what has happened to a message. Events are numbered in the order of remote.clock.
type fate struct {
	id          int
	destination string
	content     content

	arrivals  []int
	refusals  []refusal
	failures  int
	wasEarly  bool // an earlier valid message for its destination had not arrived at its first arrival
	isDead    bool
	outcomes  int
	mayRepeat bool // it was published before a restart
}

type refusal struct {
	at, heardAt int // the latter is 0 until the bridge has the result
	missing     bool
}

func (f *fate) isOver() bool { return f.isDead || len(f.arrivals) > 0 }

// remote is a system with destinations that can break. A payload is an index of messages.
type remote struct {
	batches      bool          // its target sends batches, which fail as a whole; otherwise it has many messages in flight
	tellsMissing bool          // a broken destination has an error of its own
	names        bool          // its target names the destinations, which are not the topics
	latency      time.Duration // of a request

	mu       sync.Mutex
	clock    int
	broken   map[string]bool
	failing  bool          // it fails for every message
	online   chan struct{} // closed unless the connection is broken
	messages []*fate
	refused  int // requests for one message
}

func (x *remote) fateOf(m *bridge.Message) *fate {
	i, _ := strconv.Atoi(string(m.Payload))
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.messages[i]
}

// request accepts all messages or none, and returns a function that records when the bridge hears of a refusal.
func (x *remote) request(all ...*fate) (heard func(), err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	heard = func() {}
	for _, f := range all {
		x.clock++
		missing := x.broken[f.destination] && x.tellsMissing
		switch {
		case x.failing || f.content == poison && !x.broken[f.destination]:
			f.failures++
			return heard, bridge.Suspect(errors.New("error 500"))
		case missing:
			err = bridge.Missing(fmt.Errorf("%q is missing", f.destination))
		case x.broken[f.destination] || f.content == bad:
			err = bridge.Defer(fmt.Errorf("%q refuses %d", f.destination, f.id))
		default:
			continue
		}
		if i := len(f.refusals); len(all) == 1 {
			f.refusals, x.refused = append(f.refusals, refusal{at: x.clock, missing: missing}), x.refused+1
			heard = func() { x.locked(func() { x.clock++; f.refusals[i].heardAt = x.clock }) }
		}
		return heard, err
	}
	for _, f := range all {
		x.clock++
		f.wasEarly = f.wasEarly || slices.ContainsFunc(x.messages[:f.id], func(earlier *fate) bool {
			return earlier.destination == f.destination && earlier.content == valid && len(earlier.arrivals) == 0
		})
		f.arrivals = append(f.arrivals, x.clock)
	}
	return heard, nil
}

func (x *remote) locked(f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f()
}

// remoteTarget uses only what an embedder's target can use, apart from package batch.
type remoteTarget struct {
	*remote
	link    bridge.Link
	barrier func() (passed func() bool)
	queue   *batch.Queue
	results chan func()
	stop    chan struct{}
	running sync.WaitGroup
}

func (x *remoteTarget) OfflineFilter(state bridge.OfflineState) func(string, byte, bool) bool {
	x.barrier = state.(bridge.RetainedQueue).Barrier
	return nil
}

func (x *remoteTarget) Open(link bridge.Link) error {
	x.link, x.stop, x.results = link, make(chan struct{}), make(chan func(), 1<<12)
	x.queue = batch.New(batch.Options{Size: 20, Deliver: x.stream})
	if x.batches {
		x.queue = batch.New(batch.Options{Size: 20, Delay: 100 * time.Millisecond, Deliver: func(_ context.Context, items []batch.Item) { x.bisect(items) }})
	}
	link.Up()
	x.queue.Open()
	x.running.Go(func() {
		for {
			select {
			case report := <-x.results:
				report()
			case <-x.stop:
				return
			}
		}
	})
	return nil
}

func (x *remoteTarget) Send(m *bridge.Message, done func(error)) {
	f := x.fateOf(m)
	if f.content == malformed {
		done(bridge.Malformed(bridge.ErrNoJSON))
		return
	}
	if x.names {
		m.SetDestination(f.destination)
	}
	x.queue.Send(m, done)
}

func (x *remoteTarget) isOnline() bool {
	var online chan struct{}
	x.locked(func() { online = x.online })
	select {
	case <-online:
		return !isStopped(x.stop)
	case <-x.stop:
		return false
	}
}

func isStopped(stop chan struct{}) bool {
	select {
	case <-stop:
		return true
	default:
		return false
	}
}

// stream sends messages without waiting for their results, unless one is a suspect.
func (x *remoteTarget) stream(_ context.Context, items []batch.Item) {
	for _, item := range items {
		if !x.isOnline() || item.ReturnIfRecalled() {
			continue
		}
		heard, err := x.request(x.fateOf(item.Message))
		due, reported := time.Now().Add(x.latency), make(chan struct{})
		x.results <- func() {
			if retry.Wait(x.stop, time.Until(due)) {
				item.Done(err)
				heard()
			}
			close(reported)
		}
		if bridge.IsSuspect(err) {
			select {
			case <-reported:
			case <-x.stop:
			}
			return
		}
		retry.Wait(x.stop, x.latency/20)
	}
}

// bisect sends a batch, or else its halves, and reports whether to go on.
func (x *remoteTarget) bisect(items []batch.Item) bool {
	if !x.isOnline() {
		return false
	}
	if items = slices.DeleteFunc(items, batch.Item.ReturnIfRecalled); len(items) == 0 {
		return true
	}
	var all []*fate
	for _, item := range items {
		all = append(all, x.fateOf(item.Message))
	}
	heard, err := x.request(all...)
	if !retry.Wait(x.stop, x.latency) {
		return false
	}
	if err != nil && len(items) > 1 {
		return x.bisect(items[:len(items)/2]) && x.bisect(items[len(items)/2:])
	}
	batch.Finish(items, err)
	heard()
	return !bridge.IsSuspect(err)
}

func (x *remoteTarget) Close(ctx context.Context) error {
	x.halt()
	x.queue.Close(ctx)
	x.running.Wait()
	return nil
}

func (x *remoteTarget) halt() {
	if !isStopped(x.stop) {
		close(x.stop)
	}
}

// journal is a disk that can tell what a crash would leave of it.
type journal struct {
	kv.KV
	mu      sync.Mutex
	batches []*kv.Batch
	synced  int
}

func newJournal() *journal { return &journal{KV: memory.New()} }

func (j *journal) Apply(b *kv.Batch, durable bool) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.batches = append(j.batches, new(kv.Batch))
	if j.batches[len(j.batches)-1].Append(b); durable {
		j.synced = len(j.batches)
	}
	return j.KV.Apply(b, durable)
}

// crash returns a copy that lacks some of the writes that nobody has waited for. That is also what a cluster's next leader has.
func (j *journal) crash(r *rand.Rand) *journal {
	j.mu.Lock()
	defer j.mu.Unlock()
	left := newJournal()
	for _, b := range j.batches[:j.synced+r.IntN(len(j.batches)-j.synced+1)] {
		_ = left.Apply(b, true) // memory does not fail
	}
	return left
}
