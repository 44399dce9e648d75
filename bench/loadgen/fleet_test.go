package loadgen

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func TestFleet(t *testing.T) {
	t.Parallel()
	for _, v := range []packets.Version{packets.V311, packets.V5} {
		res, err := Run(t.Context(), Config{
			Pattern: "fleet", URL: startTCP(t, new(doorman)), Version: v, Publishers: 20, Durable: true,
			Username: "u%i", Password: "p%i", Rate: 50_000, Count: reconnectEvery + 50, IdleTimeout: time.Minute,
		})
		if err != nil || !res.OK() || res.Received != reconnectEvery+50 || res.Figure("reconnects") != 2 {
			t.Errorf("%v: %v, %+v", v, err, res)
		}
	}
}

func TestFleetReportsLostMessages(t *testing.T) {
	t.Parallel()
	drop := &mqtt.HookFuncs{OnPublish: func(*mqtt.Client, *packets.Publish) bool { return false }}
	res, _ := Run(t.Context(), Config{Pattern: "fleet", URL: startTCP(t, drop), Publishers: 2, Count: 1, IdleTimeout: 50 * time.Millisecond})
	if res.OK() || res.Lost != 1 {
		t.Errorf("%+v", res)
	}
}

type queuedOffline struct{ atomic.Int64 }

func (q *queuedOffline) OnRouted(_ *mqtt.Client, _ *packets.Publish, receivers int) {
	q.Add(int64(receivers - 1))
}

func TestFleetWithAnOfflineSubscriber(t *testing.T) {
	t.Parallel()
	queued := new(queuedOffline)
	res, err := Run(t.Context(), Config{
		Pattern: "fleet", URL: startTCP(t, queued), Publishers: 5, Offline: true, Random: true, Rate: 50_000, Count: 20, IdleTimeout: time.Minute,
	})
	if err != nil || !res.OK() || res.Received != 20 || queued.Load() != 20 {
		t.Errorf("%v, %d queued, %+v", err, queued.Load(), res)
	}
}

func TestFleetWithADistantBackend(t *testing.T) {
	t.Parallel()
	acked := make(chan time.Time, 2)
	const delay = 30 * time.Millisecond
	began := time.Now()
	res, err := Run(t.Context(), Config{
		Pattern: "fleet", URL: startTCP(t, ackObserver(acked)), Publishers: 2, Subscribers: 1, AckDelay: delay, Rate: 2, Count: 2, IdleTimeout: time.Minute,
	})
	if err != nil || !res.OK() || res.Received != 2 {
		t.Fatalf("%v, %+v", err, res)
	}
	if took := (<-acked).Sub(began); took < delay {
		t.Errorf("the first acknowledgment came after %v", took)
	}
}

type ackObserver chan time.Time

func (o ackObserver) OnQosComplete(*mqtt.Client, *packets.Publish) { o <- time.Now() }

// In a Poisson process, 1/e of the intervals are longer than the mean.
func TestRandomArrivals(t *testing.T) {
	t.Parallel()
	a, long := newArrivals(1000, true, 0), 0
	for range 10_000 {
		before := a.next()
		if a.advance(); a.next()-before > int64(time.Millisecond) {
			long++
		}
	}
	if took := time.Duration(a.next()); took.Round(time.Second) != 10*time.Second || long < 3500 || long > 3900 {
		t.Errorf("10,000 messages take %v, with %d long intervals", took, long)
	}
}
