package rest

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

type listHistoryInput struct {
	PageInput
	PeriodInput
	Filter string `query:"filter" maxLength:"65535" default:"#"`
	Order  string `query:"order" enum:"newest,oldest" default:"newest" doc:"Which messages come first."`
}

// historyPage is a page of recorded messages.
type historyPage struct {
	Messages []*historyLine `json:"messages" nullable:"false"`
	Next     string         `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page. Other pages may be short."`
}

const (
	historyPageBytes = 4 << 20 // of payloads, after which a page is cut off
	// historyWindow is the most messages that one step of a backward search reads.
	historyWindow = 5000
)

// historyListing collects a page. Its cursor is the time of the last message, in microseconds.
type historyListing struct {
	server *mqtt.Server
	view   tenantView
	limit  int

	messages []*mqtt.HistoryMessage
	bytes    int
	more     bool
}

func (api *historyAPI) listMessages(ctx context.Context, in *listHistoryInput) (*body[historyPage], error) {
	l := historyListing{server: api.server, view: viewOf(ctx), limit: in.Limit}
	q, err := in.query(l.view.selector(in.Filter), time.Now())
	if err != nil {
		return nil, err
	}
	last, err := strconv.ParseInt(in.Cursor, 10, 64)
	switch {
	case in.Cursor == "":
	case err != nil || last <= 0:
		return nil, problemOf(mqtt.ErrBadCursor)
	case in.Order == "oldest":
		q.From = time.UnixMicro(last + 1)
	default:
		q.To = time.UnixMicro(last)
	}
	if in.Order == "oldest" {
		err = l.read(ctx, q, l.add)
	} else {
		err = l.addNewest(ctx, q)
	}
	if err != nil {
		return nil, problemOf(err)
	}
	page := historyPage{Messages: []*historyLine{}}
	for _, m := range l.messages {
		page.Messages = append(page.Messages, l.view.historyLine(m))
	}
	if l.more {
		page.Next = strconv.FormatInt(l.messages[len(l.messages)-1].At.UnixMicro(), 10)
	}
	return respond(page), nil
}

// read skips what the caller may not read.
func (l *historyListing) read(ctx context.Context, q mqtt.HistoryQuery, f func(*mqtt.HistoryMessage) bool) error {
	return l.server.ReadMessageHistory(ctx, q, func(m *mqtt.HistoryMessage) bool { return !l.view.mayRead(m.Topic) || f(m) })
}

// add reports whether the page had room for a message.
func (l *historyListing) add(m *mqtt.HistoryMessage) bool {
	if l.more = len(l.messages) == l.limit || l.bytes >= historyPageBytes; !l.more {
		l.messages, l.bytes = append(l.messages, m), l.bytes+len(m.Payload)
	}
	return !l.more
}

// addNewest searches backward, although a history can only be read forward. It reads one window of time after the other,
// doubles the next one, and halves one that has too much.
func (l *historyListing) addNewest(ctx context.Context, q mqtt.HistoryQuery) error {
	end := l.server.MessageHistoryTime().Add(time.Microsecond)
	start := end
	for _, h := range l.server.MessageHistories() {
		if !h.Oldest.IsZero() && h.Oldest.Before(start) {
			start = h.Oldest
		}
	}
	start = slices.MaxFunc([]time.Time{start, q.From}, time.Time.Compare)
	if !q.To.IsZero() && q.To.Before(end) {
		end = q.To
	}
	for span := time.Second; end.After(start) && !l.more; {
		q.From, q.To = end.Add(-min(span, end.Sub(start))), end
		var window []*mqtt.HistoryMessage
		bytes, fits := 0, true
		if err := l.read(ctx, q, func(m *mqtt.HistoryMessage) bool {
			fits = span <= time.Microsecond || len(window) < historyWindow && bytes < 2*historyPageBytes
			window, bytes = append(window, m), bytes+len(m.Payload)
			return fits
		}); err != nil {
			return err
		}
		if !fits {
			span = max(time.Microsecond, (q.To.Sub(q.From) / 2).Truncate(time.Microsecond))
			continue
		}
		for i := len(window) - 1; i >= 0 && !l.more; i-- {
			l.add(window[i])
		}
		end, span = q.From, 2*span
	}
	return nil
}
