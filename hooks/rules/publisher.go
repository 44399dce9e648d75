package rules

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// PublisherOptions specifies what a Publisher publishes.
type PublisherOptions struct {
	// Rule is the name of the rule. A rule ignores messages it has published itself; see Passed.
	Rule string
	// Topic is the bridge.Template of the topic. It may begin with $delayed/SECONDS/.
	// Apart from that, topics that begin with $ are never published to.
	Topic string
	// Within lists filters, one of which must match the topic, without $delayed/SECONDS/. They may be left out if
	// the first level of Topic is the same for all messages.
	Within []string
	// Payload is the bridge.Template of the payload. With "", the payload is unchanged.
	Payload string
	QoS     byte
	Retain  bool
	Origin  Origin
}

// Publisher is a bridge.Target that republishes to the local broker. A message that the broker rejects
// temporarily is retried, and later messages wait. One that a tenant's limit rejects is dead-lettered.
type Publisher struct {
	options        PublisherOptions
	topic, payload *bridge.Template
	mark           string
	prefixes       topics.Prefixes // DelayedPrefix if the template begins with it: a message cannot add a prefix
	link           bridge.Link

	mu          sync.Mutex
	changed     sync.Cond
	outstanding int            // the number of publishes without a result yet
	refused     []*publication // temporarily rejected; the first is being retried
	resend      resend
	closed      bool // nothing more is published
	finished    bool // done is not called any more
}

// NewPublisher returns a Publisher. An error is a *Mistake.
func NewPublisher(o PublisherOptions) (*Publisher, error) {
	p := &Publisher{options: o, mark: markOf(o.Rule)}
	p.changed.L = &p.mu
	var err error
	if p.topic, err = bridge.ParseTemplate(o.Topic, bridge.Topic); err != nil {
		return nil, &Mistake{"publish", err}
	}
	if o.Payload != "" {
		if p.payload, err = bridge.ParsePayload(o.Payload); err != nil {
			return nil, &Mistake{"payload", err}
		}
	}
	if err := p.parseTopic(); err != nil {
		return nil, &Mistake{"publish", err}
	}
	return p, nil
}

// parseTopic parses the prefix of the topic template, and validates everything that does not depend on a
// message.
func (p *Publisher) parseTopic() error {
	parsed := topics.DelayedPrefix.ParseName(p.options.Topic)
	p.prefixes = parsed.Kind
	if text, constant := p.topic.Constant(); constant {
		return p.allows(text)
	}
	switch first, _ := topics.Level(parsed.Topic, 0); {
	case parsed.Kind != 0 && (parsed.Topic == "" || !strings.Contains(parsed.Argument, "${") && !isSeconds(parsed.Argument)):
		return fmt.Errorf("%s: %w", p.options.Topic, errDelay)
	case strings.HasPrefix(first, "$") && !strings.HasPrefix(first, "${"):
		return fmt.Errorf("%s: %w", p.options.Topic, errSystemTopic)
	case strings.Contains(first, "${") && len(p.options.Within) == 0:
		return fmt.Errorf("the first topic level, %s, depends on the message; list the allowed topics under within, for example [alarms/#]", first)
	}
	return nil
}

var (
	errSystemTopic = errors.New("topics that start with $ are reserved for the broker")
	errDelay       = errors.New("expected a whole number of seconds and a topic, for example $delayed/60/lights/off")
)

// isSeconds reports whether text has the form of a delay. The broker checks its range.
func isSeconds(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// allows returns why publishing to a topic is not allowed, or nil if it is.
func (p *Publisher) allows(topic string) error {
	if err := topics.ValidName(topic); err != nil {
		return err
	}
	parsed := p.prefixes.ParseName(topic)
	switch {
	case parsed.Kind != 0 && (parsed.Topic == "" || !isSeconds(parsed.Argument)):
		return fmt.Errorf("%s: %w", topic, errDelay)
	case strings.HasPrefix(parsed.Topic, "$"):
		return fmt.Errorf("%s: %w", topic, errSystemTopic)
	case len(p.options.Within) > 0 && !slices.ContainsFunc(p.options.Within, func(filter string) bool { return topics.Match(filter, parsed.Topic) }):
		return fmt.Errorf("%s is not within %s", parsed.Topic, strings.Join(p.options.Within, ", "))
	}
	return nil
}

// Packet returns the packet that would be published for a message.
func (p *Publisher) Packet(m *bridge.Message) (*packets.Publish, error) {
	pk := new(packets.Publish)
	if err := p.fill(pk, m, nil); err != nil {
		return nil, err
	}
	return pk, nil
}

// fill builds that packet in pk. It may use scratch as a buffer.
func (p *Publisher) fill(pk *packets.Publish, m *bridge.Message, scratch []byte) error {
	source := m.Topic // an envelope can replace it
	hasTime := !routemark.PublishedAt(m.Properties.User, m.ClientID, m.Topic, m.Payload).IsZero()
	m, envelope, err := p.options.Origin.unwrap(m)
	if err != nil {
		return err
	}
	read, err := p.options.Origin.forTemplates(m, p.topic, p.payload)
	if err != nil {
		return err
	}
	if p.payload == nil && m.PayloadOmitted() {
		return bridge.ErrOmitted
	}
	*pk = packets.Publish{Topic: string(p.topic.Append(scratch, read)), Payload: m.Payload, QoS: p.options.QoS, Retain: p.options.Retain, Properties: m.Properties}
	envelope.applyTo(pk)
	if p.payload != nil {
		pk.Payload = p.payload.Append(nil, read)
	}
	p.options.Origin.relabel(&pk.Properties, pk.Payload, p.payload != nil)
	sources, topic := p.options.Origin.Sources, p.prefixes.ParseName(pk.Topic).Topic
	marks := sources.withTenant(sources.withPublisher(p.mark, m), source, topic)
	pk.Properties.User = bridge.Marked(routemark.Bounded(trustedRoute(m), m.ClientID), marks)
	routemark.RemoveStamps(pk.Properties.User, hasTime)
	pk.Properties.User = sources.hideReceiver(pk.Properties.User, topic)
	return p.allows(pk.Topic)
}

// Open implements bridge.Target.
func (p *Publisher) Open(link bridge.Link) error {
	p.link = link
	link.Up()
	return nil
}

// Send implements bridge.Target.
func (p *Publisher) Send(m *bridge.Message, done func(error)) {
	if m.Event != bridge.Published {
		done(errEvent)
		return
	}
	pk, err := p.Packet(m)
	if err != nil {
		done(bridge.Malformed(err))
		return
	}
	x := &publication{packet: pk, topic: p.prefixes.ParseName(pk.Topic).Topic, receivedAt: receivedAt(m), since: time.Now(), done: done}
	p.mu.Lock()
	pk.Retain = pk.Retain && !p.resend.isOutdated(m, x.topic, p.options.Origin.Sources)
	for len(p.refused) > 0 && !p.closed {
		p.changed.Wait()
	}
	p.mu.Unlock()
	p.publish(x)
}

var errEvent = errors.New("a client event cannot be published as a message")

// Passed reports whether a rule has published a message with these User Properties, or one it was derived
// from. Rules ignore such a message, which breaks cycles between rules.
func Passed(user []packets.UserProperty, rule string) bool {
	return bridge.Passed(user, markOf(rule))
}

// processID is a random part of the route marks, so that no client can guess them, and a rule with the same
// name in another broker has a different mark. It changes with each start, so a message that is in flight
// during a restart passes once more.
var processID = rand.Text()[:10]

func markOf(rule string) string { return routemark.RulePrefix + rule + ":" + processID }

var _ bridge.Target = (*Publisher)(nil)
