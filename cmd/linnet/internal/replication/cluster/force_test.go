package cluster

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

// agree takes a moment, as an operator does. Generations are told apart by when they began, and fake time would stand still.
func agree(ForcePreview) error {
	faketime.Wait(time.Millisecond)
	return nil
}

// Of two generations that meet, the one goes on that has served all the time.
func TestSplitBrainResolution(t *testing.T) {
	t.Parallel()
	const recent = time.Minute
	now := time.Now()
	old := func(served time.Duration) report { return report{Time: now, Served: served} }
	restarted := func(served time.Duration) report { return report{Time: now, Noted: now.Add(-served)} } // by its note
	forced := func(age, served time.Duration) report {
		r := report{Time: now, Generation: 1, Served: served}
		if age != 0 {
			r.Forced = now.Add(-age)
		}
		return r
	}
	wrong := func(r report, ahead time.Duration) report { // its clock is, and always was
		r.Time = r.Time.Add(ahead)
		for _, at := range []*time.Time{&r.Forced, &r.Noted} {
			if !at.IsZero() {
				*at = at.Add(ahead)
			}
		}
		return r
	}
	tests := map[string]struct {
		own   report
		peers []report
		want  error
	}{
		"one generation":                             {old(1), []report{old(1), old(0)}, nil},
		"the others are back from a long repair":     {old(0), []report{old(0), forced(time.Hour, 1)}, errSuperseded},
		"they served before, not since":              {old(2 * time.Hour), []report{forced(time.Hour, 1)}, errSuperseded},
		"forced while they served":                   {old(1), []report{forced(time.Hour, 1)}, nil},
		"the same, and this one was restarted":       {old(0), []report{forced(time.Hour, 1), old(1)}, nil},
		"the same, and all of them were":             {restarted(time.Minute), []report{forced(time.Hour, 1)}, nil},
		"the same, and this one knows nothing":       {old(0), []report{forced(time.Hour, 1), restarted(time.Minute)}, nil},
		"restarted, and forced later":                {restarted(2 * time.Hour), []report{forced(time.Hour, 1)}, errSuperseded},
		"the same, by a clock that is slow":          {restarted(2 * time.Hour), []report{wrong(forced(time.Hour, 1), -3*time.Hour)}, errSuperseded},
		"restarted after it had served, the same":    {restarted(time.Minute), []report{wrong(forced(time.Hour, 1), 3*time.Hour)}, nil},
		"restarted, and nobody says when":            {restarted(time.Minute), []report{forced(0, 1)}, errSuperseded},
		"one that joined the forced one answers too": {old(1), []report{forced(0, 1), forced(time.Hour, 1)}, nil},
		"the same, and this one is back":             {old(2 * time.Hour), []report{forced(0, 1), forced(time.Hour, 1)}, errSuperseded},
		"forced by a release that does not say when": {old(time.Hour), []report{forced(0, 0)}, nil},
		"forced by a clock that was ahead":           {old(time.Hour), []report{forced(-time.Hour, 0)}, nil},
		"this one was forced, the others are back":   {forced(time.Hour, 1), []report{old(0), old(2 * time.Hour)}, nil},
		"this one was forced while others served":    {forced(time.Hour, 1), []report{old(0), old(1)}, errForcedInError},
		"they served for some time, and no more":     {forced(time.Hour, 1), []report{old(30 * time.Minute)}, nil},
		"they did, and were restarted":               {forced(time.Hour, 1), []report{restarted(time.Second)}, nil},
		"both were forced":                           {forced(time.Hour, 1), []report{forced(time.Minute, 1)}, nil},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := mustWithdraw(tt.own, tt.peers, recent); !errors.Is(got, tt.want) {
				t.Errorf("parted = %v, want %v", got, tt.want)
			}
		})
	}
}

// Only what lasts counts as service: machines that come back may begin to serve before they hear
// of the one that was forced.
func TestOnlySustainedServiceCounts(t *testing.T) {
	t.Parallel()
	var s serviceTracker
	now := time.Now()
	for _, step := range []struct {
		pause, ago time.Duration
	}{{0, 0}, {time.Second, 0}, {3 * time.Second, 0}, {time.Second, 0}, {time.Second, 0}, {time.Second, 0}, {time.Second, 0}, {time.Second, 1}, {2 * time.Second, 2 * time.Second}} {
		now = now.Add(step.pause)
		s.record(now, time.Second)
		if got := s.ago(now); got != step.ago {
			t.Errorf("after %v more: %v ago, want %v", step.pause, got, step.ago)
		}
	}
}

func TestFollowerAdoptsTheLeadersService(t *testing.T) {
	t.Parallel()
	var s serviceTracker
	now := time.Now()
	for _, step := range []struct{ reported, want time.Duration }{{0, 0}, {time.Minute, time.Minute}, {time.Hour, time.Minute}, {time.Second, time.Second}} {
		s.adopt(now, step.reported)
		if got := s.ago(now); got != step.want {
			t.Errorf("after a report of %v: %v ago, want %v", step.reported, got, step.want)
		}
	}
}

