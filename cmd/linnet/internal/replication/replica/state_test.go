package replica

import (
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/rest/apitypes"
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
			[]string{"the cluster stops serving clients if one more", "b:1: unreachable; start the node"},
		},
		{
			"silent with a slow disk", func(_ *cluster.Status, b *cluster.Machine) { b.Err, b.Slow = errors.New("timeout"), true }, "silent", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: unreachable; start the node", "b:1: its disk was slow"},
		},
		{
			"never heard", func(_ *cluster.Status, b *cluster.Machine) { b.Heard = time.Time{} }, "silent", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: unreachable; start the node"},
		},
		{
			"filling", func(_ *cluster.Status, b *cluster.Machine) { b.Filling = true }, "joining", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: catching up"},
		},
		{
			"removed", func(_ *cluster.Status, b *cluster.Machine) { b.Vote = false }, "outside", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: not part of the cluster; stop the node, move"},
		},
		{
			"removed, and stopped", func(_ *cluster.Status, b *cluster.Machine) { b.Vote, b.Err = false, errors.New("refused") }, "outside", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: unreachable and not part of the cluster; start the node, check the network, or remove it from cluster.machines on a:1"},
		},
		{
			"of another generation", func(_ *cluster.Status, b *cluster.Machine) { b.Apart = true }, "outside", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: one or both nodes were forced to run alone"},
		},
		{
			"the same, just met", func(_ *cluster.Status, b *cluster.Machine) { b.Apart, b.Settles = true, true }, "outside", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: one of the two nodes was forced to run alone; wait"},
		},
		{
			"full disk", func(_ *cluster.Status, b *cluster.Machine) { b.Full = true }, "follows", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: disk full"},
		},
		{
			"hanging disk", func(_ *cluster.Status, b *cluster.Machine) { b.Hangs = true }, "follows", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: disk stalled"},
		},
		{
			"behind", func(_ *cluster.Status, b *cluster.Machine) { b.Lags = time.Minute }, "follows", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: lagging for 1m0s"},
		},
		{
			"unfit", func(_ *cluster.Status, b *cluster.Machine) { b.Unfit = "no users" }, "follows", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: could not serve clients as the leader, so it does not count as a spare: no users"},
		},
		{"two unfit", func(s *cluster.Status, b *cluster.Machine) {
			b.Unfit, s.Machines[2].Unfit = "no users", "no users"
		}, "follows", 0, []string{"the cluster stops serving clients if one more", "b:1: could not", "c:1: could not"}},
		{"unfit leader", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Unfit = b.Address, "no users"
		}, "leads", 0, []string{"the cluster stops serving clients if one more", "b:1: serving clients, but would fail after a restart: no users"}},
		{
			"certificate for clients", func(_ *cluster.Status, b *cluster.Machine) {
				b.Clients = time.Now().Add(certificates.ExpiryWarningPeriod / 2)
			}, "follows", 1,
			[]string{"b:1: the certificate for clients expires on 2"},
		},
		{
			"clock", func(_ *cluster.Status, b *cluster.Machine) { b.Ahead = -3 * time.Second }, "follows", 1,
			[]string{"b:1: clock differs by 3s from a:1"},
		},
		{
			"certificate", func(_ *cluster.Status, b *cluster.Machine) {
				b.Expires = time.Now().Add(certificates.ExpiryWarningPeriod / 2)
			}, "follows", 1,
			[]string{"b:1: the certificate for cluster connections expires on 2"},
		},
		{
			"ended certificate", func(_ *cluster.Status, b *cluster.Machine) { b.Expires = time.Now().Add(-time.Hour) }, "follows", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: the certificate for cluster connections expired on 2"},
		},
		{
			"release", func(_ *cluster.Status, b *cluster.Machine) { b.Release = "2" }, "follows", 1,
			[]string{"b:1: running release 2, but a:1 runs 1"},
		},
		{
			"refused release", func(_ *cluster.Status, b *cluster.Machine) {
				b.Err = &cluster.ReleaseError{Node: "b:1", Release: "0.8.0"}
			}, "silent", 0,
			[]string{"the cluster stops serving clients if one more", "b:1: node b:1 runs release 0.8.0, which cannot be in a cluster with this one; " + cluster.OldReleaseRemedy},
		},
		{
			"settings", func(_ *cluster.Status, b *cluster.Machine) { b.Differs = []string{"access", "limits"} }, "follows", 1,
			[]string{"b:1: settings differ from a:1; make these sections identical: access, limits"},
		},
		{
			"not in the configuration", func(_ *cluster.Status, b *cluster.Machine) { b.Listed = false }, "follows", 1,
			[]string{"b:1: not listed in cluster.machines on a:1"},
		},
		{"two full disks", func(s *cluster.Status, b *cluster.Machine) {
			b.Full, s.Machines[2].Full = true, true
		}, "follows", 0, []string{"too few nodes can write to disk", "b:1: disk full", "c:1: disk full"}},
		{"removed itself", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Removed, s.Machines[2].Removed = "", true, true
		}, "follows", 1, []string{"a:1 was removed from the cluster, which is running without it; stop the node; to add the node again, move"}},
		{"removed according to a minority", func(_ *cluster.Status, b *cluster.Machine) {
			b.Removed = true
		}, "follows", 1, []string{"another node is serving clients without a:1; most nodes have not confirmed that, so remove no data"}},
		{"the only voter", func(s *cluster.Status, b *cluster.Machine) {
			b.Vote, s.Machines[2].Vote = false, false
		}, "outside", 0, []string{"the cluster stops serving", "b:1: not part of the cluster according to a:1; most", "c:1: not part of the cluster according to a:1; most"}},
		{"no leader", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Err, s.Machines[2].Err = "", errors.New("refused"), errors.New("refused")
		}, "silent", 0, []string{"the cluster has no leader", "b:1: unreachable", "c:1: unreachable"}},
		{"no leader among those that answer", func(s *cluster.Status, b *cluster.Machine) {
			s.Leader, b.Expires = "", time.Now().Add(-time.Hour)
		}, "follows", 0, []string{"the cluster has a quorum but no leader", "b:1: the certificate for cluster connections expired on 2"}},
		{"not begun", func(s *cluster.Status, _ *cluster.Machine) {
			s.Leader = ""
			for i := range s.Machines {
				s.Machines[i].Vote, s.Machines[i].Filling = false, true
			}
		}, "joining", 0, []string{"the cluster has not been bootstrapped", "a:1: catching up", "b:1: catching up", "c:1: catching up"}},
		{"most have lost their data", func(s *cluster.Status, _ *cluster.Machine) {
			s.Leader = ""
			for i := range s.Machines {
				s.Machines[i].Vote, s.Machines[i].Filling = false, i < 2
			}
		}, "joining", 0, []string{"a:1 has no data yet", "a:1: catching up", "b:1: catching up", "c:1: "}},
		{
			"failed", func(s *cluster.Status, _ *cluster.Machine) { s.Err = errors.New("broken disk") }, "follows", 1,
			[]string{"a:1 has left the cluster until it is restarted: broken disk"},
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
		stop := watchRedundancy(func() apitypes.ClusterState { return apitypes.ClusterState{Spare: int(spare.Load())} }, slog.New(slog.NewTextHandler(log, nil)))
		defer stop()
		for _, step := range []struct{ spare, lines int64 }{{1, 0}, {0, 1}, {0, 1}, {1, 2}} {
			spare.Store(step.spare)
			<-time.After(2 * redundancyInterval)
			synctest.Wait()
			if got := strings.Count(log.String(), "another node failure") + strings.Count(log.String(), "redundancy restored"); int64(got) != step.lines {
				t.Errorf("with %d to spare: %d lines, want %d\n%s", step.spare, got, step.lines, log)
			}
		}
	})
}
