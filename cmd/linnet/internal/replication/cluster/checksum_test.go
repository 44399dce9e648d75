package cluster

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/test/need"
)

const checksumEntry = "\x02\x10checksum-request"

// Nodes of different releases compare checksums, so the value must not change.
func TestChecksumIsAsOfItsEntry(t *testing.T) {
	t.Parallel()
	s := emptyState(t)
	for range 2 { // the second time is the replay after a restart
		for i, data := range []string{batchEntry, fileEntry, checksumEntry, "\x01\x01\x01z\x01v"} {
			s.Apply(&raft.Log{Index: uint64(i + 1), Data: []byte(data)})
		}
		s.checksums.wg.Wait()
		if got, next := s.checksums.result(); got != (checksum{3, "306bf069db7460b37ff7b0940ad23aa6"}) || next != nil {
			t.Errorf("got %v, and the next key %q", got, next)
		}
	}
}

func filledState(t testing.TB, records, size int) *state {
	s, value := emptyState(t), make([]byte, size)
	for i := range records {
		var b kv.Batch
		rand.Read(value)
		b.Put(fmt.Appendf(nil, "k%07d", i), value)
		if err := s.current().Apply(&b, false); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestChecksumIsBounded(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	s := filledState(t, 34, 1<<20)
	var from []byte
	for _, want := range []string{"k0000032", ""} {
		var err error
		if _, from, err = s.hashRange(1, from, func() {}); err != nil || string(from) != want {
			t.Fatalf("the next range starts at %q, %v; want %q", from, err, want)
		}
	}
}

// BenchmarkChecksum hashes a range that is at both limits.
func BenchmarkChecksum(b *testing.B) {
	s := filledState(b, 2*checksumRecords, checksumBytes/checksumRecords-8)
	s.current().Flush()
	for b.Loop() {
		if _, _, err := s.hashRange(1, nil, func() {}); err != nil {
			b.Fatal(err)
		}
	}
}

func TestDivergedReplica(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	withFounders(t, []int{0, 2}, func(t *testing.T, founder int) {
		g := newGroupFoundedBy(t, founder, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.writeToAll("a", 10)
		put(t, g.nodes[2].state.current(), "stray", 1)
		for _, n := range g.nodes {
			eventually(t, "that every node names the same replica", func() bool {
				return !slices.ContainsFunc(n.Status().Machines, func(m Machine) bool { return m.Diverged != (m.Address == g.opts[2].Address) })
			})
		}
		g.awaitBlocker("data differs")
		if err := g.nodes[2].mayCampaign(); !errors.Is(err, errDiverged) {
			t.Errorf("the node may campaign: %v", err)
		}
		g.stop(2)
		os.RemoveAll(g.opts[2].Dir)
		g.start(2)
		eventually(t, "a comparison", func() bool { return !g.nodes[2].Status().Machines[1].Compared.IsZero() })
		g.awaitBlocker("")

		// A node that returns with other data is not called safe before its first comparison.
		g.stop(2)
		g.awaitBlocker("unreachable")
		if err := os.WriteFile(filepath.Join(Replica(g.opts[2].Dir), filePrefix+"stray"), make([]byte, 9), 0o600); err != nil {
			t.Fatal(err)
		}
		g.start(2)
		eventually(t, "the difference", func() bool {
			return slices.ContainsFunc(g.nodes[:2], func(n *Node) bool {
				s := n.Status()
				if len(s.RestartBlockers()) == 0 {
					t.Fatal("a restart is called safe")
				}
				return s.Serves && slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Diverged })
			})
		})
	})
}
