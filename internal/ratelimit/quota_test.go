package ratelimit

import (
	"net/netip"
	"testing"
)

func TestQuota(t *testing.T) {
	t.Parallel()
	one, same := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2")
	other, third := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	type enter struct {
		addr netip.Addr
		n    int
		want bool
	}
	for _, tt := range []struct {
		name      string
		each, all int
		enters    []enter
	}{
		{"none is bounded", 0, 0, []enter{{one, 1000, true}}},
		{"each", 2, 0, []enter{{one, 1, true}, {same, 1, true}, {one, 1, false}, {same, 1, false}, {other, 2, true}, {netip.Addr{}, 1000, true}}},
		{"all", 0, 9, []enter{{one, 5, true}, {one, 1, false}, {other, 3, true}, {third, 1, false}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			p := Quota{Each: tt.each, All: tt.all}
			for range 2 { // the second time as the first: all have left
				for i, e := range tt.enters {
					if p.Enter(e.addr, e.n) != e.want {
						t.Errorf("%d for %v, as number %d: within the bounds %t, want %t", e.n, e.addr, i+1, !e.want, e.want)
					}
				}
				for _, e := range tt.enters {
					p.Leave(e.addr, e.n)
				}
			}
			if len(p.taken) != 0 || p.sum != 0 {
				t.Errorf("who has left is remembered: %v, %d", p.taken, p.sum)
			}
		})
	}
}
