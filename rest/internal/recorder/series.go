package recorder

import (
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// series records statistics for the last hour by the second, for the last day by the minute, and for the last
// month by the hour. The minutes and hours are datasets.
type series struct {
	server   *mqtt.Server
	onSample func(time.Time)
	diskFree func() int64 // may be nil

	minutes, hours *journal[Point]

	refused  atomic.Int64 // connections since startup
	internal internalCounter

	consumers consumerSeries

	mu      sync.Mutex
	seconds ring
	minute  ring // the samples at the start and end of the last full minute
}

const (
	secondsLimit = 3600 + 1 // one extra, to compute the rates of the first point
	minutesLimit = 24 * 60
	hoursLimit   = 31 * 24
)

// sample is a snapshot of the statistics. Its counters are totals since startup.
type sample struct {
	at                                                             time.Time
	connected, offline, subscriptions, retained                    int64
	inflight, queued, queuedBytes, memory                          int64
	messagesIn, messagesOut, dropped, packetsIn, bytesIn, bytesOut int64
	withheld, diskFree, refused, internal                          int64
	handOver, acknowledgement                                      Latency // since the previous sample
}

func newSeries(s *mqtt.Server, onSample func(time.Time)) *series {
	return &series{
		server: s, onSample: onSample,
		seconds: ring{capacity: secondsLimit}, minute: ring{capacity: 2},
		minutes: newJournal[Point]("minute", minutesLimit), hours: newJournal[Point]("hour", hoursLimit),
	}
}

// run takes a sample every second until done is closed, and calls full after each full minute.
func (ts *series) run(done <-chan struct{}, full func()) {
	for running := true; running; running = retry.Tick(done, time.Second) {
		ts.consumers.sample(ts.server)
		if ts.takeSample(time.Minute - time.Second/2) {
			full()
		}
	}
}

// close records the current partial minute.
func (ts *series) close() { ts.takeSample(time.Second) }

// takeSample takes a sample. If the current minute has lasted at least the given time, it also records that
// minute and returns true.
func (ts *series) takeSample(least time.Duration) bool {
	st := ts.server.Stats()
	s := sample{
		at: st.Time, connected: st.ClientsConnected, offline: st.ClientsDisconnected, subscriptions: st.Subscriptions,
		retained: st.Retained, inflight: st.Inflight, queued: st.Queued, queuedBytes: st.QueuedBytes, memory: st.MemoryAlloc,
		messagesIn: st.MessagesReceived, messagesOut: st.MessagesSent, dropped: st.MessagesDropped,
		packetsIn: st.PacketsReceived, bytesIn: st.BytesReceived, bytesOut: st.BytesSent, withheld: st.Withheld(),
		refused: ts.refused.Load(), internal: ts.internal.count(ts.server, int(st.ClientsConnected+st.ClientsDisconnected)),
	}
	if ts.diskFree != nil {
		s.diskFree = ts.diskFree()
	}
	ts.onSample(st.Time)
	timings := ts.server.Timings()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.seconds.put(s, timings)
	last := ts.minute.last()
	if last != nil && s.at.Sub(last.at) < least {
		return false
	}
	ts.minute.put(s, timings)
	if last == nil {
		return false
	}
	ts.minutes.add(ts.minute.at(1).point(ts.minute.at(0)))
	hour := s.at.Truncate(time.Hour)
	within := func(p *Point) bool { return p.At.Truncate(time.Hour).Equal(hour) }
	ts.hours.put(summary(ts.minutes.list(within)), within)
	return true
}

// internalCounter counts the connections of bridges and rules. Only takeSample uses it.
type internalCounter struct {
	connected int64
	skip      int // samples until the next scan
}

// sessionsPerSample limits the average cost of counting: a larger broker is scanned less often.
const sessionsPerSample = 1000

// count does not ask the server for its sessions, which would load the store while the server is being set up.
func (c *internalCounter) count(s *mqtt.Server, sessions int) int64 {
	if c.skip--; c.skip < 0 {
		c.connected, c.skip = 0, sessions/sessionsPerSample
		for cl := range s.Clients() {
			if strings.HasPrefix(cl.ID(), "linnet:") {
				c.connected++
			}
		}
	}
	return c.connected
}

// ring holds the latest samples. It grows on demand up to its capacity.
type ring struct {
	capacity int
	samples  []sample
	next     int
	timings  mqtt.Timings // at the last sample
}

func (r *ring) put(s sample, t *mqtt.Timings) {
	s.handOver = latencySince(&t.HandOver, &r.timings.HandOver)
	s.acknowledgement = latencySince(&t.Acknowledgement, &r.timings.Acknowledgement)
	r.timings = *t
	if len(r.samples) < r.capacity {
		r.samples = append(r.samples, s)
		return
	}
	r.samples[r.next] = s
	r.next = (r.next + 1) % r.capacity
}

// at returns the i-th sample, the oldest first.
func (r *ring) at(i int) *sample { return &r.samples[(r.next+i)%len(r.samples)] }

func (r *ring) last() *sample {
	if len(r.samples) == 0 {
		return nil
	}
	return r.at(len(r.samples) - 1)
}

// points returns a point for each sample after since.
func (r *ring) points(since time.Time) []Point {
	list := []Point{}
	for i := 1; i < len(r.samples); i++ {
		if s := r.at(i); s.at.After(since) {
			list = append(list, s.point(r.at(i-1)))
		}
	}
	return list
}

// Point holds the statistics at one moment, and the rates since the previous point.
type Point struct {
	At               time.Time `json:"at"`
	Seconds          float64   `json:"seconds" doc:"The period that the point covers, ending at the time in at. There are no points for periods when the broker was not running."`
	ClientsConnected int64     `json:"clients_connected"`
	ClientsInternal  int64     `json:"clients_internal,omitzero" doc:"The part of clients_connected that belongs to bridges and rules."`
	Refused          int64     `json:"connections_refused,omitzero" doc:"The number of connections refused in this period."`
	SessionsOffline  int64     `json:"sessions_offline"`
	Subscriptions    int64     `json:"subscriptions"`
	Retained         int64     `json:"retained"`
	Inflight         int64     `json:"inflight"`
	Queued           int64     `json:"queued"`
	QueuedBytes      int64     `json:"queued_bytes"`
	MemoryBytes      int64     `json:"memory_bytes"`
	MessagesReceived float64   `json:"messages_received_rate" doc:"Messages received per second. All rates are per second."`
	MessagesSent     float64   `json:"messages_sent_rate"`
	MessagesDropped  float64   `json:"messages_dropped_rate"`
	Dropped          int64     `json:"messages_dropped" doc:"The number of messages dropped in this period."`
	Withheld         int64     `json:"messages_withheld" doc:"The part of messages_dropped that the ACL withheld from subscribers. The rest was lost."`
	DiskFreeBytes    int64     `json:"disk_free_bytes,omitzero" doc:"Free space on the disk that holds the data directory. Omitted if unknown or zero."`
	PacketsReceived  float64   `json:"packets_received_rate"`
	BytesReceived    float64   `json:"bytes_received_rate"`
	BytesSent        float64   `json:"bytes_sent_rate"`

	HandOver        Latency `json:"hand_over" doc:"The time from the arrival of a PUBLISH until it is written to a connected subscriber's socket. For QoS 1 and 2, this includes time spent in a queue."`
	Acknowledgement Latency `json:"acknowledgement" doc:"The time from the arrival of a PUBLISH until a subscriber acknowledges it."`
}

// Latency summarizes the message latencies between two points.
type Latency struct {
	Samples uint64  `json:"samples" doc:"The number of samples. One in 64 of each connection's PUBLISH packets and of each session's deliveries is measured."`
	P50     float64 `json:"p50_seconds" doc:"The median, estimated from power-of-two buckets; 0 without samples."`
	P99     float64 `json:"p99_seconds"`
}

func latencySince(now, before *mqtt.Histogram) Latency {
	h := now.Since(before)
	return Latency{Samples: h.Count(), P50: h.Quantile(0.5).Seconds(), P99: h.Quantile(0.99).Seconds()}
}

func (s *sample) point(before *sample) Point {
	rate := func(now, then int64) float64 { return format.PerSecond(s.at.Sub(before.at), now-then) }
	return Point{
		At: s.at, ClientsConnected: s.connected, SessionsOffline: s.offline, Subscriptions: s.subscriptions,
		Retained: s.retained, Inflight: s.inflight, Queued: s.queued, QueuedBytes: s.queuedBytes, MemoryBytes: s.memory,
		MessagesReceived: rate(s.messagesIn, before.messagesIn), MessagesSent: rate(s.messagesOut, before.messagesOut),
		MessagesDropped: rate(s.dropped, before.dropped), PacketsReceived: rate(s.packetsIn, before.packetsIn),
		BytesReceived: rate(s.bytesIn, before.bytesIn), BytesSent: rate(s.bytesOut, before.bytesOut),
		Seconds: s.at.Sub(before.at).Round(time.Millisecond).Seconds(), Dropped: s.dropped - before.dropped,
		HandOver: s.handOver, Acknowledgement: s.acknowledgement, Withheld: s.withheld - before.withheld, DiskFreeBytes: s.diskFree,
		ClientsInternal: s.internal, Refused: s.refused - before.refused,
	}
}

// summary combines one or more points into one, with their time-weighted means and the worst p99.
func summary(points []Point) Point {
	sum := Point{At: points[len(points)-1].At}
	for i := range points {
		p := &points[i]
		sum.Seconds += p.Seconds
		sum.Dropped += p.Dropped
		sum.Refused += p.Refused
		sum.Withheld += p.Withheld
		sum.DiskFreeBytes = p.DiskFreeBytes
		sum.HandOver.add(p.HandOver)
		sum.Acknowledgement.add(p.Acknowledgement)
	}
	levels, rates := sum.averagedFields()
	means := make([]float64, len(levels))
	for i := range points {
		share := points[i].Seconds / max(sum.Seconds, 1e-3)
		l, r := points[i].averagedFields()
		for j := range l {
			means[j] += share * float64(*l[j])
		}
		for j := range r {
			*rates[j] += share * *r[j]
		}
	}
	for j := range levels {
		*levels[j] = int64(math.Round(means[j]))
	}
	for _, rate := range rates {
		*rate = format.OneDecimal(*rate)
	}
	sum.Seconds = format.OneDecimal(sum.Seconds)
	return sum
}

// averagedFields returns pointers to the fields that summary averages.
func (p *Point) averagedFields() (levels []*int64, rates []*float64) {
	return []*int64{&p.ClientsConnected, &p.ClientsInternal, &p.SessionsOffline, &p.Subscriptions, &p.Retained, &p.Inflight, &p.Queued, &p.QueuedBytes, &p.MemoryBytes},
		[]*float64{&p.MessagesReceived, &p.MessagesSent, &p.MessagesDropped, &p.PacketsReceived, &p.BytesReceived, &p.BytesSent}
}

func (l *Latency) add(more Latency) {
	if more.Samples > 0 {
		l.Samples += more.Samples
		l.P50 += (more.P50 - l.P50) * float64(more.Samples) / float64(l.Samples)
		l.P99 = max(l.P99, more.P99)
	}
}

// since returns the points after a time, at the given resolution.
func (ts *series) since(every time.Duration, at time.Time) []Point {
	after := func(p *Point) bool { return p.At.After(at) }
	switch {
	case every >= time.Hour:
		return ts.hours.list(after)
	case every >= time.Minute:
		return ts.minutes.list(after)
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.seconds.points(at)
}
