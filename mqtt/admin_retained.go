package mqtt

import (
	"fmt"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// RetainedMessage is the retained message of a topic.
type RetainedMessage struct {
	*Message
	// ExpiresAt is when it expires; zero means never.
	ExpiresAt time.Time
	// PublishedAt is when it was published. It is zero if that is unknown, as for a message stored by release 0.3.
	PublishedAt time.Time
}

// Packet returns a PUBLISH that would retain the message again, with the remainder of its Message Expiry
// Interval. It shares the message's slices.
func (m RetainedMessage) Packet() *packets.Publish {
	pk := &packets.Publish{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: true}
	pk.Properties, _ = m.Properties()
	if !m.ExpiresAt.IsZero() {
		left := max(0, time.Until(m.ExpiresAt))
		pk.Properties.MessageExpiryInterval = uint32((left + time.Second - 1) / time.Second)
		pk.Properties.Set(packets.PropMessageExpiryInterval)
	}
	return pk
}

// RetainedQuery selects the retained messages to list.
type RetainedQuery struct {
	// Filter selects by topic, "" means "#"; $SYS topics need "$SYS/#".
	Filter string
	// After is the Next of the previous page, or "" for the first page.
	After string
	// Limit is the page size, at most 10,000; 0 means 100.
	Limit int
}

// RetainedPage is one page of a listing, ordered by topic, with each topic
// directly followed by the topics below it.
type RetainedPage struct {
	Messages []RetainedMessage
	// Next is the cursor for the next page, or "" on the last page. A page may be shorter than Limit, or even
	// empty, and still not be the last.
	Next string
}

const (
	// scanRounds limits the work for one page to scanRounds * scanBudget messages.
	scanRounds = 256

	// maximumPageBytes is the total payload size at which a page is cut off.
	maximumPageBytes = 4 << 20
)

// Retained lists retained messages page by page.
func (s *Server) Retained(q RetainedQuery) (RetainedPage, error) {
	if err := s.loadForAccess(); err != nil {
		return RetainedPage{}, err
	}
	cur, err := s.retainedCursor(q.Filter)
	if err != nil {
		return RetainedPage{}, err
	}
	after, err := s.parseCursor(q.After, orderTopics+1)
	if err != nil {
		return RetainedPage{}, err
	}
	if after != nil {
		if after.ID != cur.parent && !strings.HasPrefix(after.ID, cur.prefix) { // the result would reveal topics outside the filter
			return RetainedPage{}, nil
		}
		cur.begun, cur.last = true, after.ID
	}
	var page RetainedPage
	var last string
	limit, bytes := pageSize(q.Limit), 0
	for range scanRounds + limit {
		m, done := cur.take(&s.retained, s.clock.Now())
		if done {
			return page, nil
		}
		if m == nil {
			last = cur.last
			continue
		}
		page.Messages = append(page.Messages, s.retainedMessage(cur.taken()))
		last = m.Topic
		if bytes += len(m.Payload); len(page.Messages) == limit || bytes >= maximumPageBytes {
			break
		}
	}
	page.Next = s.cursor(orderTopics+1, rank{ID: last})
	return page, nil
}

// EachRetained calls f for the retained messages that match a filter ("" means "#"), until f returns false.
// No lock is held while f runs, so it may be slow. Messages retained after EachRetained started are skipped.
func (s *Server) EachRetained(filter string, f func(RetainedMessage) bool) error {
	if err := s.loadForAccess(); err != nil {
		return err
	}
	cur, err := s.retainedCursor(filter)
	if err != nil {
		return err
	}
	for {
		m, done := cur.take(&s.retained, s.clock.Now())
		if done || m != nil && !f(s.retainedMessage(cur.taken())) {
			return nil
		}
	}
}

// RetainedMessage returns the retained message of a topic; ok is false if it
// has none.
func (s *Server) RetainedMessage(topic string) (m RetainedMessage, ok bool) {
	s.loadOrLog()
	s.retained.mu.RLock()
	defer s.retained.mu.RUnlock()
	e := s.retained.tree.get(topic)
	if e == nil || e.message.expired(s.clock.Now()) {
		return m, false
	}
	return s.retainedMessage(e), true
}

// ClearRetained removes the retained message of a topic the way a client does: it publishes an empty retained
// message, which subscribers receive and hooks see. If the topic has no retained message, cleared is false
// and nothing is published.
func (s *Server) ClearRetained(topic string) (cleared bool, err error) {
	if err := s.prepare(); err != nil {
		return false, fmt.Errorf("clear retained message: %w", err)
	}
	if _, ok := s.RetainedMessage(topic); !ok {
		return false, nil
	}
	if err := s.Publish(topic, nil, true, 0); err != nil {
		return false, fmt.Errorf("clear retained message: %w", err)
	}
	return true, nil
}

func (s *Server) retainedCursor(filter string) (*retainedCursor, error) {
	if filter == "" {
		filter = "#"
	}
	if err := topics.ValidFilter(filter); err != nil {
		return nil, fmt.Errorf("list retained messages: filter %q: %w", filter, err)
	}
	if _, _, shared := topics.SplitShare(filter); shared {
		return nil, fmt.Errorf("list retained messages: filter %q: shared subscriptions have no retained messages", filter)
	}
	return s.retained.cursor(new(subscription), filter, func() {}), nil
}

func (s *Server) retainedMessage(e *retainedMessage) RetainedMessage {
	m := e.message
	r := RetainedMessage{Message: m, PublishedAt: e.publishedAt()}
	if m.expires != 0 {
		r.ExpiresAt = s.clock.Wall(m.expires)
	}
	return r
}
