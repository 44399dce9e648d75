package rest

import (
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// OptionalPageInput pages a list that is otherwise returned whole. It is exported for the same reason as PageInput.
type OptionalPageInput struct {
	Search string `query:"search" maxLength:"256" doc:"Return only entries that contain this string. Case-insensitive."`
	Cursor string `query:"cursor" maxLength:"200000" doc:"The value of next from the previous page."`
	Limit  int    `query:"limit" minimum:"0" maximum:"1000" doc:"The maximum number of results. Default: all."`
}

// PageInfo is the part of a response that describes such a page.
type PageInfo struct {
	Next  string `json:"next,omitzero" doc:"The cursor for the next page. Omitted on the last page."`
	Total int    `json:"total" doc:"The number of matches on all pages."`
}

// pageOf returns a page of the matches, in the order of their unique keys. Without a limit, it keeps their order.
func pageOf[T any](in *OptionalPageInput, matches []T, key func(*T) string) ([]T, PageInfo, error) {
	page, info := []T{}, PageInfo{Total: len(matches)}
	after, valid := strings.CutSuffix(in.Cursor, "/")
	switch {
	case in.Cursor != "" && (!valid || in.Limit == 0):
		return nil, info, problemOf(mqtt.ErrBadCursor)
	case in.Limit == 0:
		return append(page, matches...), info, nil
	}
	type keyed struct {
		key   string
		index int
	}
	var later []keyed
	for i := range matches {
		if k := key(&matches[i]); k > after {
			later = append(later, keyed{k, i})
		}
	}
	slices.SortFunc(later, func(a, b keyed) int { return strings.Compare(a.key, b.key) })
	if len(later) > in.Limit {
		later, info.Next = later[:in.Limit], later[in.Limit-1].key+"/"
	}
	for _, k := range later {
		page = append(page, matches[k.index])
	}
	return page, info, nil
}
