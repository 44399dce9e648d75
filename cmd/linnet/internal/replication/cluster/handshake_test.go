package cluster

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/need"
)

func TestHandshakeNamesClusterAndNode(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 1, noTimeout)
		g.start(0)
		defer g.stop(0)
		g.lead()
		own := g.nodes[0].id()
		for _, k := range []kind{kindRaft, kindReport, kindMux, kindLink, kindJoin, kindProposal} {
			for want, refusal := range map[nodeID]string{
				own:                                 "",
				{Node: own.Node}:                    "",
				{Cluster: own.Cluster, Node: "b:1"}: "check DNS",
				{Cluster: "other", Node: own.Node}:  "before a restore",
			} {
				conn, err := g.opts[0].plainDial(t.Context(), own.Node, k|kindNamed)
				if err != nil {
					t.Fatal(err)
				}
				err = sendHandshake(t.Context(), conn, want)
				if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
					t.Errorf("kind %c for %v: %v, want %q", k, want, err, refusal)
				}
				if err != nil {
					if _, err := conn.Read(make([]byte, 1)); err == nil {
						t.Errorf("kind %c for %v is served", k, want)
					}
				}
				conn.Close()
			}
		}
	})
}

func TestHandshakeFormat(t *testing.T) {
	t.Parallel()
	s := emptyState(t)
	s.Apply(&raft.Log{Index: 1, Data: []byte("\x02\x0csettings-keysecret")})
	var sent bytes.Buffer
	writeMessage(&sent, (&Node{state: s, opts: Options{Address: "a:1"}}).id())
	sameBytes(t, "a handshake", sent.Bytes(), "\x00\x2b"+`{"cluster":"abb3e263b6cc9b95","node":"a:1"}`)
}

func emptyState(t testing.TB) *state {
	s, err := openState(t.TempDir(), pebble.Options{Reserve: -1}, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.close() })
	return s
}

func TestDirectoryFromBeforeARestore(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.writeToAll("backup", 1)
		restored, before, id := []string{t.TempDir(), t.TempDir(), t.TempDir()}, g.opts[2].Dir, g.nodes[0].ClusterID()
		if err := g.nodes[0].state.current().Snapshot(Replica(restored[0])); err != nil {
			t.Fatal(err)
		}
		g.writeToAll("discarded", 50)
		g.stop(0, 1, 2)
		for i := range g.opts {
			g.opts[i].Dir = restored[i]
		}
		g.start(0, 1, 2)
		g.writeToAll("new", 5)
		if now := g.nodes[1].ClusterID(); now == id || now == "" {
			t.Errorf("the cluster ID is %q, and was %q", now, id)
		}
		g.stop(2)
		g.opts[2].Dir = before
		g.start(2)
		g.awaitBlocker("cluster ID mismatch")
		g.read("backup", 1)
		g.read("new", 5)
		g.read("discarded", 0)

		g.stop(1, 2)
		g.opts[2].Dir = restored[1]
		if _, err := Open(t.Context(), g.opts[2]); err == nil || !strings.Contains(err.Error(), "belongs to the node "+g.opts[1].Address) {
			t.Errorf("start with another node's directory: %v", err)
		}
	})
}

func TestOutdatedDirectoryDoesNotVote(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	withFounders(t, []int{0, 2}, func(t *testing.T, founder int) {
		l, g := linkedFoundedBy(t, founder)
		g.writeToAll("a", 1)
		g.stop(2)
		outdated := t.TempDir()
		if err := os.CopyFS(outdated, os.DirFS(g.opts[2].Dir)); err != nil {
			t.Fatal(err)
		}
		g.start(2)
		g.writeToAll("b", 10)
		own := g.nodes[2].ownReport()
		eventually(t, "a report", func() bool { return g.nodes[0].appliedBy(&own) >= own.Applied })
		g.stop(2)
		l.set(g.opts[2].Address, false, true) // so that it cannot catch up yet
		g.opts[2].Dir = outdated
		g.start(2)
		eventually(t, "a blank node", g.nodes[2].IsBlank)
		l.isolate(g.opts[2].Address, false)
		eventually(t, "a node that has caught up", func() bool {
			_, err := g.nodes[2].state.current().Get([]byte("b9"), nil)
			return err == nil && !g.nodes[2].IsBlank()
		})
	})
}

// A former leader's uncommitted entries do not make its log the newer one.
func TestForceComparesTermsFirst(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 2, noTimeout)
		g.start(0, 1)
		defer g.stop(0, 1)
		g.writeToAll("a", 1)
		g.stop(0)
		theirs, _ := g.nodes[1].log.lastPosition()
		n := &Node{opts: g.opts[0]}
		if err := n.openFiles(); err != nil {
			t.Fatal(err)
		}
		defer n.closeFiles()
		voters := []string{g.opts[0].Address, g.opts[1].Address, "c:1", "d:1", "e:1"}
		n.opts.dial = func(ctx context.Context, to string, k kind) (net.Conn, error) {
			if to != voters[1] {
				return nil, errCut
			}
			return n.opts.plainDial(ctx, to, k)
		}
		for term, refused := range map[uint64]bool{theirs.term - 1: true, theirs.term: false} {
			stored := n.log.StoreLog(&raft.Log{Index: theirs.index + 100, Term: term})
			if _, err := n.checkForce(t.Context(), voters); stored != nil || refused != (err != nil) || refused && !strings.Contains(err.Error(), "newer data") {
				t.Errorf("a longer log of term %d against term %d: %v", term, theirs.term, errors.Join(stored, err))
			}
		}
	})
}

func TestRestartBlockers(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Status, *Machine){
		"cannot reach a leader":   func(s *Status, _ *Machine) { s.Serves = false },
		"lacks committed entries": func(_ *Status, m *Machine) { m.Trailing = true },
		"has not connected to a":  func(_ *Status, m *Machine) { m.Unverified = []string{"a"} },
		"disk is full":            func(_ *Status, m *Machine) { m.Full = true },
		"forced":                  func(_ *Status, m *Machine) { m.Apart = true },
		"":                        func(_ *Status, m *Machine) { m.Vote, m.Err = false, errCut },
	} {
		s := Status{Serves: true}
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			s.Machines = append(s.Machines, Machine{Address: name, Vote: true, Heard: time.Now()})
		}
		change(&s, &s.Machines[4])
		if got := strings.Join(s.RestartBlockers(), ""); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
