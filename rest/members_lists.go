package rest

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

// listPage is a page of any listing.
type listPage[E any] struct {
	entries []E
	next    string
	total   *int
	partial []memberFailure
}

// pageOf is implemented by the response types of listings.
type pageOf[E any] interface{ list() listPage[E] }

// listing is a request for one page of a listing across all members. Each member responds with a P.
type listing[P pageOf[E], E any] struct {
	PageInput
	path    string
	query   url.Values       // without cursor and limit
	compare func(a, b E) int // the sort order that query requests; nil if unsorted
}

// mergeTimeout limits a merged page, for which members may be queried twice.
const mergeTimeout = memberTimeout + 900*time.Millisecond

// position is a cursor into one member's listing, and the number of entries to fetch from there.
type position struct {
	member, cursor string
	limit          int
}

func (p position) String() string { return p.member + "/" + p.cursor }

func parsePosition(text string, limit int) position {
	member, cursor, _ := strings.Cut(text, "/") //arch:ok a cursor
	return position{member, cursor, limit}
}

// fetchAll returns the requested page. Only the first page has a total.
func (l *listing[P, E]) fetchAll(ctx context.Context, h *Handler, peers []string) (listPage[E], error) {
	members := append(slices.Clone(peers), h.memberName())
	slices.Sort(members)
	list := l.concatenated
	if l.compare != nil {
		list = l.merged
	}
	out := list(ctx, h, members)
	for _, o := range out.partial {
		if o.Member == h.memberName() && o.status == http.StatusUnprocessableEntity {
			return out, huma.Error422UnprocessableEntity(o.Reason)
		}
	}
	if l.Cursor != "" {
		out.total = nil
	}
	if out.entries == nil {
		out.entries = []E{}
	}
	return out, nil
}

// fetch returns the pages of the members that respond, in the order of positions.
func (l *listing[P, E]) fetch(ctx context.Context, h *Handler, positions []position) (pages []memberResult[listPage[E]], missing []memberFailure) {
	members, uris := make([]string, len(positions)), map[string]string{}
	for i, p := range positions {
		l.query.Set("cursor", p.cursor)
		l.query.Set("limit", strconv.Itoa(p.limit))
		members[i], uris[p.member] = p.member, l.path+"?"+l.query.Encode()
	}
	parts, missing := gatherEach[P](ctx, h, members, func(member string) string { return uris[member] })
	for _, p := range parts {
		pages = append(pages, memberResult[listPage[E]]{p.member, p.body.list()})
	}
	return pages, missing
}

// concatenated lists one member after another. Its cursor is a single position.
func (l *listing[P, E]) concatenated(ctx context.Context, h *Handler, members []string) (out listPage[E]) {
	first := parsePosition(l.Cursor, l.Limit)
	var positions []position
	for _, name := range members {
		if name == first.member {
			positions = append(positions, first)
		} else if name > first.member {
			positions = append(positions, position{member: name, limit: l.Limit})
		}
	}
	if first.cursor != "" && len(positions) > 1 { // in the middle of one member's listing, query only that member
		positions, out.next = positions[:1], positions[1].String()
	}
	pages, missing := l.fetch(ctx, h, positions)
	out.total, out.partial = totalOf(pages), missing
	for _, p := range pages {
		if len(out.entries)+len(p.body.entries) > l.Limit {
			out.next = position{member: p.member}.String()
			break
		}
		out.entries = append(out.entries, p.body.entries...)
		if p.body.next != "" {
			out.next = position{member: p.member, cursor: p.body.next}.String()
			break
		}
	}
	return out
}

// merged merges the members' sorted listings. Its cursor is a comma-separated list with the position of each
// member that has more entries.
//
// A member returns a cursor only for the end of its page. If only part of its page is used, the member is
// therefore queried again for exactly that part.
func (l *listing[P, E]) merged(ctx context.Context, h *Handler, members []string) (out listPage[E]) {
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	positions := l.positionsOf(members)
	pages, missing := l.fetch(ctx, h, positions)
	out.total = totalOf(pages)

	counts := l.countsOf(pages)
	var taken []memberResult[listPage[E]]
	var again []position
	for _, p := range pages {
		if n := counts[p.member]; n == len(p.body.entries) {
			taken = append(taken, p)
		} else if n > 0 {
			again = append(again, position{p.member, positions[indexOfMember(positions, p.member)].cursor, n})
		}
	}
	pages, late := l.fetch(ctx, h, again)
	taken, out.partial = append(taken, pages...), append(missing, late...)

	slices.SortFunc(taken, func(a, b memberResult[listPage[E]]) int { return strings.Compare(a.member, b.member) })
	for _, p := range taken {
		out.entries = append(out.entries, p.body.entries...)
		i := indexOfMember(positions, p.member)
		if positions[i].cursor = p.body.next; p.body.next == "" {
			positions = slices.Delete(positions, i, i+1)
		}
	}
	slices.SortStableFunc(out.entries, l.compare)
	if len(positions) > len(out.partial) { // otherwise only unresponsive members are left
		out.next = cursorOf(positions)
	}
	return out
}

// positionsOf parses the cursor of a merged listing.
func (l *listing[P, E]) positionsOf(members []string) (positions []position) {
	for _, name := range members {
		if l.Cursor == "" {
			positions = append(positions, position{member: name, limit: l.Limit})
		}
	}
	for text := range strings.SplitSeq(l.Cursor, ",") {
		if p := parsePosition(text, l.Limit); slices.Contains(members, p.member) && indexOfMember(positions, p.member) < 0 {
			positions = append(positions, p)
		}
	}
	return positions
}

// countsOf returns how many entries each member contributes to the merged page.
func (l *listing[P, E]) countsOf(pages []memberResult[listPage[E]]) map[string]int {
	var all []memberResult[E]
	for _, p := range pages {
		for _, e := range p.body.entries {
			all = append(all, memberResult[E]{p.member, e})
		}
	}
	slices.SortStableFunc(all, func(a, b memberResult[E]) int { return l.compare(a.body, b.body) })
	counts := map[string]int{}
	for _, e := range all[:min(len(all), l.Limit)] {
		counts[e.member]++
	}
	return counts
}

func indexOfMember(positions []position, member string) int {
	return slices.IndexFunc(positions, func(p position) bool { return p.member == member })
}

func cursorOf(positions []position) string {
	texts := make([]string, len(positions))
	for i, p := range positions {
		texts[i] = p.String()
	}
	return strings.Join(texts, ",")
}

// totalOf returns the sum of the pages' totals, or nil if a page has none.
func totalOf[E any](pages []memberResult[listPage[E]]) *int {
	total := 0
	for _, p := range pages {
		if p.body.total == nil {
			return nil
		}
		total += *p.body.total
	}
	return &total
}
