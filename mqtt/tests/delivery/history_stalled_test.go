package delivery

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/test/need"
)

// So it is while the store stands still in the middle of everything, and then fails.
func TestDeliveriesAreConservedWhileTheStoreIsStalled(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 1, 2, 400) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				x := stalled{turmoil: newTurmoil(t, seed, "stalled", new(deliverySum))}
				x.run()
			})
		})
	}
}

// stalled is a turmoil whose store stands still now and then.
type stalled struct {
	*turmoil
	resume func()          // not nil while it does
	busy   map[string]bool // clients that wait for it
}

func (x *stalled) run() {
	for range 200 {
		x.tend()
		x.step()
		synctest.Wait()
		x.hear()
		if x.resume == nil {
			if x.check(); x.t.Failed() {
				break
			}
		}
	}
	if x.resume != nil {
		x.resume()
	}
	x.finish()
}

// tend stops the store, lets it write once, or lets it go on or fail.
func (x *stalled) tend() {
	n := x.random.IntN(100)
	switch {
	case x.resume == nil && n < 12:
		x.resume, x.busy = x.disk.Stop(), make(map[string]bool)
		x.steps = append(x.steps, "STOP")
	case x.resume != nil && n < 25:
		x.disk.Step()
		x.steps = append(x.steps, "STEP")
	case x.resume != nil && n < 45:
		x.goOn(x.random.IntN(6))
	}
}

// goOn lets what waits for the store be done, or fail in one of three ways.
func (x *stalled) goOn(way int) {
	x.steps = append(x.steps, fmt.Sprint("RESUME ", way))
	switch way {
	case 0:
		x.disk.Fail(testkit.ErrDisk)
	case 1:
		x.disk.FailUnsure(testkit.ErrDisk)
	case 2:
		x.disk.Fail(kv.ErrNoSpace)
	}
	x.resume()
	x.resume = nil
	synctest.Wait()
	x.hear()
	x.disk.Fail(nil)
	if x.random.IntN(2) == 0 {
		testkit.Advance(time.Duration(x.random.IntN(300)) * time.Millisecond)
	}
}

// step does nothing that would wait for a lock while the store stands still.
func (x *stalled) step() {
	c, n := x.clients[x.random.IntN(len(x.clients))], x.random.IntN(100)
	if x.resume != nil {
		if x.busy[c.id] || n >= 6 && n < 8 || c.line != nil && (n >= 10 && n < 38 || n >= 95) {
			return
		}
		x.busy[c.id] = c.line == nil || n < 10
	}
	x.act(c, n)
}
