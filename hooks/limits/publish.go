package limits

import (
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

func (h *Hook) newRateHook(policy TooFast) any {
	if policy == Throttle {
		return &throttle{h}
	}
	return &rateLimit{h, policy}
}

// throttle enforces the message and byte rates by pausing reads.
type throttle struct{ h *Hook }

// ID returns the hook's ID.
func (*throttle) ID() string { return "limits-throttle" }

// Paces implements mqtt.Pacer.
func (t *throttle) Paces(cl *mqtt.Client) bool { return t.h.connection(cl).account.Load() != nil }

// Admit implements mqtt.Pacer.
func (t *throttle) Admit(cl *mqtt.Client, input []byte) (size int, wait time.Duration) {
	c := t.h.connection(cl).account.Load()
	if c == nil {
		return len(input), 0
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		first, header, body, err := packets.ScanHeader(input[size:])
		if err != nil || header == 0 || size+header+body > len(input) {
			return len(input), 0
		}
		messages, bytes := 0.0, float64(header+body)
		if packets.Type(first>>4) == packets.TypePublish {
			messages = 1
		}
		if wait = max(c.messages.Wait(c.rates.messages, messages, now), c.bytes.Wait(c.rates.bytes, bytes, now)); wait > 0 {
			return size, wait
		}
		c.messages.Add(c.rates.messages, messages, now)
		c.bytes.Add(c.rates.bytes, bytes, now)
		size += header + body
	}
}

// rateLimit enforces the rates by refusing messages, or by ending the connection.
type rateLimit struct {
	h      *Hook
	policy TooFast
}

// ID returns the hook's ID.
func (*rateLimit) ID() string { return "limits-rate" }

// OnPublish refuses a message that exceeds the rate.
func (l *rateLimit) OnPublish(cl *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if cl.Inline() || l.allows(cl, pk) {
		return pk, nil
	}
	if l.policy == Disconnect {
		_ = l.h.server.DisconnectClient(cl, packets.ErrMessageRateTooHigh) // a Will may come without a connection
		return pk, mqtt.ErrRejectPacket
	}
	return pk, &packets.Error{Code: packets.ErrQuotaExceeded, Detail: "message rate limit exceeded"}
}

// OnDelay charges a delayed message when it is sent.
func (l *rateLimit) OnDelay(cl *mqtt.Client, pk *packets.Publish) error {
	_, err := l.OnPublish(cl, pk)
	return err
}

// allows charges a message to both rates, or to neither, and reports whether it is within them.
func (l *rateLimit) allows(cl *mqtt.Client, pk *packets.Publish) bool {
	c := l.h.connection(cl).account.Load()
	if c == nil {
		return true
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.messages
	if !c.messages.Take(c.rates.messages, 1, now) {
		return false
	}
	if !c.bytes.Take(c.rates.bytes, float64(len(pk.Topic)+len(pk.Payload)), now) {
		c.messages = before
		return false
	}
	return true
}

// topicLimit refuses topics and filters that are too long or too deep, and filters
// that nobody may subscribe to.
type topicLimit struct{ options *Options }

func (o *Options) limitsTopics() bool {
	return o.TopicLevels > 0 || o.TopicBytes > 0 || len(o.RefusedFilters) > 0
}

// ID returns the hook's ID.
func (*topicLimit) ID() string { return "limits-topics" }

var _ mqtt.FiltersOnly = (*topicLimit)(nil)

// ChecksOnlyFilters implements mqtt.FiltersOnly.
func (*topicLimit) ChecksOnlyFilters() {}

// OnACLCheck refuses, or leaves the decision to others.
func (l *topicLimit) OnACLCheck(_ *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	o := l.options
	var detail string
	switch {
	case !write && slices.Contains(o.RefusedFilters, topic):
		return mqtt.Deny, &packets.Error{Code: packets.ErrUnspecified, Detail: "subscriptions to this filter are not allowed"}
	case o.TopicBytes > 0 && len(topic) > o.TopicBytes:
		detail = fmt.Sprintf("%d bytes exceed the maximum of %d", len(topic), o.TopicBytes)
	case o.TopicLevels > 0 && topics.Levels(topic) > o.TopicLevels:
		detail = fmt.Sprintf("%d levels exceed the maximum of %d", topics.Levels(topic), o.TopicLevels)
	default:
		return mqtt.Pass, nil
	}
	code := packets.ErrTopicFilterInvalid
	if write {
		code = packets.ErrTopicNameInvalid
	}
	return mqtt.Deny, &packets.Error{Code: code, Detail: detail}
}

var (
	_ mqtt.Pacer      = (*throttle)(nil)
	_ mqtt.OnPublish  = (*rateLimit)(nil)
	_ mqtt.OnDelay    = (*rateLimit)(nil)
	_ mqtt.ACLChecker = (*topicLimit)(nil)
)