// A machine that was cut off is forced to go on alone, while the others serve. When they meet,
// those go on as if nothing had happened, and have nothing of what the forced one wrote.
func TestForcedWhileTheClusterRuns(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		l, g := linked(t)
		leader := g.write("a", 10)
		forced := (leader + 1) % 3
		o := g.opts[forced]
		isCurrent := func() bool { return g.nodes[forced].current.Load() > 0 }
		eventually(t, "a machine that has everything", isCurrent)
		eventually(t, "service that lasts", func() bool { return g.nodes[(leader+2)%3].service.ago(time.Now()) > 0 })
		g.stop(forced)
		if err := Force(t.Context(), o, agree); err == nil || !strings.Contains(err.Error(), "part of a running cluster") {
			t.Fatalf("force a machine while the others serve: %v", err)
		}

		l.isolate(o.Address, true)
		cut := time.Now()
		if err := Force(t.Context(), o, func(p ForcePreview) error {
			if len(p.Silent) != 2 || time.Since(p.Current) > time.Hour {
				t.Errorf("the prospect is %+v", p)
			}
			return errCut
		}); !errors.Is(err, errCut) {
			t.Fatalf("force without consent: %v", err)
		}
		if err := Force(t.Context(), o, agree); err != nil {
			t.Fatal(err)
		}
		peers := g.nodes
		g.nodes = make([]*Node, 3)
		g.start(forced)
		g.write("alone", 5)
		alone := g.nodes[forced]
		g.nodes = peers
		g.write("b", 10)
		eventually(t, "service that lasts", func() bool {
			ago := peers[leader].service.ago(time.Now())
			return ago > 0 && ago < time.Since(cut)
		})

		l.isolate(o.Address, false)
		eventually(t, "word of the forced machine", func() bool {
			s := peers[leader].Status()
			return slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Address == o.Address && m.Err == nil && m.Apart && m.Settles }) && s.Spare() == 0
		})
		eventually(t, "the end of the forced machine's part", func() bool { return errors.Is(alone.Status().Err, errForcedInError) })
		g.write("c", 10)
		for _, prefix := range []string{"a", "b", "c"} {
			g.read(prefix, 10)
		}
		g.read("alone", 0)
		if err := alone.Close(); err != nil {
			t.Error(err)
		}
		if _, err := Open(t.Context(), o); !errors.Is(err, errForcedInError) {
			t.Fatalf("the forced machine starts again: %v", err)
		}
		if err := os.Rename(o.Dir, o.Dir+".aside"); err != nil {
			t.Fatal(err)
		}
		g.start(forced)
		eventually(t, "what the others have", func() bool {
			_, err := g.nodes[forced].state.current().Get([]byte("c9"), nil)
			return err == nil && !g.nodes[forced].grant.isBlank()
		})
	})
}

// The others serve while a machine is forced, and are all restarted just before they meet it. They
// go on all the same, whatever their clocks show.
func TestForcedWhileOthersRestart(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		l, g := linked(t)
		g.stop(0, 1, 2)
		for i := range g.opts {
			g.opts[i].ahead = time.Duration(i) * time.Hour
		}
		g.start(0, 1, 2)
		forced := (g.write("a", 10) + 1) % 3
		g.stop(forced)
		g.opts[forced].ahead = 3 * time.Hour
		o := g.opts[forced]
		l.isolate(o.Address, true)
		if err := Force(t.Context(), o, agree); err != nil {
			t.Fatal(err)
		}
		cut := time.Now()
		leader := g.write("b", 10)
		peers := []int{(forced + 1) % 3, (forced + 2) % 3}
		for _, i := range peers { // either may meet the forced node before the other has started
			eventually(t, "a note of service", func() bool { return g.nodes[i].served.Load() > cut.UnixNano() })
		}
		g.stop(peers...)
		l.isolate(o.Address, false)
		g.start(0, 1, 2)
		if n := g.nodes[leader]; n.wallClock().Sub(n.servedBeforeStart).Abs() > time.Minute {
			t.Errorf("at %v by its clock the machine has noted service at %v", n.wallClock(), n.servedBeforeStart)
		}
		eventually(t, "the end of the forced machine's part", func() bool { return errors.Is(g.nodes[forced].Status().Err, errForcedInError) })
		g.read("b", 10)
	})
}

