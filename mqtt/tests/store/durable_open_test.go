package store

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// pausedLister is a store whose list of queues is out of date by the time that the server gets it.
type pausedLister struct {
	*storage.Store
	fails    bool // after the first delivery
	resume   chan struct{}
	searches atomic.Int64
}

func (p *pausedLister) ListQueues(_ any, f func(uint64) bool) bool {
	complete := p.Store.ListQueues(p.Store, func(session uint64) bool { return f(session) && !p.fails })
	<-p.resume
	return complete
}

func (p *pausedLister) QueueEnds(session uint64) (first, last mqtt.StoredReference, err error) {
	p.searches.Add(1)
	return p.Store.QueueEnds(session)
}

// Each session gets its messages in order, whether they were queued before a restart, while the queues were listed, or
// later. The store is searched for an empty queue only if the list is incomplete.
func TestQueuesAreOpenedFromAList(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const sessions = 12
				random := rand.New(rand.NewPCG(seed, 0))
				sc := testkit.NewScenario(t, packets.V5)
				for i := range sessions {
					sc.Offline(fmt.Sprint(i), fmt.Sprint(i), 1)
				}
				queued := make(map[string][]string)
				publishSome := func(when string) {
					testkit.Advance(time.Second)
					for i := range 4 {
						id, payload := fmt.Sprint(random.IntN(sessions)), fmt.Sprint(when, i)
						sc.MustPublish(id, payload, 1)
						queued[id] = append(queued[id], payload)
					}
				}
				tooMany := seed%3 == 2 // more deliveries than sessions
				for i := 0; i == 0 || tooMany && i < 4; i++ {
					publishSome(fmt.Sprint("before", i))
				}
				store := &pausedLister{Store: sc.Store(t).(*storage.Store), fails: seed%3 == 1, resume: make(chan struct{})}
				sc.Server = mqtttest.NewServerWith(t, &mqtt.Options{Store: store})
				publishSome("during")
				close(store.resume)
				want := len(queued)
				if store.fails || tooMany {
					want = sessions
				}
				publishSome("after")
				if got := int(store.searches.Load()); got != want {
					t.Errorf("%d queues were searched, want %d", got, want)
				}
				for id, payloads := range queued {
					c := sc.ConnectDurable(id)
					testkit.ExpectMessages(t, c, payloads...)
					c.Ping()
				}
			})
		})
	}
}
