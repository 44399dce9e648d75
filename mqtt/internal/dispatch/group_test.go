package dispatch

import (
	"fmt"
	"hash/maphash"
	"slices"
	"testing"
	"time"
)

// reading is a message in a testGroup. Its topic is also its key and its publisher.
type reading struct {
	Message
	id  int
	qos byte

	isPoison, isExpired, isUnmatched bool

	holder   *testWorker
	sent     int
	isDead   bool // Queue.DeadLetter was called
	cause    Cause
	finished bool
	outcome  Outcome
}

func readingOf(m *Message) *reading { return m.Body.(*reading) }

// testGroup is a Queue in memory. It checks the order, and that no message is sent or finished twice.
type testGroup struct {
	t         *testing.T
	scheduler *Scheduler
	ordered   bool
	now       time.Duration

	all        []*reading
	taken      int
	unfinished int
	byTopic    map[string][]*reading // those that are not yet acknowledged, finished or dead
	workers    []*testWorker
	results    []Result
	review     *Review // for the next pass

	memoryIsScarce, filterChanged, lettersFail bool
}

func newTestGroup(t *testing.T, ordered bool) *testGroup {
	g := &testGroup{t: t, ordered: ordered, now: time.Hour, byTopic: make(map[string][]*reading)}
	g.scheduler = New(g, maphash.MakeSeed())
	g.scheduler.SetOptions(Options{MaximumBytes: 1 << 30, MaximumAttempts: 5})
	return g
}

func (g *testGroup) publish(topic string) *reading {
	r := &reading{id: len(g.all), qos: 1}
	r.Message = Message{Topic: topic, Publisher: topic, Size: 100, Body: r}
	g.all = append(g.all, r)
	g.byTopic[topic] = append(g.byTopic[topic], r)
	g.unfinished++
	return r
}

// publishMany publishes n messages to a number of topics in turn.
func (g *testGroup) publishMany(n, topics int) {
	for i := range n {
		g.publish(fmt.Sprint("meter/", i%topics))
	}
}

// release lets the later messages of a key pass.
func (g *testGroup) release(r *reading) {
	g.byTopic[r.Topic] = slices.DeleteFunc(g.byTopic[r.Topic], func(other *reading) bool { return other == r })
}

// run runs passes until the scheduler needs no more.
func (g *testGroup) run() {
	s := g.scheduler
	for passes := 0; passes == 0 || s.NeedsPass() || len(g.results) > 0; passes++ {
		if passes == 1000 {
			g.t.Fatal("the passes do not end")
		}
		results := g.results
		g.results = nil
		if s.Begin(g.now, results) {
			g.requestReview()
		}
		if review := g.review; review != nil {
			g.review = nil
			g.updateWorkers()
			s.Review(*review)
		}
		s.Serve()
	}
}

func (g *testGroup) requestReview() {
	if g.review == nil {
		g.review = &Review{}
	}
}

func (g *testGroup) updateWorkers() {
	unconfirmed := slices.ContainsFunc(g.workers, func(w *testWorker) bool { return w.IsUnconfirmed() && !w.gone })
	g.workers = slices.DeleteFunc(g.workers, func(w *testWorker) bool {
		if w.gone {
			g.scheduler.Remove(&w.Worker)
			return true
		}
		if !w.added {
			g.scheduler.Add(&w.Worker)
		}
		w.Subscribed(!w.added && unconfirmed)
		w.added = true
		return false
	})
}

func (g *testGroup) Exchange(finished []Result, n int) int {
	g.Finish(finished)
	batch := g.all[g.taken:min(g.taken+n, len(g.all))]
	g.taken += len(batch)
	for _, r := range batch {
		g.scheduler.Admit(&r.Message, r.Topic, g.ordered)
	}
	return len(batch)
}

func (g *testGroup) Finish(finished []Result) {
	for _, result := range finished {
		r := readingOf(result.Message)
		if r.finished || r.holder != nil {
			g.t.Fatalf("message %d is finished twice, or while a worker has it", r.id)
		}
		r.finished, r.outcome = true, result.Outcome
		g.unfinished--
		g.release(r)
	}
}

func (g *testGroup) DeadLetter(m *Message, why Cause) {
	r := readingOf(m)
	r.isDead, r.cause = true, why
	g.release(r)
	if !g.lettersFail {
		g.results = append(g.results, Result{Message: m, Outcome: DeadLettered, Cause: why})
	}
}

func (g *testGroup) Count() (unread, held int) {
	unread = len(g.all) - g.taken
	return unread, g.unfinished - unread
}

func (g *testGroup) Matches(m *Message) (matches, isCurrent bool) {
	return !readingOf(m).isUnmatched, !g.filterChanged
}

func (g *testGroup) Expired(m *Message) bool { return readingOf(m).isExpired }
func (g *testGroup) QoS(m *Message) byte     { return readingOf(m).qos }
func (g *testGroup) MemoryIsScarce() bool    { return g.memoryIsScarce }

// testWorker is a Connection with a window.
type testWorker struct {
	Worker
	group  *testGroup
	window int
	loans  []*reading // oldest first
	got    []*reading

	added, gone, full  bool
	isDenied, isNarrow bool // it may receive nothing, or nothing fits
}

func (g *testGroup) join(id string, window int) *testWorker {
	w := &testWorker{group: g, window: window}
	w.ID, w.Connection = id, w
	g.workers = append(g.workers, w)
	g.requestReview()
	return w
}

func (w *testWorker) Ready() bool { return !w.gone && !w.full }

func (w *testWorker) Accepts(*Message) (allowed, fits bool) {
	allowed = !w.gone && !w.isDenied
	return allowed, allowed && !w.isNarrow
}

func (w *testWorker) Send(m *Message) (qos byte, sent bool) {
	g, r := w.group, readingOf(m)
	if len(w.loans) == w.window {
		w.full = true
		return 0, false
	}
	if r.holder != nil || !slices.Contains(g.byTopic[r.Topic], r) {
		g.t.Fatalf("message %d is sent although it is in flight or needs no more attempts", r.id)
	}
	for _, other := range g.byTopic[r.Topic] {
		mustBeHere := other.id < r.id || other.holder != nil
		if g.ordered && mustBeHere && other.holder != w {
			g.t.Fatalf("message %d of %s is sent to %s, which does not have message %d", r.id, r.Topic, w.ID, other.id)
		}
	}
	r.sent++
	w.got = append(w.got, r)
	if r.qos == 1 {
		r.holder = w
		w.loans = append(w.loans, r)
	} else {
		g.release(r)
	}
	return r.qos, true
}

func (w *testWorker) Move(*Message) { w.group.unfinished-- }

// answer ends a loan.
func (w *testWorker) answer(r *reading, outcome Outcome, why Cause) {
	w.loans = slices.DeleteFunc(w.loans, func(other *reading) bool { return other == r })
	r.holder, w.full = nil, false
	if !outcome.IsReturned() {
		w.group.release(r)
	}
	w.group.results = append(w.group.results, Result{Message: &r.Message, Worker: &w.Worker, Outcome: outcome, Cause: why})
}

func (w *testWorker) answerAll(outcome Outcome) {
	for len(w.loans) > 0 {
		w.answer(w.loans[0], outcome, 0)
	}
}

// leave ends the connection, as Disconnected or TimedOut.
func (w *testWorker) leave(outcome Outcome) {
	w.answerAll(outcome)
	w.gone = true
	w.group.requestReview()
}
