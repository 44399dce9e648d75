package mqtt

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// SubscriptionInfo is a snapshot of a subscription.
type SubscriptionInfo struct {
	// ClientID identifies the subscriber; "" for an in-process subscription.
	ClientID string
	// Subscription has the full filter, with $share, and the QoS granted.
	packets.Subscription
	// SubscriptionID is the Subscription Identifier, 0 if it has none.
	SubscriptionID uint32
	// ShareName is the name of a shared subscription; "" for others.
	ShareName string
	// Prefix is the part of Filter that precedes the filter being matched: "$exclusive/", one like
	// "$history/1h/", or "".
	Prefix string
	// Replaying reports whether the subscription requested history and has not received all of it yet.
	Replaying bool
	// At is when the subscription was created or last replaced. For one restored after a restart, it is when
	// its client was last connected.
	At time.Time
	// Connected reports whether the subscriber has a connection.
	Connected bool
	// Inline reports whether the subscriber is this process.
	Inline bool
	// Denied reports, if the query has a Topic, whether the ACL withholds that topic's messages from this
	// subscription even though its filter matches.
	Denied bool
}

// SubscriptionOrder is the sort order of a subscription listing.
type SubscriptionOrder int

const (
	// SubscriptionsAnyOrder is stable while the server runs, and the cheapest.
	SubscriptionsAnyOrder SubscriptionOrder = iota
	// SubscriptionsByTime lists the oldest first. Each page scans all subscriptions that match the query.
	SubscriptionsByTime
)

// SubscriptionQuery selects the subscriptions to list: by ClientID, by Topic, by both, or by Filter. With
// none of these, it lists the subscriptions of all sessions, but no in-process ones.
type SubscriptionQuery struct {
	// After is the Next of the previous page, or "" for the first page.
	After string
	// Limit is the page size, at most 10,000; 0 means 100.
	Limit int
	// Offset skips subscriptions, as an alternative to After, in SubscriptionsByTime.
	Offset int
	Order  SubscriptionOrder
	// ClientID selects the subscriptions of one session.
	ClientID string
	// Filter selects the subscriptions with exactly this filter, $share included.
	Filter string
	// Topic selects the subscriptions that match this Topic Name, that is, all possible receivers of a
	// message on it. All subscribers of a shared subscription are listed, although only one receives each
	// message.
	Topic string
	// Search selects filters and ClientIDs that contain it, ignoring case.
	Search string
	// Tenant, if not empty, narrows the selection to the sessions of one tenant. Search then applies to local names.
	Tenant string
}

// SubscriptionPage is one page of a listing.
type SubscriptionPage struct {
	Subscriptions []SubscriptionInfo
	// Next is the cursor for the next page, or "" on the last page.
	Next string
	// Total is the number of subscriptions that match the query, or -1 if counting them would require
	// scanning every session, as it can after the first page for a Topic.
	Total int
}

// Subscriptions lists subscriptions page by page.
func (s *Server) Subscriptions(q SubscriptionQuery) (SubscriptionPage, error) {
	if err := s.loadForAccess(); err != nil {
		return SubscriptionPage{}, err
	}
	if err := q.validate(); err != nil {
		return SubscriptionPage{}, err
	}
	after, err := s.parseCursor(q.After, int(q.Order))
	if err != nil {
		return SubscriptionPage{}, err
	}
	limit, offset := pageSize(q.Limit), 0
	if q.Order == SubscriptionsByTime {
		offset = max(0, q.Offset)
	}
	list := subscriptionList{
		limit: offset + limit + 1, after: after, order: q.Order, search: strings.ToLower(q.Search), tenant: q.Tenant,
	}
	switch {
	case q.ClientID != "":
		if sess := s.registry.find(q.ClientID); sess != nil {
			list.session(sess, q.Topic)
		}
	case q.Filter != "":
		filter := cmp.Or(s.Prefixes().ParseFilter(q.Filter).Topic, q.Filter)
		s.index.Values(filter, func(_ uint64, sub *subscription) bool {
			if sub.filter == q.Filter {
				list.entry(sub)
			}
			return true
		})
	case q.Topic != "":
		list.matching(s, q.Topic)
	default:
		list.server(s, "")
	}
	return list.page(s, &q, limit, offset), nil
}

func (q *SubscriptionQuery) validate() error {
	if q.Filter != "" && q.ClientID+q.Topic != "" {
		return fmt.Errorf("list subscriptions: a filter cannot be combined with a client ID or a topic")
	}
	if q.Topic != "" {
		if err := topics.ValidName(q.Topic); err != nil {
			return fmt.Errorf("list subscriptions: topic %q: %w", q.Topic, err)
		}
	}
	if q.Filter != "" {
		if err := topics.ValidFilter(q.Filter); err != nil {
			return fmt.Errorf("list subscriptions: filter %q: %w", q.Filter, err)
		}
	}
	return nil
}

