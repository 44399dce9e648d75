package expiry

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/clock"
)

// owner has queues of deadlines by sequence number, and expires them as a server does.
type owner struct {
	t        *testing.T
	clock    clock.Clock
	schedule *Schedule[int]
	started  chan struct{}
	queues   [3]map[uint64]clock.Instant
	next     uint64
	read     int // sequence numbers in the ranges that were taken
}

func newOwner(t *testing.T) *owner {
	o := &owner{t: t, clock: clock.New(nil), started: make(chan struct{}, 1), next: 1}
	timers := clock.NewTimers(o.clock)
	go timers.Run(t.Context().Done())
	o.schedule = New[int](timers, func() { o.started <- struct{}{} })
	for i := range o.queues {
		o.queues[i] = map[uint64]clock.Instant{}
	}
	return o
}

func (o *owner) add(key int, lifetime time.Duration) {
	at := o.clock.After(lifetime)
	o.queues[key][o.next] = at
	o.schedule.Add(key, o.next, at, len(o.queues[key]))
	o.next++
}

func (o *owner) advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
	select {
	case <-o.started:
	default:
		return
	}
	now := o.clock.Now()
	for key, r, ok := o.schedule.Take(now); ok; key, r, ok = o.schedule.Take(now) {
		for seq := r.From; seq < min(r.To, o.next); seq++ {
			at, found := o.queues[key][seq]
			o.read++
			if at <= now {
				delete(o.queues[key], seq)
			} else if found {
				o.schedule.Put(key, Range{seq, seq + 1}, at)
			}
		}
	}
}

func (o *owner) entries(key int) int {
	o.schedule.mu.Lock()
	defer o.schedule.mu.Unlock()
	if q := o.schedule.queues[key]; q != nil {
		return len(q.entries) + 1
	}
	return 0
}

func TestHistories(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			o, random := newOwner(t), rand.New(rand.NewPCG(seed, 1))
			for range 2000 {
				switch key, n := random.IntN(len(o.queues)), random.IntN(1000); {
				case n < 700:
					o.add(key, []time.Duration{time.Second, time.Duration(random.Int64N(int64(time.Minute))), time.Hour}[n%3])
					if have := o.entries(key); have > 2*len(o.queues[key])+spareEntries+2 {
						t.Fatalf("seed %d: %d entries for %d messages", seed, have, len(o.queues[key]))
					}
				case n < 705: // the device acknowledges everything
					clear(o.queues[key])
				case n < 707:
					clear(o.queues[key])
					o.schedule.Forget(key)
				case n < 710:
					o.schedule.AddAll(key)
				default:
					o.advance(time.Duration(n) * time.Millisecond / 2)
					for seq, at := range o.queues[key] {
						if late := time.Duration(o.clock.Now() - at); late > time.Second {
							t.Fatalf("seed %d: message %d is %v late", seed, seq, late)
						}
					}
				}
			}
		})
	}
}

func TestEachMessageIsReadOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const each = 10_000
		o := newOwner(t)
		for range each {
			o.add(0, time.Minute)
		}
		for i := range each {
			o.add(1, time.Duration(10+i%50)*time.Second)
		}
		o.advance(9 * time.Second)
		if o.read != 0 || o.entries(0) != 1 {
			t.Errorf("%d messages were read early, and a burst has %d entries", o.read, o.entries(0))
		}
		for range 60 {
			o.advance(time.Second)
		}
		if left := len(o.queues[0]) + len(o.queues[1]) + len(o.schedule.queues); o.read != 2*each || left != 0 {
			t.Errorf("%d messages were read, and %d messages or queues are left", o.read, left)
		}
	})
}
