package broker

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// mapping is one direction of a Topic.
type mapping struct {
	filter     string // matches topics on the source broker
	fromPrefix string // the prefix to remove
	toPrefix   string // the prefix to add
	qos        byte
	urgent     bool   // see Topic.HighPriority
	share      string // precedes filter in the subscription: $share/NAME/ or empty
}

// find returns the mapping for a topic and the topic's name on the destination broker, or nil if no mapping
// matches.
func find(passages []mapping, topic string) (p *mapping, renamed string) {
	for i := range passages {
		if p = &passages[i]; topics.Match(p.filter, topic) {
			if p.fromPrefix == p.toPrefix {
				return p, topic
			}
			if rest, ok := strings.CutPrefix(topic, p.fromPrefix); ok {
				return p, p.toPrefix + rest
			}
			// a/# also matches a, which maps to b if a/ maps to b/. Without a prefix on the
			// other side it keeps its name.
			return p, cmp.Or(strings.TrimSuffix(p.toPrefix, "/"), topic)
		}
	}
	return nil, ""
}

// mappings returns the outbound and inbound mappings that the Topics define.
func mappings(all []Topic) (out, in []mapping, err error) {
	if len(all) == 0 {
		return nil, nil, errors.New("bridge: Topics: at least one topic is required")
	}
	for i := range all {
		if err := all[i].check(); err != nil {
			return nil, nil, fmt.Errorf("bridge: topic %q: %w", all[i].Local+all[i].Pattern, err)
		}
		t, share := all[i].unshared()
		if j := slices.IndexFunc(out, func(p mapping) bool { return t.HighPriority && topics.Covers(p.filter, t.Local+t.Pattern) }); j >= 0 && !out[j].urgent {
			return nil, nil, fmt.Errorf("bridge: topic %q: its priority has no effect, because %q matches first; move it before that entry", t.Local+t.Pattern, out[j].filter)
		}
		if t.Direction != In {
			out = append(out, mapping{filter: t.Local + t.Pattern, fromPrefix: t.Local, toPrefix: t.Remote, qos: t.QoS, urgent: t.HighPriority})
		}
		if t.Direction != Out {
			in = append(in, mapping{filter: t.Remote + t.Pattern, fromPrefix: t.Remote, toPrefix: t.Local, qos: t.QoS, share: share})
		}
	}
	return out, in, nil
}

// unshared returns the Topic without the $share/NAME/ that its Pattern or Remote begins with.
func (t *Topic) unshared() (plain Topic, share string) {
	plain = *t
	if _, rest, shared := topics.SplitShare(t.Pattern); shared {
		plain.Pattern = rest
		return plain, strings.TrimSuffix(t.Pattern, rest)
	}
	if _, rest, shared := topics.SplitShare(t.Remote + "x"); shared { // the prefix may be just $share/NAME/
		plain.Remote = strings.TrimSuffix(rest, "x")
		return plain, strings.TrimSuffix(t.Remote, plain.Remote)
	}
	return plain, ""
}

func (t *Topic) check() error {
	plain, share := t.unshared()
	if share == "" {
		return t.checkPlain()
	}
	if t.Direction != In {
		return errors.New("a shared subscription applies only to incoming messages; set the direction to in")
	}
	return cmp.Or(topics.ValidFilter(share+"x"), plain.checkPlain())
}

func (t *Topic) checkPlain() error {
	switch {
	case t.Direction > Both:
		return fmt.Errorf("invalid direction %d", t.Direction)
	case t.HighPriority && t.Direction == In:
		return errors.New("the remote broker decides the order of inbound messages; remove the priority, or give the topic a second bridge")
	case t.QoS > 2:
		return fmt.Errorf("invalid QoS %d; use 0, 1 or 2", t.QoS)
	case strings.ContainsAny(t.Local+t.Remote, "+#"):
		return errors.New("a prefix must not contain wildcards; put them in the pattern")
	case t.Pattern == "" && (t.Local == "" || t.Remote == ""):
		return errors.New("without a pattern, both prefixes are required because they are the complete topics")
	}
	for _, filter := range []string{t.Local + t.Pattern, t.Remote + t.Pattern} {
		if err := topics.ValidFilter(filter); err != nil {
			return err
		}
		if _, _, shared := topics.SplitShare(filter); shared {
			return errors.New("specify a shared subscription in the pattern, as $share/GROUP/FILTER")
		}
	}
	return nil
}

// destination returns the filter as the destination broker sees it.
func (p *mapping) destination() string {
	return p.toPrefix + strings.TrimPrefix(p.filter, p.fromPrefix)
}

// isTwoWay reports whether an inbound mapping may receive what the bridge sends.
func (t *Target) isTwoWay(in mapping) bool {
	return in.share == "" && slices.ContainsFunc(t.out, func(out mapping) bool { return topics.Overlaps(in.filter, out.destination()) })
}

// isTwoWayTopic reports whether a local topic is sent, and comes back under the same name.
func (t *Target) isTwoWayTopic(topic string) bool {
	if !t.twoWay {
		return false
	}
	out, remote := find(t.out, topic)
	if out == nil {
		return false
	}
	_, local := find(t.in, remote)
	return local == topic
}

// mapResponseTopic returns the topic on which the receiver of a request must answer, so that one of the opposite
// mappings carries the answer to the requested topic. If none does, the requested topic is returned.
func mapResponseTopic(opposite []mapping, requested string) string {
	if requested == "" {
		return ""
	}
	if p, _ := find(opposite, requested); p != nil && len(p.fromPrefix) > len(p.toPrefix) { // the caller has added the prefix itself
		return requested
	}
	for i := range opposite {
		p := &opposite[i]
		topic := strings.TrimSuffix(p.fromPrefix, "/") // a/# also matches a
		if rest, ok := strings.CutPrefix(requested, p.toPrefix); ok {
			topic = p.fromPrefix + rest
		}
		if _, arrivesOn := find(opposite, topic); arrivesOn == requested && topic != "" { // an earlier mapping may apply instead
			return topic
		}
	}
	return requested
}
