package mqtt_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// A subscriber is behind when its shared subscription is declared as an ordered group. Devices keep publishing, workers
// come and go, sessions end, and the server crashes. The promises of TestConsumerGroupHistories hold for the old and
// the new messages together.
func TestHistoriesOfDeclaringAGroupInUse(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 10, 40, 4000) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newGroupHistory(t, 3*seed+1+seed/2%2) // the seeds with an order
				h.lowest, h.mayPause = 1, true
				h.declared.Group.Remove()
				h.fallBehind([]int{1, 5, 20, 20, 20, 20, 20, 700}[h.random.IntN(8)])
				if err := h.declared.Attach(h.Server.Server); err != nil {
					t.Fatal(err)
				}
				for i := 0; i < 40 && !t.Failed(); i++ {
					h.stepDuringAdoption(h.workers[h.random.IntN(2)])
					h.settle()
				}
				h.drainAndCheck()
			})
		})
	}
}

// fallBehind gives the first worker a backlog of n messages.
func (h *groupHistory) fallBehind(n int) {
	w := h.workers[0]
	h.connectWorker(w)
	h.send(w.line, w.version, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: testkit.GroupFilter, QoS: 1}}})
	for range n {
		h.publishOne()
	}
	testkit.Advance(5 * time.Millisecond) // for held commits
	h.settle()
	h.stored = h.stored && w.durable // otherwise a crash would lose the backlog
	if w.durable && h.random.IntN(3) == 0 {
		h.lose(w)
	}
	h.logf("the group is declared")
}

func (h *groupHistory) stepDuringAdoption(w *groupWorker) {
	switch n := h.random.IntN(20); {
	case n < 7:
		h.publishOne()
	case n < 13:
		h.answer(w, false)
	case n < 15:
		h.connectWorker(w)
	case n < 16 && w.line != nil:
		h.logf("%s closes", w.id)
		h.lose(w)
	case n < 19:
		testkit.Advance(10 * time.Millisecond)
	case h.stored:
		h.crashServer()
	}
}
