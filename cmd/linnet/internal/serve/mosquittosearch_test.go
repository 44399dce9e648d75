//go:build acceptance

//acceptance:part configuration

package serve

import (
	"flag"
	"strconv"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/test/need"
)

var (
	trials    = flag.Int("trials", 40, "how many configurations of Mosquitto are tried")
	firstSeed = flag.Uint64("seed", 1, "seed of the first")
)

// Whom Mosquitto refuses a connection, a publication or a message, Linnet refuses it with
// the same files, and if it refuses more, it has told so. The files are made by chance:
// -args -trials 1000 -seed 7 makes others.
func TestMosquittoRefusals(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	need.Program(t, "mosquitto")
	need.Linux(t, "loopback aliases and the timeout command")
	var mu sync.Mutex
	compared, admitted := 0, 0
	var wg sync.WaitGroup
	turns := make(chan struct{}, 16) // more than processors: a wrong password is answered after a second
	for seed := *firstSeed; seed < *firstSeed+uint64(*trials); seed++ {
		turns <- struct{}{}
		wg.Go(func() {
			defer func() { <-turns }()
			t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
				tr := newTrial(t, seed)
				theirs, ours, found := tr.run(t)
				if !found {
					return // Mosquitto does not start with it
				}
				mu.Lock()
				compared++
				for _, may := range ours {
					if may["connect"] {
						admitted++
					}
				}
				mu.Unlock()
				if i, what := opened(theirs, ours); what != "" {
					tr.shrink(t, i, what)
					t.Errorf("seed %d: Mosquitto refuses %s, and Linnet allows it: %s\n%s", seed, what, &tr.visitors[i], tr)
				}
				if i, what := opened(ours, theirs); what != "" && tr.silent {
					t.Errorf("seed %d: Mosquitto allows %s, and Linnet refuses it without a word: %s\n%s", seed, what, &tr.visitors[i], tr)
				}
			})
		})
	}
	wg.Wait()
	t.Logf("%d of %d configurations run in Mosquitto; Linnet admitted %d clients", compared, *trials, admitted)
	if compared < *trials/2 || admitted < *trials {
		t.Error("that is too little to prove anything")
	}
}
