package mqtt

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/linnetmq/linnet/mqtt/internal/history"
	"github.com/linnetmq/linnet/topics"
)

// receiver is one recipient of a topic's messages: all of a session's matching
// subscriptions combined [MQTT-3.3.4-2].
type receiver struct {
	session           *session
	inline            *inlineSubscription
	group             *shareGroup // a shared subscription; if session is set too, it is the chosen subscriber
	replay            *replay     // set for a history subscription, which is never merged with others
	subscriptionIDs   []uint32
	qos               byte
	retainAsPublished bool   // Retain As Published
	newest            uint64 // the highest subscription.newest of its subscriptions
}

// route is the cached result of an index lookup, for one topic and publisher.
type route struct {
	topic      string
	tracker    topics.Tracker
	generation uint64
	receivers  []receiver
	collectors []receiver       // the receivers that are collectors; they are not in receivers
	denied     []*session       // sessions whose subscriptions match, but whose ACL denies the topic
	plan       *collectorPlan   // built on first use
	shared     bool             // a shared subscription matches
	uncached   bool             // it did not fit into router.routes, so lookupNext may overwrite it
	watched    *watchList       // nil if the topic is not watched
	history    *history.History // nil if no history records the topic
}

// lookup returns the route for a topic. The route's topic string is a copy and may be kept.
func (r *router) lookup(topic string) *route { return r.lookupRoute(topic, false) }

// lookupNext is lookup for the start of a new publication. It may overwrite a route that an earlier lookup has
// returned, so none of those may still be in use.
func (r *router) lookupNext(topic string) *route { return r.lookupRoute(topic, true) }

func (r *router) lookupRoute(topic string, reuse bool) *route {
	rt := r.last
	if rt == nil || rt.topic != topic {
		rt = r.routes[topic]
	}
	if rt == nil {
		return r.find(strings.Clone(topic), reuse)
	}
	if rt.generation != rt.tracker.Generation() {
		return r.find(rt.topic, reuse)
	}
	r.last = rt
	return rt
}

// find queries the index, and retries if the index changed meanwhile, since the query may have missed a
// subscription that was being replaced. After four attempts it returns a route that the next lookup will find
// outdated.
func (r *router) find(topic string, reuse bool) *route {
	r.traffic.searched++
	index := r.server.index
	rt := r.last
	if reuse && rt != nil && rt.uncached {
		r.last = nil // a delivery check may panic while the route is incomplete
		clear(rt.receivers)
		*rt = route{receivers: rt.receivers[:0]}
	} else if rt, r.spare = r.spare, nil; rt == nil {
		rt = new(route)
	}
	rt.topic, rt.tracker = topic, index.Track(topic)
	for range 4 {
		rt.generation = rt.tracker.Generation()
		r.matched = index.Match(topic, r.matched[:0])
		if rt.tracker.Generation() == rt.generation {
			break
		}
	}
	rt.fill(r.server.tenants.trueMatches(r.matched, topic), r.self)
	clear(r.matched)
	rt.watched, rt.history = r.server.watches.matching(topic), r.server.histories.Match(topic)
	r.cache(rt)
	return rt
}

// cache stores a route, replacing an older one for its topic. Many publishers use only one topic, so the map is
// created for the second.
//
// A full cache accepts no more routes for a while, and is then cleared. A publisher with more topics than fit
// therefore still has hits, and rarely pays for storing a route that it will not use again.
func (r *router) cache(rt *route) {
	first := r.last
	if r.last = rt; r.routes == nil {
		if first == nil || first.topic == rt.topic {
			return
		}
		first.uncached = false
		r.routes, r.routeBytes = map[string]*route{first.topic: first}, first.size()
	}
	if old := r.routes[rt.topic]; old != nil {
		r.routeBytes -= old.size()
		delete(r.routes, rt.topic)
	}
	size := rt.size()
	if len(r.routes) >= maximumRoutes || r.routeBytes+size > maximumRouteBytes {
		if r.overflows++; r.overflows < overflowsPerRoute*len(r.routes) {
			rt.uncached = true
			return
		}
		clear(r.routes)
		r.routeBytes, r.overflows = 0, 0
	}
	r.routes[rt.topic] = rt
	r.routeBytes += size
}

const (
	// maximumRoutes and maximumRouteBytes limit the route cache of one connection.
	maximumRoutes     = 1024
	maximumRouteBytes = 1 << 20
	// overflowsPerRoute is how many routes a full cache rejects, for each one that it holds, before it is cleared.
	overflowsPerRoute = 16
)

// size returns the approximate memory of the route, in bytes.
func (rt *route) size() int {
	return len(rt.topic) + (cap(rt.receivers)+len(rt.collectors))*int(unsafe.Sizeof(receiver{})) + len(rt.denied)*8 + int(unsafe.Sizeof(*rt))
}

// fill builds the receivers from the matching subscriptions.
func (rt *route) fill(subs []*subscription, self *session) {
	rt.receivers, rt.denied = mergeSubscriptions(rt.receivers, subs, self, rt.topic)
	rt.receivers, rt.collectors = splitCollectors(rt.receivers)
	rt.shared = slices.ContainsFunc(subs, func(sub *subscription) bool { return sub.group != nil })
}

// mergeSubscriptions merges each session's matching subscriptions into one receiver, with the highest QoS
// [MQTT-3.3.4-2] and all Subscription Identifiers [MQTT-3.3.4-3] [MQTT-3.3.4-4]. It skips the publisher's own
// No Local subscriptions [MQTT-3.8.3-3], and subscriptions whose ACL denies the topic. Sessions that have
// only denied subscriptions are returned in denied. Subscribers of shared subscriptions are checked later,
// when one is picked. The receivers use the memory of empty if its capacity is suitable.
func mergeSubscriptions(empty []receiver, subs []*subscription, self *session, topic string) (receivers []receiver, denied []*session) {
	if receivers = empty; cap(empty) < len(subs) || cap(empty) > 2*len(subs)+1 {
		receivers = make([]receiver, 0, len(subs))
	}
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

// lookupBefore returns the route for a message that has just been retained with sequence number seq. It omits
// the subscriptions created since, which get the message from their retained cursor.
func (r *router) lookupBefore(topic string, seq uint64) *route {
	rt := r.lookup(topic)
	isNewer := func(rc receiver) bool { return rc.newest >= seq }
	if seq == 0 || !slices.ContainsFunc(rt.receivers, isNewer) && !slices.ContainsFunc(rt.collectors, isNewer) {
		return rt
	}
	older := slices.DeleteFunc(r.server.index.Match(topic, nil), func(sub *subscription) bool { return sub.newest >= seq })
	rt = &route{topic: rt.topic}
	rt.fill(r.server.tenants.trueMatches(older, topic), r.self)
	return rt
}
