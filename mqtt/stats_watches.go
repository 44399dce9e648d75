package mqtt

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/topics"
)

// MaximumWatches is how many filters may be watched at once.
const MaximumWatches = 100

// ErrManyWatches is returned for a filter beyond MaximumWatches.
var ErrManyWatches = fmt.Errorf("mqtt: no more than %d filters can be watched", MaximumWatches)

// TopicTraffic counts the messages whose topic a watched filter matches.
type TopicTraffic struct {
	Filter string
	// Since is when the server began to watch.
	Since time.Time
	// Received counts by QoS the messages that were not refused, ReceivedBytes their
	// payloads.
	Received      [3]int64
	ReceivedBytes int64
	// Routed counts by QoS the deliveries that they caused, RoutedBytes their
	// payloads.
	Routed      [3]int64
	RoutedBytes int64
	// Unmatched counts the messages that no subscription matched, Refused those that
	// were not accepted, and Dropped what did not reach a receiver's queue or
	// connection: at QoS 0 because the receiver is offline, is not reading or does
	// not accept packets of that size, at any QoS because access rules withhold it
	// or a shared subscription has nobody to take it.
	Unmatched, Refused, Dropped int64
	// QueueFull counts the deliveries for which a receiver's queue had no room, or
	// that were dropped to make room for others, and Lost those that began but
	// failed to arrive for another reason: they expired, were too large or refused,
	// or their session ended. In-flight deliveries of a session that ends with its
	// connection are not counted.
	QueueFull, Lost int64
}

// watches are the filters whose traffic is counted. Routes remember which of
// them match their topic, so that messages on others cost nothing.
type watches struct {
	mu    sync.Mutex // for changes
	index topics.Index[struct{}, *watch]
}

// watch counts the traffic of one filter.
type watch struct {
	filter string
	since  time.Time
	shards [counterShards]watchShard

	queueFull, lost atomic.Int64
}

// watchShard holds the counts of some of the publishers, to avoid contention.
type watchShard struct {
	received, routed            [3]atomic.Int64
	receivedBytes, routedBytes  atomic.Int64
	unmatched, refused, dropped atomic.Int64
	_                           [40]byte
}

// watchList are the watches of one topic.
type watchList struct{ watches []*watch }

// watchTally is what a router has counted for one topic and not yet applied, so
// that messages that come in a row cost one update.
type watchTally struct {
	list                        *watchList // nil: nothing
	received, routed            [4]int64   // QoS 3 never occurs, but is a valid index
	receivedBytes, routedBytes  int64
	unmatched, refused, dropped int64
}

// Watch starts counting the messages whose topic the filter matches. A filter
// that is already watched keeps its counts; a $share prefix makes no sense here.
func (s *Server) Watch(filter string) error {
	if err := ValidWatch(filter); err != nil {
		return err
	}
	ws := &s.watches
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if _, watched := ws.index.Get(filter, struct{}{}); watched {
		return nil
	}
	if ws.index.Len() >= MaximumWatches {
		return ErrManyWatches
	}
	ws.index.Put(filter, struct{}{}, &watch{filter: filter, since: time.Now()})
	s.index.Outdate()
	return nil
}

// ValidWatch returns nil if Watch accepts the filter, otherwise what is wrong with it.
func ValidWatch(filter string) error {
	if err := topics.ValidFilter(filter); err != nil {
		return fmt.Errorf("watch %q: %w", filter, err)
	}
	if _, _, shared := topics.SplitShare(filter); shared {
		return fmt.Errorf("watch %q: watches apply to topics, so write it without $share", filter)
	}
	return nil
}

// Unwatch forgets a filter and what was counted; watched is false if it was not
// being watched.
func (s *Server) Unwatch(filter string) (watched bool) {
	ws := &s.watches
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if watched = ws.index.Delete(filter, struct{}{}); watched {
		s.index.Outdate()
	}
	return watched
}

// Watched returns what was counted, in the order of the filters.
func (s *Server) Watched() []TopicTraffic {
	list := []TopicTraffic{}
	s.watches.index.Filters(func(filter string, _ int) bool {
		if w, ok := s.watches.index.Get(filter, struct{}{}); ok {
			list = append(list, w.traffic())
		}
		return true
	})
	slices.SortFunc(list, func(a, b TopicTraffic) int { return cmp.Compare(a.Filter, b.Filter) })
	return slices.CompactFunc(list, func(a, b TopicTraffic) bool { return a.Filter == b.Filter })
}

