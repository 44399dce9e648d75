package mqtt

import (
	"slices"
	"strings"
	"unsafe"
)

// receiver is one recipient of a topic's messages: all of a session's matching
// subscriptions combined [MQTT-3.3.4-2].
type receiver struct {
	session           *session
	inline            *inlineSubscription
	group             *shareGroup // a shared subscription; if session is set too, that is the member
	replay            *replay     // of a subscription that asked for history, which is combined with no other
	subscriptionIDs   []uint32
	qos               byte
	retainAsPublished bool   // Retain As Published
	newest            uint64 // the latest of its subscriptions'
}

// route is the cached answer of the topic index for one topic and publisher.
type route struct {
	topic      string
	generation uint64
	receivers  []receiver
	collectors []receiver      // those of the receivers that are the program's own
	denied     []*session      // their subscriptions match, but may not have the topic's messages
	plan       *collectorPlan  // nil until it is needed
	shared     bool            // fill has found a shared subscription
	watched    *watchList      // nil: it is not watched
	history    *messageHistory // nil: none keeps the topic

	wanted, wantedAt uint32 // the other members that want it, and as of which generation of their filters
	wantedSince      uint64 // see peerFilters.changes
}

// lookup returns the receivers of a topic. The topic string of a cached route
// may be kept; a topic not seen before is copied.
func (r *router) lookup(topic string) *route {
	rt := r.last
	if rt == nil || rt.topic != topic {
		rt = r.routes[topic]
	}
	if rt == nil {
		return r.find(strings.Clone(topic))
	}
	if rt.generation != r.server.index.Generation(rt.topic) {
		return r.find(rt.topic)
	}
	r.last = rt
	return rt
}

// find asks the index, and retries if the index changes meanwhile: it may have missed a
// subscription that was just replaced. After four attempts the next lookup finds the
// route outdated.
func (r *router) find(topic string) *route {
	r.traffic.searched++
	index := &r.server.index
	rt := &route{topic: topic}
	for range 4 {
		rt.generation = index.Generation(topic)
		r.matched = index.Match(topic, r.matched[:0])
		if index.Generation(topic) == rt.generation {
			break
		}
	}
	rt.fill(r.matched, r.self)
	clear(r.matched)
	rt.watched, rt.history = r.server.watches.matching(topic), r.server.histories.match(topic)
	r.cache(rt)
	return rt
}

// cache caches a route, replacing an older one for its topic.
func (r *router) cache(rt *route) {
	r.last = rt
	if old := r.routes[rt.topic]; old != nil {
		r.routeBytes -= old.size()
		delete(r.routes, rt.topic)
	}
	size := rt.size()
	if r.routes == nil || len(r.routes) >= maximumRoutes || r.routeBytes+size > maximumRouteBytes {
		r.routes, r.routeBytes = make(map[string]*route), 0
	}
	r.routes[rt.topic] = rt
	r.routeBytes += size
}

// maximumRoutes and maximumRouteBytes bound the routes a connection remembers.
const (
	maximumRoutes     = 1024
	maximumRouteBytes = 1 << 20
)

// size is about what remembering the route costs, in bytes.
func (rt *route) size() int {
	return len(rt.topic) + (len(rt.receivers)+len(rt.collectors))*int(unsafe.Sizeof(receiver{})) + len(rt.denied)*8 + int(unsafe.Sizeof(*rt))
}

// fill finds the receivers among the matching subscriptions.
func (rt *route) fill(subs []*subscription, self *session) {
	rt.receivers, rt.denied = mergeSubscriptions(subs, self, rt.topic)
	rt.receivers, rt.collectors = splitCollectors(rt.receivers)
	rt.shared = slices.ContainsFunc(subs, func(sub *subscription) bool { return sub.group != nil })
}

// mergeSubscriptions joins the matching subscriptions of each session into one receiver with
// the highest QoS [MQTT-3.3.4-2], all Subscription Identifiers [MQTT-3.3.4-3]
// [MQTT-3.3.4-4] and without the subscriptions that do not want their own messages
// [MQTT-3.8.3-3] or may not receive the topic; sessions that have only such
// subscriptions are denied it. Members of shared subscriptions are checked when
// one is picked.
func mergeSubscriptions(subs []*subscription, self *session, topic string) (receivers []receiver, denied []*session) {
	receivers = make([]receiver, 0, len(subs))
	var indexes map[*session]int
	if len(subs) > 16 {
		indexes = make(map[*session]int, len(subs))
	}
	for _, sub := range subs {
		if sub.session != nil && sub.session == self && sub.noLocal {
			continue
		}
		if sub.session != nil && !sub.delivers(topic) {
			denied = append(denied, sub.session)
			continue
		}
		at := -1
		switch {
		case sub.session == nil || sub.replay != nil:
		case indexes != nil:
			if i, ok := indexes[sub.session]; ok {
				at = i
			}
		default:
			for i := range receivers {
				if receivers[i].session == sub.session && receivers[i].replay == nil {
					at = i
				}
			}
		}
		if at < 0 {
			if indexes != nil && sub.session != nil && sub.replay == nil {
				indexes[sub.session] = len(receivers)
			}
			receivers = append(receivers, receiver{session: sub.session, inline: sub.inline, group: sub.group, replay: sub.replay})
			at = len(receivers) - 1
		}
		rc := &receivers[at]
		rc.qos = max(rc.qos, sub.qos)
		rc.retainAsPublished = rc.retainAsPublished || sub.retainAsPublished
		rc.newest = max(rc.newest, sub.newest)
		if sub.id != 0 {
			rc.subscriptionIDs = append(rc.subscriptionIDs, sub.id)
		}
	}
	return receivers, onlyDenied(denied, receivers)
}

// onlyDenied removes duplicate sessions and those that are among the receivers.
func onlyDenied(denied []*session, receivers []receiver) []*session {
	if len(denied) == 0 {
		return nil
	}
	seen := make(map[*session]struct{}, len(receivers))
	for i := range receivers {
		seen[receivers[i].session] = struct{}{}
	}
	return slices.DeleteFunc(denied, func(s *session) bool {
		_, again := seen[s]
		seen[s] = struct{}{}
		return again
	})
}

// lookupBefore is lookup for a message that has just been stored as the retained
// one with sequence number seq. It omits the subscriptions made since, which get
// it as a retained message.
func (r *router) lookupBefore(topic string, seq uint64) *route {
	rt := r.lookup(topic)
	isNewer := func(rc receiver) bool { return rc.newest >= seq }
	if seq == 0 || !slices.ContainsFunc(rt.receivers, isNewer) && !slices.ContainsFunc(rt.collectors, isNewer) {
		return rt
	}
	older := slices.DeleteFunc(r.server.index.Match(topic, nil), func(sub *subscription) bool { return sub.newest >= seq })
	rt = &route{topic: rt.topic}
	rt.fill(older, r.self)
	return rt
}
