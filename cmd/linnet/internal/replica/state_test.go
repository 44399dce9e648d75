package replica

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/test/logbuffer"
)

// wellMachines are three, the first of which leads.
func wellMachines() cluster.Status {
	s := cluster.Status{Leader: "a:1", Serves: true}
	for _, address := range []string{"a:1", "b:1", "c:1"} {
		s.Machines = append(s.Machines, cluster.Machine{Address: address, Listed: true, Release: "1", Vote: true, Heard: time.Now()})
	}
	return s
}

// Each thing that can be wrong is said with what helps, where it belongs.
func TestClusterProblems(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		change func(s *cluster.Status, b *cluster.Machine)
		state  string // of b
		spare  int
		want   []string // beginnings, in order
	}{
		{"none", func(*cluster.Status, *cluster.Machine) {}, "follows", 1, nil},
		{
			"silent", func(_ *cluster.Status, b *cluster.Machine) { b.Err = errors.New("refused") }, "silent", 0,
			[]string{"if one more machine is lost", "b:1: it does not answer: start it"},
		},
		{
			"never heard", func(_ *cluster.Status, b *cluster.Machine) { b.Heard = time.Time{} }, "silent", 0,
			[]string{"if one more", "b:1: it does not answer: start it"},
		},
		{
			"filling", func(_ *cluster.Status, b *cluster.Machine) { b.Filling = true }, "joining", 0,
			[]string{"if one more", "b:1: it is getting what the others have"},
		},
		{
			"removed", func(_ *cluster.Status, b *cluster.Machine) { b.Vote = false }, "outside", 0,
			[]string{"if one more", "b:1: it is not in the cluster: stop it, move"},
		},
		{
			"removed, and stopped", func(_ *cluster.Status, b *cluster.Machine) { b.Vote, b.Err = false, errors.New("refused") }, "outside", 0,
			[]string{"if one more", "b:1: it does not answer, and is not in the cluster: start it, see the network between, or remove it from cluster.machines of a:1"},
		},
		{
			"of another generation", func(_ *cluster.Status, b *cluster.Machine) { b.Apart = true }, "outside", 0,
			[]string{"if one more", "b:1: one of the two was forced to go on alone, or both were"},
		},
		{
			"the same, just met", func(_ *cluster.Status, b *cluster.Machine) { b.Apart, b.Settles = true, true }, "outside", 0,
			[]string{"if one more", "b:1: one of the two was forced to go on alone: wait"},
		},
		{
			"full disk", func(_ *cluster.Status, b *cluster.Machine) { b.Full = true }, "follows", 0,
			[]string{"if one more", "b:1: its disk is full"},
		},
		{
			"hanging disk", func(_ *cluster.Status, b *cluster.Machine) { b.Hangs = true }, "follows", 0,
			[]string{"if one more", "b:1: its disk hangs"},
		},
		{
			"behind", func(_ *cluster.Status, b *cluster.Machine) { b.Lags = time.Minute }, "follows", 0,
			[]string{"if one more", "b:1: it has stayed behind for 1m0s"},
		},
		{
			"unfit", func(_ *cluster.Status, b *cluster.Machine) { b.Unfit = "no users" }, "follows", 0,
			[]string{"if one more", "b:1: it could not serve if it led, so that it does not count: no users"},
		},
		{"two unfit", func(s *cluster.Status, b *cluster.Machine) {
			b.Unfit, s.Machines[2].Unfit = "no users", "no users"
		}, "follows", 0, []string{"if one more", "b:1: it could not", "c:1: it could not"}},
		{"unfit leader", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Unfit = b.Address, "no users"
		}, "leads", 0, []string{"if one more", "b:1: it serves, but could not after a restart: no users"}},
		{
			"certificate for clients", func(_ *cluster.Status, b *cluster.Machine) {
				b.Clients = time.Now().Add(certificates.ExpiryWarningPeriod / 2)
			}, "follows", 1,
			[]string{"b:1: its certificate for clients expires on 2"},
		},
		{
			"clock", func(_ *cluster.Status, b *cluster.Machine) { b.Ahead = -3 * time.Second }, "follows", 1,
			[]string{"b:1: its clock differs by 3s from that of a:1"},
		},
		{
			"certificate", func(_ *cluster.Status, b *cluster.Machine) {
				b.Expires = time.Now().Add(certificates.ExpiryWarningPeriod / 2)
			}, "follows", 1,
			[]string{"b:1: its certificate for the other machines expires on 2"},
		},
		{
			"ended certificate", func(_ *cluster.Status, b *cluster.Machine) { b.Expires = time.Now().Add(-time.Hour) }, "follows", 0,
			[]string{"if one more", "b:1: its certificate for the other machines expired on 2"},
		},
		{
			"release", func(_ *cluster.Status, b *cluster.Machine) { b.Release = "2" }, "follows", 1,
			[]string{"b:1: it runs release 2, and a:1 runs 1"},
		},
		{
			"settings", func(_ *cluster.Status, b *cluster.Machine) { b.Differs = []string{"access", "limits"} }, "follows", 1,
			[]string{"b:1: its settings differ from those of a:1, make them the same: access, limits"},
		},
		{
			"not in the configuration", func(_ *cluster.Status, b *cluster.Machine) { b.Listed = false }, "follows", 1,
			[]string{"b:1: cluster.machines of a:1 does not name it"},
		},
		{"two full disks", func(s *cluster.Status, b *cluster.Machine) {
			b.Full, s.Machines[2].Full = true, true
		}, "follows", 0, []string{"too few machines can store", "b:1: its disk is full", "c:1: its disk is full"}},
		{"removed itself", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Removed = "", true
		}, "follows", 1, []string{"a:1 was removed from the cluster, which serves without it: stop it; to take it in again, move"}},
		{"no leader", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Err, s.Machines[2].Err = "", errors.New("refused"), errors.New("refused")
		}, "silent", 0, []string{"no machine leads", "b:1: it does not", "c:1: it does not"}},
		{"no leader among those that answer", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Expires = "", time.Now().Add(-time.Hour)
		}, "follows", 0, []string{"no machine leads, so no client is served, though enough", "b:1: its certificate for the other machines expired on 2"}},
		{"not begun", func(s *cluster.Status, _ *cluster.Machine) {
			s.Leader = ""
			for i := range s.Machines {
				s.Machines[i].Vote, s.Machines[i].Filling = false, true
			}
		}, "joining", 0, []string{"the cluster has not begun", "a:1: it is getting", "b:1: it is", "c:1: it is"}},
		{
			"failed", func(s *cluster.Status, _ *cluster.Machine) { s.Err = errors.New("broken disk") }, "follows", 1,
			[]string{"a:1 takes no part until it is started again: broken disk"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := wellMachines()
			tt.change(&s, &s.Machines[1])
			v := clusterState(s)
			got := clusterWarnings(v)
			if v.Machines[1].State != tt.state || v.Spare != tt.spare || len(got) != len(tt.want) {
				t.Fatalf("%s, %d to spare, %q; want %s, %d, %q", v.Machines[1].State, v.Spare, got, tt.state, tt.spare, tt.want)
			}
			for i, want := range tt.want {
				if !strings.HasPrefix(got[i], want) {
					t.Errorf("%q does not begin with %q", got[i], want)
				}
			}
		})
	}
}

// The log has one line when no more machine may be lost, and one when that is over.
func TestWatchReserve(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var spare atomic.Int64
		spare.Store(1)
		log := new(logbuffer.Buffer)
		stop := watchRedundancy(func() rest.ClusterState { return rest.ClusterState{Spare: int(spare.Load())} }, slog.New(slog.NewTextHandler(log, nil)))
		defer stop()
		for _, step := range []struct{ spare, lines int64 }{{1, 0}, {0, 1}, {0, 1}, {1, 2}} {
			spare.Store(step.spare)
			<-time.After(2 * redundancyInterval)
			synctest.Wait()
			if got := strings.Count(log.String(), "to spare"); int64(got) != step.lines {
				t.Errorf("with %d to spare: %d lines, want %d\n%s", step.spare, got, step.lines, log)
			}
		}
	})
}
