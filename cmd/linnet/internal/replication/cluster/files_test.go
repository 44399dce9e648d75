package cluster

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/test/faketime"
)

// putFile puts a file through whoever leads.
func (g *group) putFile(name, content string) (leader int) {
	g.t.Helper()
	for {
		leader, term := g.lead()
		err := term.PutFile(name, []byte(content))
		if err == nil {
			return leader
		}
		if !errors.Is(err, kv.ErrFenced) {
			g.t.Fatalf("put file %s: %v", name, err)
		}
	}
}

func (g *group) expectFile(node int, name, want string) {
	g.t.Helper()
	eventually(g.t, "file "+name, func() bool {
		text, err := g.nodes[node].File(name)
		return err == nil && string(text) == want
	})
}

// Whoever leads next has the files, and no machine goes back to an older one when it is started
// again.
func TestFiles(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		g := newGroup(t, t.TempDir(), 3, quick)
		g.start(0, 1, 2)
		defer g.stop(0, 1, 2)
		g.putFile("bans", "one")
		leader := g.putFile("bans", "two")
		if _, err := g.nodes[leader].File("keys"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a file that was never put: %v", err)
		}
		for i := range g.nodes {
			g.expectFile(i, "bans", "two")
		}
		g.stop(leader)
		next, term := g.lead()
		if text, err := g.nodes[next].File("bans"); err != nil || string(text) != "two" {
			t.Errorf("the next leader has %q, %v", text, err)
		}
		if err := term.PutFile("bans", make([]byte, maxFileSize+1)); err == nil || errors.Is(err, kv.ErrFenced) {
			t.Errorf("a file that is too long: %v", err)
		}
		g.start(leader)
		if text, err := g.nodes[leader].File("bans"); err != nil || string(text) != "two" {
			t.Errorf("a machine that was started again has %q, %v", text, err)
		}

		_, store := g.storeOf()
		backup := filepath.Join(t.TempDir(), "backup")
		if err := store.(kv.Snapshotter).Snapshot(backup); err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(backup)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), filePrefix) {
				t.Errorf("a backup of the store has %s in it", e.Name())
			}
		}
	})
}
