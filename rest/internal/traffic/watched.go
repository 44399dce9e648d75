package traffic

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// topicRates computes the message rates of watched filters over the last minute.
type topicRates struct {
	mu       sync.Mutex
	byFilter map[string]*topicRing
}

// topicRing holds samples of one filter, the newest last.
type topicRing struct {
	since   time.Time
	samples []topicSample
}

type topicSample struct {
	at               time.Time
	received, routed int64
}

// minuteSamples is the number of samples that span one minute.
const minuteSamples = 61

// takeSample adds a sample for each watched filter, and drops the filters that are no longer watched.
func (tr *topicRates) takeSample(at time.Time, list []mqtt.TopicTraffic) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	next := make(map[string]*topicRing, len(list))
	for i := range list {
		t := &list[i]
		r := tr.byFilter[t.Filter]
		if r == nil || !r.since.Equal(t.Since) {
			r = &topicRing{since: t.Since, samples: []topicSample{{at: t.Since}}}
		}
		if len(r.samples) == minuteSamples {
			r.samples = append(r.samples[:0], r.samples[1:]...)
		}
		r.samples = append(r.samples, topicSample{at, sum(t.Received), sum(t.Routed)})
		next[t.Filter] = r
	}
	tr.byFilter = next
}

func sum(byQoS [3]int64) int64 { return byQoS[0] + byQoS[1] + byQoS[2] }

// Rates are the messages per second of a watched filter.
type Rates struct {
	Received, Routed             float64 // in the last second
	ReceivedMinute, RoutedMinute float64 // in the last minute
}

// of returns the rates of a filter; known is false if it was not being watched at the last sample.
func (tr *topicRates) of(filter string) (r Rates, known bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	ring := tr.byFilter[filter]
	if ring == nil {
		return r, false
	}
	return ring.rates(), true
}

func (r *topicRing) rates() Rates {
	n := len(r.samples) // at least two, because a zero sample marks the start
	last, before, oldest := &r.samples[n-1], &r.samples[n-2], &r.samples[0]
	second, minute := last.at.Sub(before.at), last.at.Sub(oldest.at)
	return Rates{
		Received: format.PerSecond(second, last.received-before.received), Routed: format.PerSecond(second, last.routed-before.routed),
		ReceivedMinute: format.PerSecond(minute, last.received-oldest.received), RoutedMinute: format.PerSecond(minute, last.routed-oldest.routed),
	}
}
