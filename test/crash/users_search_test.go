//go:build acceptance

//acceptance:part users

package crash

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

// TestUserDatabase kills a broker, or a cluster's leader, while the user database is being changed. Then it restores
// a backup.
func TestUserDatabase(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	rounds := 3
	if os.Getenv("LINNET_LONG") == "1" {
		rounds = 18
	}
	for name, start := range map[string]func(*testing.T, *Process) *userBroker{"single": startUserBroker, "cluster": startUserCluster} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, initial := linnet(t), filepath.Join(t.TempDir(), "users.jsonl")
			if err := os.WriteFile(initial, []byte(loginUser), 0o600); err != nil {
				t.Fatal(err)
			}
			p.Env = append(p.Env, "LINNET_ACCESS_INITIAL_USERS_FILE="+initial)
			r := &userRun{userBroker: start(t, p), random: rand.New(rand.NewPCG(1, 0))}
			for i := range 3 {
				r.writers = append(r.writers, &userWriter{id: i, random: rand.New(rand.NewPCG(2, uint64(i))), possible: map[string][]string{}})
			}
			r.must(os.Remove(initial)) // no later start or leader may need it
			r.call("POST", "import", importFile(0))
			for round := range rounds {
				r.ctx = testContext(t) // each round has its own timeout
				[]func(int){r.killDuringImport, r.killNearCommit, r.killAfterImport}[round%3](round + 1)
			}
			r.checkBackup()
		})
	}
}

func (r *userRun) killNearCommit(n int) {
	upload, result := r.beginImport(n)
	r.killWhileWriting(func() { upload.Close() })
	allowed := []int{importSize}
	if <-result != nil {
		allowed = append(allowed, 0)
	}
	r.must(r.restart())
	r.check(n, allowed...)
}

// killAfterImport can interrupt the cleanup that follows an import.
func (r *userRun) killAfterImport(n int) {
	r.call("POST", "import", importFile(n))
	r.killWhileWriting(func() {})
	r.must(r.restart())
	r.check(n, importSize)
}
