package traffic

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

// BusiestTopics lists the topics with the most messages.
type BusiestTopics struct {
	Seconds   float64              `json:"seconds" doc:"The period that the rates cover: up to the last five seconds, weighted toward the most recent. Counting starts with the first request, which returns 0 and no topics, and stops 30 s after the last request."`
	SampledOf int                  `json:"sampled_of" doc:"The current sampling ratio: one in this many messages is counted, chosen at random. Up to 10,000 messages per second, every message is counted."`
	Topics    []apitypes.BusyTopic `json:"topics" nullable:"false"`
}

// topicSortKeys maps the values of the sort parameter to sort keys.
var topicSortKeys = map[string]func(*sketchEntry) float64{
	"received": (*sketchEntry).messages,
	"routed":   func(h *sketchEntry) float64 { return h.routed },
	"bytes":    func(h *sketchEntry) float64 { return h.bytes },
}

// topicSampler counts messages per topic. It installs its hook only while it is being polled, so it costs
// nothing otherwise.
type topicSampler struct {
	server  *mqtt.Server
	mu      sync.Mutex
	polled  time.Time
	counter *topicCounter // nil while idle
}

// IdleTimeout is how long sampling continues after the last request.
const IdleTimeout = 30 * time.Second

// poll returns the active counter, and starts one if there is none.
func (s *topicSampler) poll(now time.Time) (*topicCounter, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.polled = now; s.counter != nil {
		return s.counter, nil
	}
	c := &topicCounter{at: now}
	if err := s.server.AddHook(c, nil); err != nil {
		return nil, err
	}
	s.counter = c
	return c, nil
}

// tick decays the counts, or stops an idle sampler. It is called every second.
func (s *topicSampler) tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.counter == nil:
	case now.Sub(s.polled) < IdleTimeout:
		s.counter.tick(now)
	default:
		_ = s.server.RemoveHook(s.counter) // a closed server has already removed it
		s.counter = nil
	}
}

const (
	// countedPerSecond is the approximate message rate above which only a sample is counted.
	countedPerSecond = 10_000
	// MaximumTopicLength is the length of the longest topic that is counted.
	MaximumTopicLength = 1024
	// decayPerSecond is the factor by which counts shrink every second.
	decayPerSecond = 0.8
)

// topicCounter is the hook that counts messages per topic.
type topicCounter struct {
	mask atomic.Uint32 // one in mask+1 messages is counted, with that weight

	mu       sync.Mutex
	sketch   sketch
	last     *lastValues // nil until the last values are requested
	at       time.Time   // time of the last tick
	seconds  float64     // time observed up to the last tick, decayed like the counts
	counted  int         // messages sampled since the last tick
	messages float64     // estimate of all messages since the last tick
}

// ID names the hook.
func (*topicCounter) ID() string { return "busiest-topics" }

// OnRouted counts a message. Sampling is random, because every nth message could always hit the same topic.
func (c *topicCounter) OnRouted(_ *mqtt.Client, pk *packets.Publish, receivers int) {
	mask := c.mask.Load()
	if rand.Uint32()&mask != 0 || len(pk.Topic) > MaximumTopicLength {
		return
	}
	n := float64(mask) + 1
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sketch.add(pk.Topic, n, n*float64(receivers), n*float64(len(pk.Payload)))
	if c.last != nil {
		c.last.record(pk, n)
	}
	c.messages += n
	if c.counted++; c.counted%countedPerSecond == 0 { // the rate is higher than expected
		c.mask.Store(2*mask + 1)
	}
}

func (c *topicCounter) tick(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	took := now.Sub(c.at).Seconds()
	rate := uint32(min(c.messages/max(took, 1e-3), math.MaxInt32))
	c.mask.Store(1<<bits.Len32(rate/countedPerSecond) - 1)
	c.sketch.decay(decayPerSecond)
	if c.last != nil {
		c.last.decay(decayPerSecond)
		c.last.seconds = (c.last.seconds + took) * decayPerSecond
	}
	c.seconds = (c.seconds + took) * decayPerSecond
	c.at, c.counted, c.messages = now, 0, 0
}

func (c *topicCounter) busiest(now time.Time, limit int, by func(*sketchEntry) float64) BusiestTopics {
	c.mu.Lock()
	defer c.mu.Unlock()
	seconds := c.seconds + max(0, now.Sub(c.at).Seconds())
	out := BusiestTopics{Seconds: format.OneDecimal(seconds), SampledOf: int(c.mask.Load()) + 1, Topics: []apitypes.BusyTopic{}}
	for _, h := range c.sketch.top(limit, by) {
		rate := func(n float64) float64 { return format.OneDecimal(n / max(seconds, 1e-3)) }
		out.Topics = append(out.Topics, apitypes.BusyTopic{Topic: h.topic, ReceivedRate: rate(h.messages()), RoutedRate: rate(h.routed), ReceivedBytes: rate(h.bytes)})
	}
	return out
}

var _ mqtt.OnRouted = (*topicCounter)(nil)
