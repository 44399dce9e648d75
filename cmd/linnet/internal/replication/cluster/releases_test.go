package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/test/faketime"
)

func TestStartBesideAnEarlierRelease(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		others  []string
		refused bool
	}{
		{[]string{"0.8.0", "0.8.0"}, true},
		{[]string{"0.9.0-dev-d4ce673b", "0.8.0"}, true},
		{[]string{"0.9.0-dev-d4ce673b", "0.9.1"}, false},
		{[]string{"0.8.0", "0.10.0"}, false},
	} {
		t.Run(fmt.Sprint(tt.others), func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) {
				g := newGroup(t, t.TempDir(), len(tt.others), noTimeout)
				own := Options{Address: "own:1", Release: "0.10.0", Machines: g.opts[0].Machines, Network: g.network}
				for i, release := range tt.others {
					g.opts[i].Release, g.opts[i].Machines = release, nil
					g.start(i)
					defer g.stop(i)
				}
				err := checkPeerReleases(t.Context(), own)
				if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), OldReleaseRemedy) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

// A node that returns with an old release gets no reports and no entries, until it is upgraded.
func TestDataNodeOfAnOldReleaseIsRefused(t *testing.T) {
	t.Parallel()
	withFounders(t, []int{0, 2}, func(t *testing.T, founder int) {
		g := newGroupFoundedBy(t, founder, t.TempDir(), 3, func(i int, o *Options) {
			quick(i, o)
			o.Release = "0.10.0"
		})
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.writeToAll("a", 1)
		g.stop(2)
		g.opts[2].Release = "0.8.0"
		g.start(2)
		old := g.nodes[2]
		for _, n := range g.nodes[:2] {
			eventually(t, "the refusal", func() bool { return n.runsOldRelease(old.opts.Address) })
			if _, err := probe(t.Context(), old.dial, &old.opts, n.opts.Address); err == nil {
				t.Error("the old node gets a report")
			}
			answer := make(chan raft.RPCResponse, 1)
			heartbeat := raft.RPC{Command: &raft.AppendEntriesRequest{ID: []byte(old.opts.Address)}, RespChan: answer}
			if !n.trans.refuseOldRelease(heartbeat) || !strings.Contains(fmt.Sprint((<-answer).Error), OldReleaseRemedy) {
				t.Error("the old node's heartbeat is accepted")
			}
		}
		leader := g.nodes[g.write("b", 1)]
		if got := old.raft.LastIndex(); got >= leader.raft.LastIndex() {
			t.Errorf("the old node has received entry %d", got)
		}
		g.stop(2)
		g.opts[2].Release = PreviousRelease
		g.start(2)
		g.expectAgreement()
	})
}

func TestConnectionWithoutHandshake(t *testing.T) {
	t.Parallel()
	n := &Node{opts: Options{AllowJoin: true}}
	for k, want := range map[kind]error{kindRaft: errUnnamed, kindMux: errUnnamed, kindLink: errUnnamed, kindReport: errUnnamed, kindJoin: nil} {
		if err := n.accept(new(portConn), k); !errors.Is(err, want) {
			t.Errorf("kind %c: got %v, want %v", k, err, want)
		}
	}
}

func TestEdgeNodeOfAnOldReleaseIsRefused(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 1, noTimeout)
		g.start(0)
		defer g.stop(0)
		conn, err := g.opts[0].plainDial(t.Context(), g.opts[0].Address, kindJoin)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		err = json.NewEncoder(conn).Encode(EdgeStatus{Name: "edge", Release: "0.8.0"})
		for lines := bufio.NewReaderSize(conn, maxReportSize); err == nil; {
			_, err = readView(conn, lines)
		}
		if !strings.Contains(err.Error(), OldReleaseRemedy) {
			t.Errorf("got %v", err)
		}
	})
}
