package mqtt

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/duration"
	"github.com/linnetmq/linnet/mqtt/internal/history"
)

// HistoryQuery selects messages from the message histories.
type HistoryQuery struct {
	// Filter is a Topic Filter, without $share.
	Filter string
	// From and To select messages with From <= At < To. Zero means unbounded.
	From, To time.Time
	// Last, if not 0, narrows the selection to the last Last messages of each topic. If that covers too many
	// topics, the query fails with ErrHistoryTopics before returning any message.
	Last int
}

// MaximumHistoryTopics is the default of Capabilities.MaximumHistoryTopics.
const MaximumHistoryTopics = 250_000

// ErrHistoryTopics is matched by the error for a HistoryQuery whose Last covers more topics than
// Capabilities.MaximumHistoryTopics or the memory budget allow.
var ErrHistoryTopics = history.ErrTooManyTopics

// HistoryMessage is a message read from a history.
type HistoryMessage struct {
	Message
	// At is when the message was published, to the microsecond. It is unique among the messages published at
	// one server, and increases unless the clock was set back by more than a day.
	At time.Time
}

// ParseHistoryQuery parses a value of the User Property "history". That is a duration before now, such as
// 90s, 1h30m or 7d; an RFC 3339 time, or a day in UTC such as 2026-12-21; or the number of messages per
// topic. It sets From or Last.
func ParseHistoryQuery(text string, now time.Time) (HistoryQuery, error) {
	if n, err := strconv.ParseUint(text, 10, 30); err == nil && n > 0 {
		return HistoryQuery{Last: int(n)}, nil
	}
	if d, ok := parseAge(text); ok {
		return HistoryQuery{From: now.Add(-d)}, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil { //arch:ok a date that somebody asks for
			return HistoryQuery{From: t}, nil
		}
	}
	return HistoryQuery{}, fmt.Errorf("%.40q is not a duration such as 1h or 7d, a timestamp such as 2026-12-21T10:00:00Z, or a number of messages", text)
}

// parseAge is duration.Parse, limited to 65535 days. It rejects "1d+1h" and "1d0".
func parseAge(text string) (time.Duration, bool) {
	if days, rest, found := strings.Cut(text, "d"); found {
		if _, err := strconv.ParseUint(days, 10, 16); err != nil || rest == "0" || strings.ContainsAny(rest, "+-") {
			return 0, false
		}
	}
	return duration.Parse(text) //arch:ok a duration, not a time of day
}

// ReadMessageHistory calls f for the messages that match q and were recorded before the call, oldest first,
// until f returns false. ACLs do not apply. f may keep the message and may be slow; it blocks nothing else.
func (s *Server) ReadMessageHistory(ctx context.Context, q HistoryQuery, f func(*HistoryMessage) bool) error {
	if err := validPlainFilter(q.Filter); err != nil {
		return fmt.Errorf("read history of %.200q: %w", q.Filter, err)
	}
	if err := s.prepare(); err != nil {
		return fmt.Errorf("read history of %q: %w", q.Filter, err)
	}
	start := s.histories.Latest()
	after, until := max(0, history.TimeOf(q.From)-1), start
	if !q.To.IsZero() {
		until = min(until, history.TimeOf(q.To)-1)
	}
	reader := s.histories.NewReader(q.Filter, start)
	reader.LimitToLast(q.Last, until)
	defer reader.Release()
	for after < until {
		page, reached, err := reader.Page(ctx, after, until)
		if errors.Is(err, ErrHistoryTopics) {
			s.histories.refused.Add(1)
		}
		if err != nil {
			return fmt.Errorf("read history of %q: %w", q.Filter, err)
		}
		for i := range page {
			if !f(&HistoryMessage{Message: messageOf(&page[i]), At: page[i].Time.Wall()}) {
				return nil
			}
		}
		after = reached
	}
	return nil
}

// messageOf returns the message of a history entry.
func messageOf(e *history.Entry) Message {
	m := e.Message()
	return Message{Topic: m.Topic, Payload: m.Payload, QoS: m.QoS, Retain: m.Retain, Origin: m.Publisher, properties: m.Properties, expires: m.Expires}
}

// DeleteMessageHistory deletes the messages on topics that match a filter from all histories. It returns the
// number deleted, even after an error. Retained messages and messages queued for a session are not affected.
func (s *Server) DeleteMessageHistory(ctx context.Context, filter string) (deleted int64, err error) {
	return s.DeleteMessageHistoryUntil(ctx, filter, s.MessageHistoryTime())
}

// MessageHistoryTime returns a time that separates the messages recorded so far from all later ones, even if the clock changes.
func (s *Server) MessageHistoryTime() time.Time {
	s.loadOrLog()
	return s.histories.Latest().Wall()
}

// DeleteMessageHistoryUntil is like DeleteMessageHistory, but keeps what was recorded after a MessageHistoryTime.
func (s *Server) DeleteMessageHistoryUntil(ctx context.Context, filter string, until time.Time) (deleted int64, err error) {
	if err = errors.Join(validPlainFilter(filter), s.prepare()); err == nil {
		deleted, err = s.histories.DeleteUntil(ctx, filter, history.TimeOf(until))
	}
	if err != nil {
		return deleted, fmt.Errorf("delete history of %.200q: %w", filter, err)
	}
	return deleted, nil
}

// CountMessageHistory returns how many messages DeleteMessageHistoryUntil would delete.
func (s *Server) CountMessageHistory(ctx context.Context, filter string, until time.Time) (n int64, err error) {
	if err = errors.Join(validPlainFilter(filter), s.prepare()); err == nil {
		n, err = s.histories.Count(ctx, filter, history.TimeOf(until))
	}
	if err != nil {
		return 0, fmt.Errorf("count history of %.200q: %w", filter, err)
	}
	return n, nil
}

// CountBeyondLimits returns how many stored messages of the history with h's name would be deleted, or no longer be
// readable, if it had h's limits. With MaximumMessages, it reads the whole history.
func (s *Server) CountBeyondLimits(ctx context.Context, h MessageHistory) (n int64, err error) {
	h.MaximumBytes = h.SizeLimit()
	if err = s.prepare(); err == nil {
		n, err = s.histories.CountBeyond(ctx, history.Config(h))
	}
	if err != nil {
		return 0, fmt.Errorf("count history %q: %w", h.Name, err)
	}
	return n, nil
}
