package mqtt

import (
	"math/bits"
	"sync/atomic"
	"time"
)

// Histogram counts durations in buckets, each twice as wide as the one before.
type Histogram struct {
	Counts [histogramBuckets]uint64
	// Sum is the sum of all durations counted.
	Sum time.Duration
}

const (
	histogramBuckets = 28
	firstBucket      = 10 // 2^10 ns are about a microsecond
)

// Upper returns the exclusive upper bound of bucket i, about 1 us for the first. The last bucket also holds
// all longer durations.
func (Histogram) Upper(i int) time.Duration { return 1 << (firstBucket + i) }

// Count returns how many durations were counted.
func (h Histogram) Count() (n uint64) {
	for _, c := range h.Counts {
		n += c
	}
	return n
}

// Since returns the difference from an earlier reading of the same histogram.
func (h Histogram) Since(before *Histogram) Histogram {
	for i := range h.Counts {
		h.Counts[i] -= before.Counts[i]
	}
	h.Sum -= before.Sum
	return h
}

// Quantile estimates a quantile of the durations, such as 0.99, assuming that
// they are spread evenly within a bucket. It returns 0 for an empty histogram.
func (h Histogram) Quantile(part float64) time.Duration {
	rank := part * float64(h.Count())
	for i, n := range h.Counts {
		if n == 0 || rank > float64(n) {
			rank -= float64(n)
			continue
		}
		lower := time.Duration(0)
		if i > 0 {
			lower = h.Upper(i - 1)
		}
		if i == len(h.Counts)-1 {
			return lower // the last bucket is unbounded
		}
		return lower + time.Duration(rank/float64(n)*float64(h.Upper(i)-lower))
	}
	return 0
}

// Timings are latency histograms. They sample one in 64 of each connection's PUBLISH packets, one in 64 of
// each session's deliveries, and all hook calls that are not per message.
type Timings struct {
	// HandOver is the time from the arrival of a PUBLISH until the operating system
	// has accepted it for a connected receiver; for QoS 1 and 2 that includes
	// messages that waited in a queue.
	HandOver Histogram
	// Acknowledgement is the time from the arrival of a PUBLISH until a receiver
	// has acknowledged it, by PUBCOMP for QoS 2.
	Acknowledgement Histogram
	// Hooks is the total time taken by an event's hooks, by event name.
	Hooks map[string]Histogram
}

// Timings returns the latencies measured since the server was created.
func (s *Server) Timings() *Timings {
	live := &s.timings
	t := &Timings{HandOver: live.handOver.read(), Acknowledgement: live.acknowledgement.read(), Hooks: make(map[string]Histogram)}
	for i := range live.hooks {
		t.Hooks[hookCall(i).String()] = live.hooks[i].read()
	}
	return t
}

// sampleInterval is the sampling interval: one in this many is measured. It is a
// power of two.
const sampleInterval = 64

// timings holds the live histograms.
type timings struct {
	handOver, acknowledgement histogram
	hooks                     [hookCalls]histogram
}

// hookCall is an event whose hooks are timed.
type hookCall int

const (
	hookAuthenticate hookCall = iota
	hookACL
	hookPublish
	hookPublished
	hookSubscribe
	hookCalls = iota
)

func (h hookCall) String() string {
	return [...]string{"OnConnectAuthenticate", "OnACLCheck", "OnPublish", "OnPublished", "OnSubscribe"}[h]
}

// histogram is a Histogram that is safe for concurrent use.
type histogram struct {
	counts [histogramBuckets]atomic.Uint64
	sum    atomic.Int64
}

func (h *histogram) observe(took instant) {
	took = max(took, 0)
	i := bits.Len64(uint64(took)) - firstBucket
	h.counts[min(max(i, 0), histogramBuckets-1)].Add(1)
	h.sum.Add(int64(took))
}

func (h *histogram) read() (out Histogram) {
	for i := range h.counts {
		out.Counts[i] = h.counts[i].Load()
	}
	out.Sum = time.Duration(h.sum.Load())
	return out
}

// sampleNext reports whether the next PUBLISH is measured.
func (r *router) sampleNext() bool {
	r.count++
	return r.count%sampleInterval == 1
}

// sample returns the arrival time of a sampled publication, or 0.
func (pub *publication) sample() instant {
	if pub.sampled {
		return pub.router.now
	}
	return 0
}

