package mqtt

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrBadCursor is returned for a cursor that was not issued by this server instance, or was issued for
// another sort order.
var ErrBadCursor = errors.New("mqtt: the cursor does not belong to this listing; start again without a cursor")

// The default and maximum number of items on a page.
const (
	defaultPage = 100
	maximumPage = 10_000
)

func pageSize(limit int) int {
	if limit <= 0 {
		return defaultPage
	}
	return min(limit, maximumPage)
}

// rank is a position in a listing, ordered by number, then ClientID, then
// filter.
type rank struct {
	N      int64  `json:"n,omitempty"`
	ID     string `json:"i,omitempty"`
	Filter string `json:"f,omitempty"`
}

func (a rank) compare(b rank) int {
	return cmp.Or(cmp.Compare(a.N, b.N), strings.Compare(a.ID, b.ID), strings.Compare(a.Filter, b.Filter))
}

// cursorPayload is the decoded content of a cursor.
type cursorPayload struct {
	Run   int64 `json:"r"` // identifies the server instance by its start time
	Order int   `json:"o"`
	After rank  `json:"a"`
}

func (s *Server) cursor(order int, after rank) string {
	b, err := json.Marshal(cursorPayload{s.started.UnixNano(), order, after}) //arch:ok it names the run
	if err != nil {
		return "" // cannot happen: numbers and strings always encode
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// parseCursor returns the position that a cursor encodes, or nil for an empty cursor.
func (s *Server) parseCursor(text string, order int) (*rank, error) {
	if text == "" {
		return nil, nil //nolint:nilnil // no cursor is the beginning
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadCursor, err)
	}
	var c cursorPayload
	if err := json.Unmarshal(b, &c); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadCursor, err)
	}
	if c.Run != s.started.UnixNano() || c.Order != order { //arch:ok the same
		return nil, ErrBadCursor
	}
	return &c.After, nil
}

// ranked is an item with its rank.
type ranked[T any] struct {
	at    rank
	value T
}

// selection keeps the first limit items in rank order (top-k), using memory for about twice that many, so
// that one page out of a million items does not need a list of a million.
type selection[T any] struct {
	limit int
	after *rank // items up to this rank are skipped; nil skips none
	list  []ranked[T]
	bound *rank // items from this rank on cannot be among the first; nil if unknown
}

func (sel *selection[T]) offer(at rank, value T) {
	if sel.after != nil && at.compare(*sel.after) <= 0 || sel.bound != nil && at.compare(*sel.bound) >= 0 {
		return
	}
	sel.list = append(sel.list, ranked[T]{at, value})
	if len(sel.list) >= 2*sel.limit+64 {
		sel.trim()
	}
}

func (sel *selection[T]) trim() {
	slices.SortFunc(sel.list, func(a, b ranked[T]) int { return a.at.compare(b.at) })
	if len(sel.list) > sel.limit {
		clear(sel.list[sel.limit:])
		sel.list = sel.list[:sel.limit]
	}
	if len(sel.list) == sel.limit && sel.limit > 0 {
		last := sel.list[sel.limit-1].at
		sel.bound = &last
	}
}

// full reports whether the selection holds at least limit items.
func (sel *selection[T]) full() bool { return len(sel.list) >= sel.limit }

// sorted returns the first items, in order.
func (sel *selection[T]) sorted() []ranked[T] {
	sel.trim()
	return sel.list
}
