package rules

import (
	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/topics"
)

// Rewriter wraps a bridge.Target and rewrites each message's topic or payload.
type Rewriter struct {
	bridge.Target
	// Origin may be set before the first message.
	Origin Origin

	topic, payload *bridge.Template // nil: unchanged
}

// NewRewriter parses the templates of a topic and a payload; an empty one changes nothing. An error is a
// *Mistake.
func NewRewriter(to bridge.Target, topic, payload string) (*Rewriter, error) {
	w := &Rewriter{Target: to}
	var err error
	if topic != "" {
		if w.topic, err = bridge.ParseTemplate(topic, bridge.Topic); err != nil {
			return nil, &Mistake{"topic", err}
		}
	}
	if payload != "" {
		if w.payload, err = bridge.ParsePayload(payload); err != nil {
			return nil, &Mistake{"payload", err}
		}
	}
	return w, nil
}

// Rewrite returns the message as the target gets it.
func (w *Rewriter) Rewrite(m *bridge.Message) (*bridge.Message, error) {
	m, _, err := w.Origin.unwrap(m)
	if err != nil {
		return nil, err
	}
	read, err := w.Origin.forTemplates(m, w.topic, w.payload)
	if err != nil {
		return nil, err
	}
	changed := *m
	if w.topic != nil {
		changed.Topic = w.topic.Text(read)
		if err := topics.ValidName(changed.Topic); err != nil {
			return nil, err
		}
	}
	if w.payload != nil {
		changed.Payload = w.payload.Append(nil, read)
	}
	w.Origin.relabel(&changed.Properties, changed.Payload, w.payload != nil)
	return &changed, nil
}

// Send implements bridge.Target.
func (w *Rewriter) Send(m *bridge.Message, done func(error)) {
	changed, err := w.Rewrite(m)
	if err != nil {
		done(bridge.Malformed(err))
		return
	}
	w.Target.Send(changed, done)
}
