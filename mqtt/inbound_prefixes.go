package mqtt

import (
	"hash/maphash"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// plain is the subscription's filter without $exclusive/ or $history/ and its time. $share stays.
func (sub *subscription) plain() string { return sub.filter[sub.prefix:] }

// indexKey identifies the subscription among those with its plain filter, of which a session may have several.
func (sub *subscription) indexKey() uint64 {
	if sub.prefix == 0 {
		return sub.session.key
	}
	type identity struct {
		session uint64
		prefix  string
	}
	return maphash.Comparable(hashSeed, identity{sub.session.key, sub.filter[:sub.prefix]}) | 1<<63 // which no session's key has
}

// prefixOf returns the length of what a filter has before its plain one.
func (s *Server) prefixOf(filter string) uint16 {
	p := s.Prefixes().ParseFilter(filter)
	if p.Shared() || p.Topic == "" {
		return 0
	}
	return uint16(len(p.Prefix))
}

// filterRequest is what a client asks of one filter beyond the specification.
type filterRequest struct {
	plain     packets.Subscription
	prefix    uint16
	exclusive bool
	replay    *replay // nil: no history
}

// parseFilterRequest reads the prefix of a filter, and the User Property that asks for history.
func (c *Client) parseFilterRequest(wanted packets.Subscription, properties *packets.Properties) (w filterRequest, err error) {
	s := c.server
	if w.plain = wanted; c.isCollector || topics.ValidFilter(wanted.Filter) != nil { // grant refuses it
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
		return w, protocolErrorf(packets.ErrTopicFilterInvalid, "a shared subscription can neither be exclusive nor have history")
	case rest.Kind == topics.HistoryPrefix && rest.Topic == "":
		return w, protocolErrorf(packets.ErrTopicFilterInvalid, "no filter follows: write one like $history/1h/sensors/#")
	case s.prefixOf(w.plain.Filter) > 0:
		return w, protocolErrorf(packets.ErrTopicFilterInvalid, "$exclusive/ and $history/ cannot be combined: ask for history with the User Property")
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
