package mqtt

import (
	"hash/maphash"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// plain returns the subscription's filter without an $exclusive/ or $history/<time>/ prefix. A $share prefix
// stays.
func (sub *subscription) plain() string { return sub.filter[sub.prefix:] }

// indexKey identifies the subscription among those with the same plain filter. A session may have several,
// with different prefixes.
func (sub *subscription) indexKey() uint64 {
	if sub.prefix == 0 {
		return sub.session.key
	}
	type identity struct {
		session uint64
		prefix  string
	}
	return maphash.Comparable(hashSeed, identity{sub.session.key, sub.filter[:sub.prefix]}) | 1<<63 // no session key has the top bit set
}

// prefixOf returns the length of the prefix that plain strips from a filter.
func (s *Server) prefixOf(filter string) uint16 {
	p := s.Prefixes().ParseFilter(filter)
	if p.Shared() || p.Topic == "" {
		return 0
	}
	return uint16(len(p.Prefix))
}

// hasHistoryPrefix reports whether a subscription's filter starts with $history/<time>/.
func (s *Server) hasHistoryPrefix(sub *subscription) bool {
	return sub.prefix > 0 && s.Prefixes().ParseFilter(sub.filter).Kind == topics.HistoryPrefix
}

// filterRequest is one filter of a SUBSCRIBE, with the extensions that it requests: exclusivity or history.
type filterRequest struct {
	plain     packets.Subscription
	prefix    uint16
	exclusive bool
	replay    *replay // nil: no history
}

// parseFilterRequest parses a filter's prefix, and the User Property that requests history.
func (c *Client) parseFilterRequest(wanted packets.Subscription, properties *packets.Properties) (w filterRequest, err error) {
	s := c.server
	if w.plain = wanted; c.isCollector || topics.ValidFilter(wanted.Filter) != nil { // grant rejects an invalid filter
		return w, nil
	}
	prefixes := s.Prefixes()
	parsed := prefixes.ParseFilter(wanted.Filter)
	w.prefix = s.prefixOf(wanted.Filter)
	w.plain.Filter, w.exclusive = wanted.Filter[w.prefix:], w.prefix > 0 && parsed.Kind == topics.ExclusivePrefix
	since, asked := requestedHistory(parsed, properties)
	asked = asked && prefixes&topics.HistoryPrefix != 0
	switch rest := prefixes.ParseFilter(w.plain.Filter); {
	case rest.Shared() && (asked || w.prefix > 0):
		return w, protocolErrorf(packets.ErrTopicFilterInvalid, "a shared subscription cannot be exclusive or request message history")
	case rest.Kind == topics.HistoryPrefix && rest.Topic == "":
		return w, protocolErrorf(packets.ErrTopicFilterInvalid, "the topic filter is missing; use a filter such as $history/1h/sensors/#")
	case s.prefixOf(w.plain.Filter) > 0:
		return w, protocolErrorf(packets.ErrTopicFilterInvalid, "$exclusive/ and $history/ cannot be combined; request history with the User Property instead")
	}
	if asked {
		if w.replay, err = s.newRequestedReplay(since); err != nil {
			return w, protocolErrorf(packets.ErrTopicFilterInvalid, "history: %v", err)
		}
	}
	return w, nil
}

func requestedHistory(filter topics.Parsed, properties *packets.Properties) (since string, asked bool) {
	if filter.Kind == topics.HistoryPrefix {
		return filter.Argument, true
	}
	for _, p := range properties.User {
		if p.Key == HistoryProperty {
			return p.Value, true
		}
	}
	return "", false
}