// A machine that was suspended when the others were lost goes on as if it had served just now. It can
// serve nobody alone, so the forced one goes on.
func TestForcedWhileANodeIsSuspended(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.write("a", 10)
		g.stop(0, 1, 2)
		if err := Force(t.Context(), g.opts[0], agree); err != nil {
			t.Fatal(err)
		}
		g.start(0)
		g.write("b", 10)
		g.start(1)
		suspended := &g.nodes[1].service
		suspended.mu.Lock()
		suspended.lasted = time.Now()
		suspended.mu.Unlock()
		eventually(t, "a while", func() bool { return suspended.ago(time.Now()) > (2*stableTimeouts+4)*g.opts[0].Timeout })
		if err := g.nodes[0].Status().Err; err != nil {
			t.Fatal(err)
		}
		g.read("b", 10)
	})
}

// Two machines that were both forced serve apart, say so, and take nobody in. When an operator has
// decided, the other one and a new one join.
func TestBothForced(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.writeToAll("a", 10)
		g.stop(0, 1, 2)
		for i := range 2 {
			if err := Force(t.Context(), g.opts[i], agree); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.RemoveAll(g.opts[2].Dir); err != nil {
			t.Fatal(err)
		}
		for range 3 { // the one that is to give way has a later term, and more
			g.start(1)
			g.write("b", 10)
			g.stop(1)
		}
		g.start(0, 1, 2)
		for i := range 2 {
			n, other := g.nodes[i], g.opts[1-i].Address
			eventually(t, "word of the other one", func() bool {
				return slices.ContainsFunc(n.Status().Machines, func(m Machine) bool { return m.Address == other && m.Apart && !m.Settles })
			})
			term, err := n.Lead(t.Context())
			if err != nil || !term.Lease() {
				t.Errorf("machine %d does not serve: %v", i, err)
			}
			if s := n.Status(); s.Leader != g.opts[i].Address || len(n.configuration()) > 1 {
				t.Errorf("machine %d follows %s, with %d machines", i, s.Leader, len(n.configuration()))
			}
		}
		g.stop(2) // first, because node 0 adds an empty node as soon as the split ends
		eventually(t, "the end of the empty node", func() bool { return !g.nodes[0].isReachable(g.opts[2].Address) })
		g.stop(1)
		// Otherwise node 0 could notice that only after the restart, and take it for the end of the split.
		eventually(t, "the end of the other one", func() bool { return !g.nodes[0].isReachable(g.opts[1].Address) })
		if err := Force(t.Context(), g.opts[1], agree); err == nil || !strings.Contains(err.Error(), Apart) {
			t.Errorf("force the one while the other serves: %v", err)
		}
		follow := func(n *Node, leader int) {
			t.Helper()
			eventually(t, "the name of the leader", func() bool { name, _ := n.Leader(); return name == g.opts[leader].Address })
		}
		g.start(1)
		for _, n := range g.nodes[:2] { // else it would take the new one in
			eventually(t, "word of the other one", func() bool { return slices.ContainsFunc(n.allPeers(), n.isSplit) })
		}
		g.start(2)
		follow(g.nodes[2], 1)
		eventually(t, "word of service", func() bool { return g.nodes[2].service.ago(time.Now()) > 0 })
		// A machine that misses an answer of the other one for a moment does take the new one in.
		if last := g.nodes[2].fillTo.Load(); last > 0 && len(g.nodes[0].configuration())+len(g.nodes[1].configuration()) == 2 {
			t.Errorf("the new machine waits for entry %d, and nobody fills it", last)
		}
		g.stop(1)
		if err := os.RemoveAll(g.opts[1].Dir); err != nil {
			t.Fatal(err)
		}
		g.start(1)
		eventually(t, "all machines", g.nodes[0].allVote)
		for _, n := range g.nodes {
			follow(n, 0)
		}
		g.read("a", 10)
		g.read("b", 0)
	})
}

// A machine that was given up may be forced in its turn when the others are lost.
func TestForceAnAbandonedNode(t *testing.T) {
	t.Parallel()
	withFounders(t, []int{0, 1}, func(t *testing.T, founder int) {
		g := newGroupFoundedBy(t, founder, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.writeToAll("a", 10)
		g.stop(0, 1, 2)
		if err := Force(t.Context(), g.opts[0], agree); err != nil {
			t.Fatal(err)
		}
		g.start(0, 1)
		if _, err := g.nodes[1].Lead(t.Context()); !errors.Is(err, errSuperseded) {
			t.Errorf("a machine that was given up: %v", err)
		}
		g.stop(0, 1)
		if err := Force(t.Context(), g.opts[1], agree); err != nil {
			t.Fatal(err)
		}
		g.start(1)
		g.read("a", 10)
	})
}

// That is the remedy in errForcedInError. The node's snapshot, which Force opens, lists only one voter.
func TestForceAgainAfterAWithdrawal(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, quick)
		g.start(0, 1)
		defer g.stop(0, 1)
		g.writeToAll("a", 1)
		g.stop(0, 1)
		if err := Force(t.Context(), g.opts[1], agree); err != nil {
			t.Fatal(err)
		}
		g.start(1)
		if err := g.nodes[1].log.db.Apply(metaBatch(outlivedKey), true); err != nil {
			t.Fatal(err)
		}
		g.stop(1)
		if err := Force(t.Context(), g.opts[1], agree); err != nil {
			t.Fatal(err)
		}
		g.start(1)
		g.read("a", 1)
	})
}

