package rest

import (
	"context"
	"reflect"
)

// addStatsOfOthers makes this member's figures the sums over all members.
func (h *Handler) addStatsOfOthers(ctx context.Context, sum *statsView, others []string) {
	own := *sum
	parts, missing := gather[statsView](ctx, h, others, "/stats")
	sum.Members, sum.Partial = []string{h.ownName()}, missing
	for i := range parts {
		addFigures(reflect.ValueOf(sum).Elem(), reflect.ValueOf(&parts[i].body).Elem())
		sum.Members = append(sum.Members, parts[i].member)
	}
	// Each member has all retained messages.
	sum.UptimeSeconds, sum.Retained, sum.RetainedBytes = own.UptimeSeconds, own.Retained, own.RetainedBytes
}

// addFigures adds each number in more to the same one in sum, so that no new figure is forgotten here.
func addFigures(sum, more reflect.Value) {
	switch v := sum.Interface().(type) {
	case int64:
		sum.SetInt(v + more.Int())
	case [3]int64:
		for i := range v {
			addFigures(sum.Index(i), more.Index(i))
		}
	case map[string]int64:
		all := map[string]int64{}
		for _, m := range []reflect.Value{sum, more} {
			for name, n := range m.Seq2() {
				all[name.String()] += n.Int()
			}
		}
		sum.Set(reflect.ValueOf(all))
	case statsView, deliveriesView:
		for i := range sum.NumField() {
			addFigures(sum.Field(i), more.Field(i))
		}
	}
}