// startHookTimer returns the start time for timing the hooks of a PUBLISH, or 0 if nobody needs their time.
func (r *router) startHookTimer(sampled bool) instant {
	if !sampled && r.timedTurn == nil {
		return 0
	}
	return r.server.clock.Now()
}

// stopHookTimer takes the result of startHookTimer.
func (r *router) stopHookTimer(call hookCall, start instant, sampled bool) {
	if sampled {
		r.server.observeHooks(call, start)
	}
	r.reportHookTime(start)
}

// observeHooks records the time that hooks took since the given instant, unless that is 0.
func (s *Server) observeHooks(call hookCall, since instant) {
	if since != 0 {
		s.timings.hooks[call].observe(s.clock.Now() - since)
	}
}

// sample returns the arrival time of a sampled delivery, or 0.
func (d *delivery) sample() instant {
	if isSampled(d.packetID) {
		return d.receivedAt
	}
	return 0
}

func isSampled(packetID uint16) bool { return packetID%sampleInterval == 1 }

// recordSampleLocked records that the buffer holds a sampled message. o.mu is held.
func (o *outbound) recordSampleLocked(since instant) {
	if since != 0 && o.sampledAt == 0 {
		o.sampledAt = since
	}
}

// observeWriteLocked records the latency of the write that just finished, if it held a sampled message. o.mu
// is held, and the caller is the writer.
func (c *Client) observeWriteLocked() {
	if o := &c.out; o.writingSampledAt != 0 {
		c.server.timings.handOver.observe(c.server.clock.Now() - o.writingSampledAt)
		o.writingSampledAt = 0
	}
}

// ackLatency tracks how long a session's client takes to acknowledge messages.
type ackLatency struct {
	average instant // exponential moving average
	lastAck instant
}

// observe records an acknowledgement for a message that arrived at receivedAt, which is 0 if that is unknown.
func (l *ackLatency) observe(receivedAt, now instant) (took instant, known bool) {
	l.lastAck = now
	if receivedAt == 0 {
		return 0, false
	}
	took = max(0, now-receivedAt)
	if l.average == 0 {
		l.average = took
	}
	l.average += (took - l.average) / 8
	return took, true
}

// observeAck adds a delivery's duration to the session's moving average.
// s.mu is held.
func (s *session) observeAck(receivedAt instant, id uint16) {
	if s.client == nil {
		return
	}
	if took, known := s.latency.observe(receivedAt, instant(s.client.lastReceived.Load())); known && isSampled(id) {
		s.server.timings.acknowledgement.observe(took)
	}
}

// slowness returns a connected client's acknowledgement latency: the moving average, or the age of the oldest
// pending message if that is greater. s.mu is held.
func (s *session) slowness(now instant) time.Duration {
	if s.client == nil {
		return 0
	}
	return max(time.Duration(s.latency.average), s.oldestPending(now))
}

// lag returns SessionInfo.Lag. s.mu is held.
func (s *session) lag(now instant) time.Duration {
	if s.client == nil || s.collector != nil {
		return 0
	}
	age := s.oldestPending(now)
	if age == 0 {
		return 0
	}
	return min(age, time.Since(s.client.connectedAt))
}

// oldestPending returns the age of the oldest message that is queued or in flight. s.mu is held.
func (s *session) oldestPending(now instant) time.Duration {
	oldest := now
	s.window.all(func(d *delivery) {
		if d.receivedAt > 0 {
			oldest = min(oldest, d.receivedAt)
		}
	})
	for _, next := range []*delivery{s.queue.peek(), s.backlog.peek()} {
		if next != nil && next.arrivalTime() > 0 {
			oldest = min(oldest, next.arrivalTime())
		}
	}
	return time.Duration(now - oldest)
}

// silence returns how long a connected client has acknowledged nothing while messages are in flight. s.mu is
// held.
func (s *session) silence(now instant) time.Duration {
	if s.client == nil || s.collector != nil || s.window.used == 0 { // a bridge may be waiting for its target, and reports that itself
		return 0
	}
	since := now
	s.window.all(func(d *delivery) { since = min(since, d.receivedAt) })
	connected := now - instant(time.Since(s.client.connectedAt))
	return time.Duration(max(0, now-max(since, s.latency.lastAck, connected)))
}
