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
	partial []omission
}

// pageOf is the answer to a request for a listing.
type pageOf[E any] interface{ list() listPage[E] }

// listing is a request for a page of what all members have. Each of them answers with a P.
type listing[P pageOf[E], E any] struct {
	PageInput
	path    string
	query   url.Values       // without cursor and limit
	compare func(a, b E) int // the order that query asks for; nil: none
}

// listPatience is how long a page may take for which members are asked twice.
const listPatience = memberPatience + 900*time.Millisecond

// place is where a listing goes on at one member, and how many entries are wanted from there.
type place struct {
	member, cursor string
	limit          int
}

func (p place) String() string { return p.member + "/" + p.cursor }

func placeOf(text string, limit int) place {
	member, cursor, _ := strings.Cut(text, "/") //arch:ok a cursor
	return place{member, cursor, limit}
}

// ofAll returns the page. Only the first has a total.
func (l *listing[P, E]) ofAll(ctx context.Context, h *Handler, others []string) (listPage[E], error) {
	members := append(slices.Clone(others), h.ownName())
	slices.Sort(members)
	list := l.oneAfterAnother
	if l.compare != nil {
		list = l.merged
	}
	out := list(ctx, h, members)
	for _, o := range out.partial {
		if o.Member == h.ownName() && o.status == http.StatusUnprocessableEntity {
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

// ask returns the pages of those that answer, in the order of places.
func (l *listing[P, E]) ask(ctx context.Context, h *Handler, places []place) (pages []part[listPage[E]], missing []omission) {
	members, uris := make([]string, len(places)), map[string]string{}
	for i, p := range places {
		l.query.Set("cursor", p.cursor)
		l.query.Set("limit", strconv.Itoa(p.limit))
		members[i], uris[p.member] = p.member, l.path+"?"+l.query.Encode()
	}
	parts, missing := gatherEach[P](ctx, h, members, func(member string) string { return uris[member] })
	for _, p := range parts {
		pages = append(pages, part[listPage[E]]{p.member, p.body.list()})
	}
	return pages, missing
}

// oneAfterAnother lists member by member. Its cursor is a place.
func (l *listing[P, E]) oneAfterAnother(ctx context.Context, h *Handler, members []string) (out listPage[E]) {
	first := placeOf(l.Cursor, l.Limit)
	var places []place
	for _, name := range members {
		if name == first.member {
			places = append(places, first)
		} else if name > first.member {
			places = append(places, place{member: name, limit: l.Limit})
		}
	}
	if first.cursor != "" && len(places) > 1 { // the others are not asked for each page of this one
		places, out.next = places[:1], places[1].String()
	}
	pages, missing := l.ask(ctx, h, places)
	out.total, out.partial = totalOf(pages), missing
	for _, p := range pages {
		if len(out.entries)+len(p.body.entries) > l.Limit {
			out.next = place{member: p.member}.String()
			break
		}
		out.entries = append(out.entries, p.body.entries...)
		if p.body.next != "" {
			out.next = place{member: p.member, cursor: p.body.next}.String()
			break
		}
	}
	return out
}

// merged lists in one order. Its cursor has the place of each member that has more, separated by commas.
//
// A member has a cursor only for the end of its page. So one whose page belongs to this one only in part is
// asked again, for just that part.
func (l *listing[P, E]) merged(ctx context.Context, h *Handler, members []string) (out listPage[E]) {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()
	places := l.placesOf(members)
	pages, missing := l.ask(ctx, h, places)
	out.total = totalOf(pages)

	shares := l.sharesOf(pages)
	var taken []part[listPage[E]]
	var again []place
	for _, p := range pages {
		if n := shares[p.member]; n == len(p.body.entries) {
			taken = append(taken, p)
		} else if n > 0 {
			again = append(again, place{p.member, places[indexOfPlace(places, p.member)].cursor, n})
		}
	}
	pages, late := l.ask(ctx, h, again)
	taken, out.partial = append(taken, pages...), append(missing, late...)

	slices.SortFunc(taken, func(a, b part[listPage[E]]) int { return strings.Compare(a.member, b.member) })
	for _, p := range taken {
		out.entries = append(out.entries, p.body.entries...)
		i := indexOfPlace(places, p.member)
		if places[i].cursor = p.body.next; p.body.next == "" {
			places = slices.Delete(places, i, i+1)
		}
	}
	slices.SortStableFunc(out.entries, l.compare)
	if len(places) > len(out.partial) { // else only those are left that do not answer
		out.next = cursorOf(places)
	}
	return out
}

// placesOf returns where a merged listing goes on.
func (l *listing[P, E]) placesOf(members []string) (places []place) {
	for _, name := range members {
		if l.Cursor == "" {
			places = append(places, place{member: name, limit: l.Limit})
		}
	}
	for text := range strings.SplitSeq(l.Cursor, ",") {
		if p := placeOf(text, l.Limit); slices.Contains(members, p.member) && indexOfPlace(places, p.member) < 0 {
			places = append(places, p)
		}
	}
	return places
}

// sharesOf returns how many entries of each member's page are among the first of all.
func (l *listing[P, E]) sharesOf(pages []part[listPage[E]]) map[string]int {
	var all []part[E]
	for _, p := range pages {
		for _, e := range p.body.entries {
			all = append(all, part[E]{p.member, e})
		}
	}
	slices.SortStableFunc(all, func(a, b part[E]) int { return l.compare(a.body, b.body) })
	shares := map[string]int{}
	for _, e := range all[:min(len(all), l.Limit)] {
		shares[e.member]++
	}
	return shares
}

func indexOfPlace(places []place, member string) int {
	return slices.IndexFunc(places, func(p place) bool { return p.member == member })
}

func cursorOf(places []place) string {
	texts := make([]string, len(places))
	for i, p := range places {
		texts[i] = p.String()
	}
	return strings.Join(texts, ",")
}

// totalOf returns nil unless each page has one.
func totalOf[E any](pages []part[listPage[E]]) *int {
	total := 0
	for _, p := range pages {
		if p.body.total == nil {
			return nil
		}
		total += *p.body.total
	}
	return &total
}