// matching returns the watches of a topic, nil if it has none.
func (ws *watches) matching(topic string) *watchList {
	if ws.index.Len() == 0 {
		return nil
	}
	if list := ws.index.Match(topic, nil); len(list) > 0 {
		return &watchList{list}
	}
	return nil
}

// lost counts a delivery that ends without having arrived.
func (ws *watches) lost(m *Message, reason DropReason) {
	if ws.index.Len() == 0 || m == zeroCopyPlaceholder {
		return
	}
	for _, w := range ws.index.Match(m.Topic, nil) {
		if reason == DropQueueFull {
			w.queueFull.Add(1)
		} else {
			w.lost.Add(1)
		}
	}
}

func (w *watch) traffic() TopicTraffic {
	t := TopicTraffic{Filter: w.filter, Since: w.since}
	for i := range w.shards {
		sh := &w.shards[i]
		for qos := range t.Received {
			t.Received[qos] += sh.received[qos].Load()
			t.Routed[qos] += sh.routed[qos].Load()
		}
		t.ReceivedBytes += sh.receivedBytes.Load()
		t.RoutedBytes += sh.routedBytes.Load()
		t.Unmatched += sh.unmatched.Load()
		t.Refused += sh.refused.Load()
		t.Dropped += sh.dropped.Load()
	}
	t.QueueFull, t.Lost = w.queueFull.Load(), w.lost.Load()
	return t
}

// tallyOf returns the tally of a topic, which flush applies.
func (r *router) tallyOf(list *watchList) *watchTally {
	if t := &r.tally; t.list != list {
		r.flushWatchTally()
		t.list = list
	}
	return &r.tally
}

// flushWatchTally adds what was counted to the watches.
func (r *router) flushWatchTally() {
	t := &r.tally
	if t.list == nil {
		return
	}
	for _, w := range t.list.watches {
		w.shards[r.shard%counterShards].add(t)
	}
	*t = watchTally{}
}

func (sh *watchShard) add(t *watchTally) {
	for qos := range sh.received {
		addTo(&sh.received[qos], t.received[qos])
		addTo(&sh.routed[qos], t.routed[qos])
	}
	addTo(&sh.receivedBytes, t.receivedBytes)
	addTo(&sh.routedBytes, t.routedBytes)
	addTo(&sh.unmatched, t.unmatched)
	addTo(&sh.refused, t.refused)
	addTo(&sh.dropped, t.dropped)
}

func addTo(counter *atomic.Int64, n int64) {
	if n != 0 {
		counter.Add(n)
	}
}

// routeWatched is route for a publication on a watched topic. to is the route of
// its topic as hooks and retained messages left it.
func (pub *publication) routeWatched(list *watchList, to *route) (receivers int) {
	t := pub.router.tallyOf(list)
	t.received[pub.qos&3]++
	t.receivedBytes += int64(len(pub.payload))
	for i := range to.receivers {
		if receiver := &to.receivers[i]; !pub.hadEarlierCopy(receiver) && (receiver.session != nil || receiver.group == nil) {
			t.countRouted(pub, receiver.qos)
		}
	}
	for i := range to.collectors {
		if receiver := &to.collectors[i]; !pub.hadEarlierCopy(receiver) {
			t.countRouted(pub, receiver.qos)
		}
	}
	if len(to.receivers)+len(to.collectors)+len(to.denied) == 0 {
		t.unmatched++
	}
	pub.tally = t
	return pub.route(to)
}

// countRouted counts a delivery to a subscription with a maximum QoS; the tally may be nil.
func (t *watchTally) countRouted(pub *publication, maximum byte) {
	if t != nil {
		t.routed[min(pub.qos, maximum)&3]++
		t.routedBytes += int64(len(pub.payload))
	}
}

// countDropped counts a delivery that is dropped immediately; the tally may be nil.
func (t *watchTally) countDropped() {
	if t != nil {
		t.dropped++
	}
}

// countRefused counts a PUBLISH that was refused.
func (r *router) countRefused(list *watchList) {
	if list != nil {
		r.tallyOf(list).refused++
	}
}
