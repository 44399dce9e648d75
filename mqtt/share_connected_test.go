package mqtt

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// TestConnectedMembers plays a seeded random history of members that come, go, connect and
// disconnect: those that are connected are found each time, and nobody who has left.
func TestConnectedMembers(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(1, 2))
	s := New(nil)
	defer s.Close()
	online := s.newClient(nil, "l")
	subs := make([]*subscription, 50)
	for i := range subs {
		subs[i] = newShared(s, i)
	}
	s.joinShare(newShared(s, 99), nil) // the group is always there
	g := s.shares.find("$share/g/t")
	joined := map[*subscription]bool{}
	for round := range 5000 {
		i := rng.IntN(len(subs))
		sub := subs[i]
		switch action := rng.IntN(5); {
		case action == 0:
			sub.session.setOnline(online)
		case action < 3:
			sub.session.setOnline(nil)
		case !joined[sub]:
			s.joinShare(sub, nil)
			joined[sub] = true
		case action == 3:
			s.shares.leave(sub.filter, sub)
			delete(joined, sub)
		default: // it subscribes again
			subs[i] = &subscription{session: sub.session, filter: sub.filter}
			s.joinShare(subs[i], sub)
			delete(joined, sub)
			joined[subs[i]] = true
		}
		want := 0
		for sub := range joined {
			if sub.session.online.Load() != nil {
				want++
			}
		}
		found := map[*subscription]bool{}
		slots := g.connected(&s.shares)
		for i := range slots {
			m := slots[i].Load()
			if m.session.online.Load() != nil {
				found[m] = joined[m]
			}
		}
		if len(found) != want {
			t.Fatalf("round %d: %d connected members, want %d", round, len(found), want)
		}
		for m, ok := range found {
			if !ok {
				t.Fatalf("round %d: %s is no member", round, m.session.clientID)
			}
		}
	}
}

// BenchmarkSharePickMostlyOffline has one connected subscriber and many offline ones.
func BenchmarkSharePickMostlyOffline(b *testing.B) {
	for _, away := range []int{10, 500, 5000} {
		b.Run(fmt.Sprint("away=", away), func(b *testing.B) {
			s := New(nil)
			sub := newShared(s, away)
			sub.session.setOnline(s.newClient(nil, "l"))
			s.joinShare(sub, nil)
			for i := range away {
				s.joinShare(newShared(s, i), nil)
			}
			pub := &publication{router: &router{server: s}}
			for b.Loop() {
				if sub.group.pick(pub, "o", "t", 0, candidates{}) != sub {
					b.Fatal("another")
				}
			}
		})
	}
}
