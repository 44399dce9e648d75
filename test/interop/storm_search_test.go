//go:build acceptance

//acceptance:part crash

package interop

import (
	"math/rand/v2"
	"sync"
	"testing"
)

// TestStorm has many clients do what they like over real sockets: connect under each other's names, subscribe, publish,
// stop reading, send half a packet or nonsense, vanish.
func TestStorm(t *testing.T) {
	leavesNothing(t, stormClients, func(address string) {
		var wg sync.WaitGroup
		for i := range stormClients {
			wg.Go(func() {
				r := rand.New(rand.NewPCG(uint64(i), rand.Uint64()))
				for range stormRounds {
					raider{r: r, address: address}.raid(t.Context())
				}
			})
		}
		wg.Wait()
	})
}
