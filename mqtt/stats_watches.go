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
	// Since is when the watch was added.
	Since time.Time
	// Received counts the accepted messages by QoS, and ReceivedBytes their payload bytes.
	Received      [3]int64
	ReceivedBytes int64
	// Routed counts the resulting deliveries by QoS, and RoutedBytes their payload bytes.
	Routed      [3]int64
	RoutedBytes int64
	// Unmatched counts the messages that no subscription matched, and Refused those that were rejected.
	// Dropped counts the deliveries that never reached a receiver's queue or connection: at QoS 0 because the
	// receiver is offline, is too slow or does not accept packets of that size, and at any QoS because the
	// ACL denies them or a shared subscription has no eligible subscriber.
	Unmatched, Refused, Dropped int64
	// QueueFull counts the deliveries that found a full queue or were evicted from one. Lost counts those
	// that were accepted but failed to arrive for another reason: they expired, were too large or were
	// rejected, or their session ended. In-flight deliveries of a session that ends with its connection are
	// not counted.
	QueueFull, Lost int64
}

// watches holds the filters whose traffic is counted. Each route caches the watches that match its topic, so
// that other topics cost nothing.
type watches struct {
	mu    sync.Mutex // serializes updates
	index filterIndex[struct{}, *watch]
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

// watchList holds the watches that match one topic.
type watchList struct{ watches []*watch }

// watchTally accumulates a router's counts for one topic, so that consecutive messages cost one update.
type watchTally struct {
	list                        *watchList // nil if the tally is empty
	received, routed            [4]int64   // QoS 3 never occurs, but is a valid index
	receivedBytes, routedBytes  int64
	unmatched, refused, dropped int64
}

// Watch starts counting the messages whose topic matches filter, which must not have a $share prefix. A
// filter that is already watched keeps its counts.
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

// ValidWatch returns an error if Watch would reject the filter as invalid.
func ValidWatch(filter string) error {
	if err := topics.ValidFilter(filter); err != nil {
		return fmt.Errorf("watch %q: %w", filter, err)
	}
	if _, _, shared := topics.SplitShare(filter); shared {
		return fmt.Errorf("watch %q: watches apply to topics; remove the $share prefix", filter)
	}
	return nil
}

// Unwatch stops counting for a filter and discards its counts; watched is false if it was not being watched.
func (s *Server) Unwatch(filter string) (watched bool) {
	ws := &s.watches
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if watched = ws.index.Delete(filter, struct{}{}); watched {
		s.index.Outdate()
	}
	return watched
}

// Watched returns the counts of all watched filters, sorted by filter.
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

// lost counts a delivery that was dropped after it had been accepted.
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

// routeWatched routes a publication on a watched topic, and counts it. to is the route after hooks and
// retention have adjusted it.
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

// countRefused counts a rejected PUBLISH.
func (r *router) countRefused(list *watchList) {
	if list != nil {
		r.tallyOf(list).refused++
	}
}
