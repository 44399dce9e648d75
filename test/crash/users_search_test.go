//go:build acceptance

//acceptance:part users

package crash

import (
	"math/rand/v2"
	"os"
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
	runUsers(t, func(r *userRun) {
		for i := range 3 {
			r.writers = append(r.writers, &userWriter{id: i, random: rand.New(rand.NewPCG(2, uint64(i))), possible: map[string][]string{}})
		}
		killDuringImport := func(n int) { r.interruptImport(n, func() { r.killWhileWriting(func() {}) }) }
		for round := range rounds {
			r.ctx = testContext(r.t) // each round has its own timeout
			[]func(int){killDuringImport, r.killNearCommit, r.killAfterImport}[round%3](round + 1)
		}
	})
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
