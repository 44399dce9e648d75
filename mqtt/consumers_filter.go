package mqtt

import (
	"errors"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// The ClientID of a group's queue has the filter with which it was created. A group whose filter changes keeps that queue,
// so no message moves, and a crash cannot interrupt the change. A queued message that the new filter does not match is
// dead-lettered when its turn comes: the workers have not asked for it, and their ACLs were not checked for it.

func (g *ConsumerGroup) namespace() *Namespace {
	if g.tenant == nil {
		return nil
	}
	return &g.tenant.ns
}

// fullFilter returns the full filter, with $share, for one of the group's options.
func (g *ConsumerGroup) fullFilter(filter string) string {
	return g.namespace().FullFilter("$share/" + g.name + "/" + filter)
}

// filter returns the current full filter.
func (g *ConsumerGroup) filter() string { return g.fullFilter(g.options.Load().Filter) }

// queueID returns the ClientID of a queue that is created for a filter.
func (g *ConsumerGroup) queueID(filter string) string {
	return ConsumerGroupPrefix + g.namespace().FullID(g.name+"/"+filter)
}

// findQueue returns the ClientID of the queue for a new group. If its filter has none yet, that is the newest one that a
// group with its name has left.
func (g *ConsumerGroup) findQueue() string {
	s, o := g.server, g.options.Load()
	own := g.queueID(o.Filter)
	if !o.KeepQueue || s.registry.find(own) != nil {
		return own
	}
	var newest *session
	for _, c := range s.collectors.all() {
		sess := s.registry.find(c.clientID)
		isLeft := sess != nil && c.options.Load() == nil && strings.HasPrefix(c.clientID, g.queueID(""))
		if isLeft && (newest == nil || sess.createdAfter(newest)) {
			newest = sess
		}
	}
	if newest == nil {
		return own
	}
	return newest.clientID
}

// inheritQueue repeats findQueue for a group that was added before the store was loaded.
func (g *ConsumerGroup) inheritQueue() {
	g.mu.Lock()
	defer g.mu.Unlock()
	s, id, own := g.server, g.findQueue(), g.collector.Load()
	if g.removed || id == own.clientID || s.registry.find(own.clientID) != nil {
		return
	}
	c, err := s.AddCollector(id, g.options.Load().forCollector())
	if err != nil { // another group has just claimed it
		return
	}
	g.collector.Store(c)
	own.Remove()
}

func (s *session) createdAfter(other *session) bool {
	if s.backlog != nil && other.backlog != nil {
		return s.backlog.sessionID > other.backlog.sessionID
	}
	return s.key > other.key
}

// ErrConsumerQueueExists is returned by SetOptions for a new filter that has its own queue from an earlier group.
// AddConsumerGroup resumes that queue.
var ErrConsumerQueueExists = errors.New("a group with this name and filter has left a queue behind")

// changeFilter moves the group to another shared subscription. g.mu is held.
func (g *ConsumerGroup) changeFilter(next *ConsumerGroupOptions) error {
	s, oldKey, full := g.server, g.key(), g.fullFilter(next.Filter)
	if err := topics.ValidFilter(full); err != nil {
		return err
	}
	if id := g.queueID(next.Filter); id != g.collector.Load().clientID && s.registry.find(id) != nil {
		return ErrConsumerQueueExists
	}
	if _, err := s.consumers.register(g, g.tenant.ID()+full); err != nil {
		return err
	}
	g.options.Store(next)
	if q := g.queue.Load(); q != nil {
		g.attach(q.session) // first, so that no message is missed that both filters match
		s.undeclareShare(oldKey, true)
	}
	return nil
}

// matches reports whether a topic belongs to a shared subscription of the group.
func (q *groupQueue) matches(share *shareGroup, topic string) bool {
	if !topics.Match(share.filter, topic) {
		return false
	}
	return q.session.tenancy == nil || !(&subscription{session: q.session, filter: share.entry.filter}).isFalseMatch(topic)
}

// otherFilters returns the undeclared shared subscriptions that have the group's name and a connected subscriber. Those in
// another tenant than the group's have their full names.
func (g *ConsumerGroup) otherFilters() (filters []string) {
	sh, prefix := &g.server.shares, "$share/"+g.name+"/"
	isConnected := func(sub *subscription) bool { return sub.isConnected() }
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for key, share := range sh.groups {
		filter := share.entry.filter
		if !strings.HasPrefix(filter, prefix) || share.queue.Load() != nil || !slices.ContainsFunc(share.subscribers.all(), isConnected) {
			continue
		}
		if strings.HasPrefix(key, g.tenant.ID()+prefix) {
			filter, _ = g.namespace().Local(filter) //arch:ok not a time
		}
		filters = append(filters, filter)
	}
	slices.Sort(filters)
	return filters
}