// matching adds the subscriptions that match a topic. If they are too many to sort for each page, they are listed by shard, and
// the later pages continue one scan of the sessions.
func (l *subscriptionList) matching(s *Server, topic string) {
	ordered := l.order != SubscriptionsAnyOrder
	if !ordered && l.after != nil && l.after.N > 0 {
		l.server(s, topic)
		return
	}
	matches := s.tenants.trueMatches(s.index.Match(topic, nil), topic)
	if !ordered && len(matches) > maximumPage && (l.after == nil || l.after.N < 0) {
		l.shards = s.registry
	}
	for _, sub := range matches {
		l.entry(sub)
	}
}

// server adds the subscriptions of all sessions, starting at the cursor. topic is as for session.
func (l *subscriptionList) server(s *Server, topic string) {
	ordered := l.order != SubscriptionsAnyOrder
	first := 0
	if l.shards = s.registry; !ordered && l.after != nil {
		first = int(min(max(l.after.N-1, 0), registryShards))
	}
	var shard []*session
	appendShard := s.shardReader(l.tenant)
	for i := first; i < registryShards; i++ {
		shard = appendShard(shard[:0], i)
		for _, sess := range shard {
			l.session(sess, topic)
		}
		if !ordered && l.full() {
			l.partial = true
			return
		}
	}
	l.partial = !ordered
}

// subscriptionList collects the subscriptions for one page, in sort order.
type subscriptionList struct {
	selection[*subscription]
	shards  *registry // if not nil, the list is sorted by shard before ClientID
	order   SubscriptionOrder
	search  string // in lower case
	tenant  string
	total   int
	partial bool // total is incomplete
}

// session adds the subscriptions of a session that match a topic, or all of them if topic is "".
func (l *subscriptionList) session(s *session, topic string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.subscriptions.all(func(sub *subscription) {
		if _, filter, _ := topics.SplitShare(sub.plain()); topic == "" || (topics.Match(filter, topic) && !sub.isFalseMatch(topic)) {
			l.add(sub)
		}
	})
}

// entry adds an entry of the topic index or, for a shared subscription, its subscribers.
func (l *subscriptionList) entry(sub *subscription) {
	if sub.group == nil {
		l.add(sub)
		return
	}
	for _, m := range sub.group.subscribers.all() {
		l.add(m)
	}
}

// finds reports whether the search text is in a subscription's filter or ClientID.
func (l *subscriptionList) finds(sub *subscription, clientID string) bool {
	filter := sub.filter
	if l.tenant != "" {
		filter, _ = sub.session.tenant().ns.Local(filter) //arch:ok not a time
		_, clientID = SplitClientID(clientID)
	}
	return strings.Contains(strings.ToLower(filter), l.search) || strings.Contains(strings.ToLower(clientID), l.search)
}

func (l *subscriptionList) add(sub *subscription) {
	if !sub.session.isOfTenant(l.tenant) {
		return
	}
	at := rank{Filter: sub.filter}
	if sub.session != nil {
		if at.ID = sub.session.clientID; l.shards != nil {
			at.N = int64(l.shards.shardNumber(at.ID)) + 1
		}
	} else if sub.inline != nil {
		at.N = -int64(sub.inline.key)
	}
	if l.search != "" && !l.finds(sub, at.ID) {
		return
	}
	l.total++
	if l.order == SubscriptionsByTime {
		at.N = int64(sub.at)
	}
	l.offer(at, sub)
}

func (l *subscriptionList) page(s *Server, q *SubscriptionQuery, limit, offset int) SubscriptionPage {
	list := l.sorted()
	list = list[min(offset, len(list)):]
	page := SubscriptionPage{Total: l.total}
	if l.partial {
		page.Total = -1
	}
	if len(list) > limit {
		list = list[:limit]
		page.Next = s.cursor(int(q.Order), list[limit-1].at)
	}
	page.Subscriptions = make([]SubscriptionInfo, len(list))
	for i := range list {
		sub := list[i].value
		page.Subscriptions[i] = sub.info(s)
		page.Subscriptions[i].Denied = q.Topic != "" && !sub.delivers(q.Topic)
	}
	return page
}

// info describes the subscription, which is immutable once others can see it.
func (sub *subscription) info(s *Server) SubscriptionInfo {
	share, _, _ := topics.SplitShare(sub.filter)
	info := SubscriptionInfo{
		Filter: sub.filter, QoS: sub.qos, NoLocal: sub.noLocal,
		RetainAsPublished: sub.retainAsPublished, RetainHandling: sub.retainHandling,
		SubscriptionID: sub.id, ShareName: share, At: s.clock.Wall(sub.at),
		Prefix: sub.filter[:sub.prefix], Replaying: sub.replay != nil && sub.replay.running.Load(),
	}
	if sub.session == nil {
		info.Inline = true
		return info
	}
	info.ClientID, info.Connected = sub.session.clientID, sub.session.current() != nil
	return info
}
