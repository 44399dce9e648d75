package rules

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/expr-lang/expr/ast"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/rules/internal/value"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// latestUse records how the expressions of a rule call latest().
type latestUse struct {
	named    []string // topics given as literals
	computes bool     // a call computes its topic
}

func (u *latestUse) isUsed() bool { return u.computes || len(u.named) > 0 }

var errUnwatched = errors.New("the rule does not track this topic; add a matching filter to watch")

// latestOf builds the function for a call like latest("garden/temp", "10m").
func (c *compiler) latestOf(arguments []ast.Node) (function, error) {
	if topic, ok := arguments[0].(*ast.StringNode); !ok {
		c.latest.computes = true
	} else if err := topics.ValidName(topic.Value); err != nil {
		return nil, fmt.Errorf("expected a single topic: %w", err)
	} else {
		c.latest.named = append(c.latest.named, topic.Value)
	}
	limit, _ := constant(arguments[len(arguments)-1])
	oldest, ok := period(limit)
	if len(arguments) == 1 {
		oldest = 0
	} else if !ok {
		return nil, errors.New(`the second argument must be the maximum message age, for example "10m"`)
	}
	m := c.state
	return func(r *evalContext, values []any) (any, error) { // the caller holds m.mu
		topic, ok := values[0].(string)
		if !ok {
			return nil, value.ErrKinds
		}
		if err := r.spend(len(m.watched) * value.Size(topic, r.stepsLeft)); err != nil {
			return nil, err
		}
		k := m.latest.find(topic)
		switch {
		case k == nil && !matchesAny(m.watched, topic):
			return nil, errUnwatched
		case k == nil && m.latest.hasLost(topic):
			return nil, errLostTopic
		case k == nil || len(k.Last.Payload) == 0 && !k.Last.CutOff || oldest > 0 && r.message.At.Sub(k.Last.At) > oldest:
			return nil, nil
		case k.Last.hasExpired(r.message.At):
			return nil, nil
		}
		if err := r.spend(libraryStep + parsingSteps(k.Last.Payload)); err != nil {
			return nil, err
		}
		other := k.Last.newContext(r.sources)
		defer other.Release()
		return wholePayload(other)
	}, nil
}

func matchesAny(filters []string, topic string) bool {
	return slices.ContainsFunc(filters, func(filter string) bool { return topics.Match(filter, topic) })
}

// watch determines which topics latest() tracks.
func (m *ruleState) watch(o *HookOptions, use *latestUse) error {
	switch {
	case !use.computes && len(o.Watch) > 0:
		return &Mistake{"watch", errors.New(`this setting applies only when latest() computes its topic, as in latest("limits/" + topic[1]); remove it`)}
	case len(o.Watch) > 0:
		m.watched = slices.Clone(o.Watch)
	case use.computes && len(o.Filters) > 0:
		m.watched = slices.Clone(o.Filters)
	case use.computes: // a standalone Rule
		m.watched = []string{"#"}
	}
	m.watched, m.named = append(m.watched, use.named...), use.named
	slices.Sort(m.watched)
	if m.watched = slices.Compact(m.watched); len(o.Watch)+len(use.named) > 0 {
		m.own = o.Filters
	}
	return nil
}

// filters returns a rule's own filters plus those of all other messages it needs.
func (r *Rule) filters(own []string) []string {
	if r.state == nil || r.state.own == nil {
		return own
	}
	return slices.Concat(own, r.state.watched)
}

// recordLatest stores a message for latest() if its topic is watched, and reports whether the rule should be
// evaluated for it.
func (r *Rule) recordLatest(in *evalContext) bool {
	m, topic := r.state, in.message.Topic
	if matchesAny(m.watched, topic) {
		m.mu.Lock()
		k, err := m.storeLatest(&in.message)
		if err == nil {
			k.heard = true
		}
		m.mu.Unlock()
		if limitIn(err) != nil {
			r.failures.recordLimit(err)
		}
	}
	if m.own == nil || matchesAny(m.own, topic) {
		return true
	}
	in.trace.note("stored for latest()")
	return false
}

// learnRetained seeds latest() with the retained messages of topics for which it has nothing newer. Their age
// is unknown.
func (r *Rule) learnRetained(s *mqtt.Server) {
	m := r.state
	if m == nil {
		return
	}
	for _, filter := range m.watched {
		_ = s.EachRetained(filter, func(retained mqtt.RetainedMessage) bool { // the bridge rejects invalid filters
			pk := retained.Packet()
			r.learn(&bridge.Message{ClientID: retained.Origin, Topic: pk.Topic, Payload: pk.Payload, QoS: pk.QoS, Retain: true, Properties: pk.Properties})
			return true
		})
	}
}

func (r *Rule) learn(retained *bridge.Message) {
	m := r.state
	m.mu.Lock()
	defer m.mu.Unlock()
	k := m.latest.find(retained.Topic)
	if k == nil || !k.heard && k.Last.Retain && (!bytes.Equal(k.Last.Payload, retained.Payload) || k.Last.hasExpired(time.Now())) {
		if _, err := m.storeLatest(retained); limitIn(err) != nil {
			r.failures.recordLimit(err)
		}
	}
}

// storeLatest stores a message as the last one of its topic, if the limits allow. The caller holds m.mu.
func (m *ruleState) storeLatest(message *bridge.Message) (*entry, error) {
	t := m.latest.tenantOf(message.Topic)
	if t.Deleted() {
		return nil, errTenantDeleted
	}
	if slices.Contains(m.named, message.Topic) && m.latest.find(message.Topic) == nil {
		m.latest.add(message.Topic, "")
	}
	k, err := m.latest.getOrCreate(t, message.Topic, message.ClientID)
	if err == nil {
		k.pinned = slices.Contains(m.named, k.key)
		m.latest.storeLast(k, message)
	}
	return k, err
}

// hasExpired reports whether the message was retained, and its Message Expiry Interval has passed.
func (k *storedMessage) hasExpired(now time.Time) bool {
	return !k.Expires.IsZero() && now.After(k.Expires)
}