// What is said to whoever starts such a machine again holds for one that was a single broker, too: its
// store from that time is in the data directory.
func TestSplitBrainErrorsGiveARemedy(t *testing.T) {
	t.Parallel()
	for note, reason := range withdrawReasons {
		for _, want := range []string{"its data directory", "with an empty directory", "linnet cluster force"} {
			if !strings.Contains(reason.Error(), want) {
				t.Errorf("%s: %q does not say %q", note, reason, want)
			}
		}
	}
}

// Wherever Force fails, the machine is as it was or goes on alone, and the others will know. What goes on
// alone is not forced again: it would give way to another one that was forced once.
func TestForceFails(t *testing.T) {
	t.Parallel()
	disk := newFailingDisk(logDir)
	g := newGroup(t, t.TempDir(), 3, func(i int, o *Options) {
		quickInRealTime(i, o)
		if i == 0 {
			o.fs = errorfs.Wrap(fastDisk, disk)
		}
	})
	g.start(0, 1, 2)
	defer g.stop(0)
	g.writeToAll("a", 10)
	g.stop(0, 1, 2)
	o, err := g.opts[0].withDefaults()
	for takes := int64(0); !errors.Is(err, errAlone); takes++ {
		err = Force(t.Context(), o, func(ForcePreview) error { disk.left.Store(takes); return nil })
		disk.repair()
		n := &Node{opts: o}
		if err := n.openFiles(); err != nil {
			t.Fatal(err)
		}
		voters, votersErr := n.storedVoters()
		if number := n.generation.Load().number; votersErr != nil || number > 1 || (number == 1) != (len(voters) == 1) {
			t.Fatalf("after %d writes: generation %d of %q, %v", takes, number, voters, votersErr)
		}
		if err := n.closeFiles(); err != nil {
			t.Fatal(err)
		}
	}
	g.start(0)
	g.read("a", 10)
}

// A machine that was removed is told so.
func TestForceARemovedNode(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		leader := g.write("a", 1)
		removed := (leader + 1) % 3
		eventually(t, "the removal", func() bool { return g.nodes[leader].Remove(t.Context(), g.opts[removed].Address) == nil })
		g.stop(removed)
		eventually(t, "service that lasts", func() bool { return g.nodes[leader].service.ago(time.Now()) > 0 })
		if err := Force(t.Context(), g.opts[removed], agree); err == nil || !strings.Contains(err.Error(), "was removed") {
			t.Errorf("force a machine that was removed: %v", err)
		}
	})
}

// Two of three are enough, whichever has more. So nobody is told to force one of them.
func TestForceIsNotSuggestedWithAQuorum(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		leader := g.write("a", 1)
		behind, lost := (leader+1)%3, (leader+2)%3
		defer g.stop(leader)
		g.stop(behind)
		g.write("b", 10)
		g.stop(lost)
		eventually(t, "the end of service", func() bool {
			err := Force(t.Context(), g.opts[behind], func(ForcePreview) error { return errCut })
			return err != nil && strings.Contains(err.Error(), "forms a quorum with this node")
		})
	})
}

// A follower is restarted soon after another node was wrongly forced, and meets that node before its former leader.
func TestRestartedFollowerMeetsAWronglyForcedNode(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	withFounders(t, []int{0, 1, 2}, func(t *testing.T, founder int) {
		l, g := linkedFoundedBy(t, founder)
		g.writeToAll("a", 10)
		g.nodes[1].served.Store(time.Now().Add(time.Hour).UnixNano()) // its next periodic record comes too late
		g.stop(0)
		l.isolate(g.opts[0].Address, true)
		if err := Force(t.Context(), g.opts[0], agree); err != nil {
			t.Fatal(err)
		}
		forced := time.Now()
		g.write("b", 10)
		eventually(t, "stable service", func() bool {
			ago := g.nodes[1].service.ago(time.Now())
			return ago > 0 && ago < time.Since(forced)-2*g.opts[1].Timeout
		})
		g.stop(1, 2)
		l.isolate(g.opts[0].Address, false)
		g.start(0, 1)
		eventually(t, "a lasting split", func() bool {
			s := g.nodes[1].Status()
			if s.Err != nil {
				t.Fatal(s.Err)
			}
			return slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Apart && !m.Settles })
		})
		g.start(2)
		eventually(t, "the forced node's withdrawal", func() bool { return errors.Is(g.nodes[0].Status().Err, errForcedInError) })
		g.read("b", 10)
	})
}
