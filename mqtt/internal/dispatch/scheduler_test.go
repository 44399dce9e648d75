package dispatch

import (
	"fmt"
	"testing"
)

func TestWhatBecomesOfAMessage(t *testing.T) {
	t.Parallel()
	const rejection Cause = 0x80
	for _, test := range []struct {
		name          string
		before, after func(*testGroup, *testWorker, *reading) // the first run
		sent, denied  int
		finished      bool
		outcome       Outcome
		cause         Cause
	}{
		{name: "in flight", sent: 1},
		{name: "acknowledged", after: func(_ *testGroup, w *testWorker, _ *reading) { w.answerAll(Acknowledged) }, sent: 1, finished: true},
		{
			name: "rejected", after: func(_ *testGroup, w *testWorker, r *reading) { w.answer(r, Rejected, rejection) },
			sent: 1, finished: true, outcome: DeadLettered, cause: rejection,
		},
		{
			name: "rejected, but not stored", before: func(g *testGroup, _ *testWorker, _ *reading) { g.lettersFail = true },
			after: func(_ *testGroup, w *testWorker, r *reading) { w.answer(r, Rejected, rejection) }, sent: 1, cause: rejection,
		},
		{name: "returned", after: func(g *testGroup, w *testWorker, _ *reading) { w.leave(Disconnected); g.join("b", 1) }, sent: 2},
		{name: "QoS 0", before: func(_ *testGroup, _ *testWorker, r *reading) { r.qos = 0 }, sent: 1, finished: true, outcome: SentOnce},
		{name: "QoS 2", before: func(_ *testGroup, _ *testWorker, r *reading) { r.qos = 2 }, sent: 1},
		{name: "expired", before: func(_ *testGroup, _ *testWorker, r *reading) { r.isExpired = true }, finished: true, outcome: Expired},
		{
			name: "expired after coming back", after: func(_ *testGroup, w *testWorker, r *reading) { w.leave(TimedOut); r.isExpired = true },
			sent: 1, finished: true, outcome: Expired,
		},
		{
			name: "expired in a suspended group", sent: 1,
			after: func(g *testGroup, w *testWorker, r *reading) {
				w.leave(TimedOut)
				r.isExpired, g.review.Suspended = true, true
			},
		},
		{
			name: "deleted", after: func(g *testGroup, w *testWorker, _ *reading) { w.leave(Disconnected); g.review.Deleted = true },
			sent: 1, finished: true, outcome: Deleted,
		},
		{
			name: "outside the filter", before: func(_ *testGroup, _ *testWorker, r *reading) { r.isUnmatched = true },
			finished: true, outcome: DeadLettered, cause: CauseFilterChanged,
		},
		{name: "outside an old filter", before: func(g *testGroup, _ *testWorker, r *reading) { r.isUnmatched, g.filterChanged = true, true }},
		{
			name: "too large", before: func(_ *testGroup, w *testWorker, _ *reading) { w.isNarrow = true },
			finished: true, outcome: DeadLettered, cause: CauseTooLarge,
		},
		{name: "fits only a busy worker", before: func(g *testGroup, w *testWorker, _ *reading) { w.isNarrow = true; g.join("b", 0) }},
		{name: "denied", before: func(_ *testGroup, w *testWorker, _ *reading) { w.isDenied = true }, denied: 1},
		{
			name: "allowed later", before: func(_ *testGroup, w *testWorker, _ *reading) { w.isDenied = true },
			after: func(g *testGroup, w *testWorker, _ *reading) { w.isDenied = false; g.requestReview() }, sent: 1,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			g := newTestGroup(t, false)
			w, r := g.join("a", 10), g.publish("meter")
			for _, step := range []func(*testGroup, *testWorker, *reading){test.before, test.after} {
				if step != nil {
					step(g, w, r)
				}
				g.run()
			}
			const format = "sent %d times, %d denied, finished %t with outcome %d, cause %d"
			got := fmt.Sprintf(format, r.sent, g.scheduler.Denied(), r.finished, r.outcome, r.cause)
			if want := fmt.Sprintf(format, test.sent, test.denied, test.finished, test.outcome, test.cause); got != want {
				t.Errorf("got %s; want %s", got, want)
			}
		})
	}
}

