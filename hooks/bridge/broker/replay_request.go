package broker

import (
	"slices"
	"strings"
)

// After a replay, the bridge subscribes to single topics whose retained message is still missing or uncertain.
// The callers of this file's methods hold Target.mu.

// recheck tracks the messages that were discarded after an interrupted replay. Such a message may have been a new one
// that restored the former value: a restart loses the counts, and the remote broker reuses packet IDs.
type recheck struct {
	topics   map[string]bool     // the remote topics to request
	expected map[topicValue]bool // the answers that only confirm the local value
}

// record notes whether a topic's latest retained message was discarded although it may be new.
func (r *recheck) record(topic string, uncertain bool) {
	if !uncertain {
		delete(r.topics, topic)
		return
	}
	if r.topics == nil {
		r.topics = make(map[string]bool)
	}
	r.topics[strings.Clone(topic)] = true
}

// confirms reports, once for each request, whether a retained message has the value that the bridge sent.
func (r *recheck) confirms(v topicValue) bool {
	ok := r.expected[v]
	delete(r.expected, v)
	return ok
}

// requestRetained starts a replay of single topics. It unsubscribes in the same write, so that new messages do not
// arrive twice.
func (t *Target) requestRetained(c *conn) {
	c.replay.recheck.expected = nil
	if t.o.NoUnsubscribe || c.refused != nil {
		return
	}
	exact := t.missingNested(c)
	if len(exact) == 0 {
		exact = t.takeUncertain(c)
	}
	if len(exact) == 0 {
		return
	}
	permanent := subscriptionsFor(t.in)
	for i, s := range exact {
		if j := slices.IndexFunc(permanent, func(p subscription) bool { return p.share == "" && p.filter == s.filter }); j >= 0 {
			exact[i].qos = permanent[j].requestedQoS() // the request replaces that subscription
		} else {
			c.session.lookupFilters = append(c.session.lookupFilters, s.filter)
		}
	}
	c.sendSubscribe(exact, 0)
	c.replay.temporary = true
	c.unsubscribe(c.session.lookupFilters)
}

// missingNested returns the nested topics that the replay lacked, because RabbitMQ replays nothing for a wildcard.
func (t *Target) missingNested(c *conn) (exact []subscription) {
	for _, s := range c.replay.granted {
		for _, p := range s.nested {
			if !strings.ContainsAny(p.filter, "+#") && c.replay.seen[t.recordKey(c.addrIndex, p.filter)] == 0 {
				exact = append(exact, subscription{mapping: p})
			}
		}
	}
	return exact
}

// takeUncertain returns as many topics to recheck as fit into a SUBSCRIBE. The others follow after their replay.
func (t *Target) takeUncertain(c *conn) (exact []subscription) {
	r, room := &c.replay.recheck, c.lookupRoom()
	r.expected = make(map[topicValue]bool)
	for topic := range r.topics {
		if room -= len(topic) + bytesPerFilter; room < 0 && len(exact) > 0 || len(exact) == maxLookupTopics {
			break
		}
		delete(r.topics, topic)
		key := t.recordKey(c.addrIndex, topic)
		if record, known := t.records.get(key); known {
			r.expected[topicValue{key, record.payload}] = true
		}
		in, _ := find(t.in, topic)
		exact = append(exact, subscription{mapping: mapping{filter: topic, qos: in.qos}})
	}
	return exact
}