func TestLimitsOnReadingAhead(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name               string
		topics             int
		size, maximumBytes int64
		memoryIsScarce     bool
		want               int // messages, rounded up to a batch
	}{
		{"lanes", 11_000, 1, 1 << 30, false, 10_016},
		{"MaximumBytes", 1, 1000, 100_000, false, 128},
		{"built-in bytes", 1, 1 << 20, 1 << 30, false, 96},
		{"scarce memory", 1, 1 << 20, 1 << 30, true, 32},
	} {
		t.Run(test.name, func(t *testing.T) {
			g := newTestGroup(t, true)
			g.memoryIsScarce = test.memoryIsScarce
			g.scheduler.SetOptions(Options{MaximumBytes: test.maximumBytes})
			g.publishMany(11_000, test.topics)
			for _, r := range g.all {
				r.Size = test.size
			}
			g.join("a", 10).isDenied = true
			g.join("b", 0)
			g.run()
			if g.taken != test.want {
				t.Errorf("took %d messages, want %d", g.taken, test.want)
			}
		})
	}
}

func TestKeysMoveToANewWorker(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t, true)
	a := g.join("a", 100)
	g.publishMany(8, 8)
	g.run()
	b := g.join("b", 100)
	g.publishMany(8, 8)
	g.run()
	if len(a.got) != 8 || len(b.got) != 0 {
		t.Fatalf("the workers got %d and %d messages while the keys were in flight, want 8 and 0", len(a.got), len(b.got))
	}
	a.answerAll(Acknowledged)
	g.run()
	if len(a.loans) != 4 || len(b.loans) != 4 {
		t.Errorf("the workers have %d and %d messages, want 4 each", len(a.loans), len(b.loans))
	}
}

func TestANewWorkerWaitsForQoS0MessagesToArrive(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t, true)
	publish := func() {
		for i := range 100 {
			g.publish(fmt.Sprint("meter/", i)).qos = 0
		}
		g.run()
	}
	g.join("a", 100)
	publish()
	b := g.join("b", 100)
	publish()
	if len(b.got) != 0 {
		t.Fatalf("the new worker got %d messages at once", len(b.got))
	}
	g.now += joinDelay
	g.requestReview()
	g.run()
	if len(b.got) == 0 || g.unfinished != 0 {
		t.Errorf("the new worker got %d messages, and %d are left", len(b.got), g.unfinished)
	}
}

func TestALoneFailingMessageStaysUntilItIsSkipped(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t, true)
	r := g.publish("meter")
	for range 30 {
		w := g.join("a", 10)
		g.run()
		w.leave(TimedOut)
	}
	g.run()
	failing := g.scheduler.Failing()
	if r.isDead || failing == nil || failing.Topic != "meter" || failing.Attempts != 30 {
		t.Fatalf("dead: %t; failing: %+v", r.isDead, failing)
	}
	g.review = &Review{Skip: []uint64{failing.ID}}
	g.run()
	if !r.finished || r.cause != CauseSkipped || g.scheduler.Failing() != nil {
		t.Errorf("finished: %t with cause %d; failing: %+v", r.finished, r.cause, g.scheduler.Failing())
	}
}

func TestSkipEndsTheWarningAboutItsBatch(t *testing.T) {
	t.Parallel()
	g := newTestGroup(t, true)
	g.publish("meter")
	valid := g.publish("meter")
	for range FreeAttempts {
		w := g.join("a", 10)
		g.run()
		w.leave(TimedOut)
	}
	g.run()
	failing := g.scheduler.Failing()
	if failing == nil || len(failing.IDs) != 2 {
		t.Fatalf("failing: %+v, want both messages", failing)
	}
	g.review = &Review{Skip: []uint64{failing.ID}}
	g.run()
	if failing := g.scheduler.Failing(); valid.finished || failing != nil {
		t.Errorf("the valid message is finished: %t; failing: %+v", valid.finished, failing)
	}
	w := g.join("a", 10)
	g.run()
	w.leave(TimedOut)
	if g.run(); g.scheduler.Failing() == nil {
		t.Error("its own failure is not reported")
	}
}

func TestSplitLevel(t *testing.T) {
	t.Parallel()
	for batch, want := range map[int]int{1024: 256, 512: 256, 511: 64, 128: 64, 32: 16, 8: 4, 7: 1, 2: 1} {
		if got := batchSizes[splitLevel(batch)]; got != want {
			t.Errorf("a batch of %d is split into batches of %d, want %d", batch, got, want)
		}
	}
}
