package crash

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// The bounds of a member's return: until its filters are known, and for a publisher meanwhile.
const (
	filtersLimit = 5 * time.Second
	pubackLimit  = 4 * time.Second
)

// membersWithManyFilters gives member b the store of a broker with a million sessions, each with its own
// filter. It kills b, which must tell them all again, and then a, which must learn them again. Meanwhile
// a client of c publishes to some of the sessions.
func membersWithManyFilters(t *testing.T) {
	const sessions, a, b, c = 1_000_000, 0, 1, 2
	m := planMembers(t, new(Members))
	t.Cleanup(func() { m.close() })
	storeState(t, filepath.Join(m.serving(b).Dir, "store"), 0, sessions)
	if err := m.launch(); err != nil {
		t.Fatal(err)
	}
	m.awaitFilters(t, b, sessions, func() {})
	publisher := m.connect(t, c, "publisher")
	defer publisher.close()
	var owed []string
	for _, victim := range []int{b, a} {
		if err := errors.Join(m.end(victim), m.launch()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		down, answers, slowest := began, false, time.Duration(0) // down: when its API last did not answer
		m.awaitFilters(t, b, sessions, func() {
			if !answers { // a question waits while the store is loaded, and that wait is part of the start
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				_, err := m.status(ctx, victim)
				if cancel(); err != nil {
					down = time.Now()
				}
				answers = err == nil
			}
			id := clientAt(len(owed) * 7919 % sessions)
			owed, slowest = append(owed, id), max(slowest, command(t, publisher, id))
		})
		took := time.Since(down)
		t.Logf("member %s: started in %s, the filters were known %s later, the slowest PUBACK took %s", memberName(victim), down.Sub(began), took, slowest)
		if took > filtersLimit || slowest > pubackLimit {
			t.Errorf("that is more than %s, or %s", filtersLimit, pubackLimit)
		}
	}
	for _, id := range owed {
		device := m.connect(t, b, id)
		if pk, err := device.receive(); err != nil || pk.Type() != packets.TypePublish {
			t.Fatalf("%s gets %v, %v", id, pk, err)
		}
		device.close()
	}
	t.Logf("all %d messages have arrived", len(owed))
}

// awaitFilters calls meanwhile until knowFilters holds. On a busy machine a start takes minutes.
func (m *Members) awaitFilters(t *testing.T, of, filters int, meanwhile func()) {
	t.Helper()
	for began := time.Now(); !m.knowFilters(t.Context(), of, filters); {
		meanwhile()
		if err := wait(t.Context(), 100*time.Millisecond); err != nil || time.Since(began) > 10*time.Minute {
			t.Fatalf("the filters do not come\n%s", m.Log())
		}
	}
}

// knowFilters reports whether all members are linked, and the others have so many filters of one.
func (m *Members) knowFilters(ctx context.Context, of, filters int) bool {
	for i := range m.members {
		all, err := m.status(ctx, i)
		if err != nil || i != of && all[of].Link.Filters < filters || m.isLinked(ctx, i, false) != nil {
			return false
		}
	}
	return true
}

// connect connects a client with a durable session to a member.
func (m *Members) connect(t *testing.T, i int, clientID string) *link {
	t.Helper()
	conn, err := m.dialMember(t.Context(), i)
	if err != nil {
		t.Fatal(err)
	}
	l := newLink(conn, 1, packets.V311)
	exchange(t, l, &packets.Connect{Version: packets.V311, ClientID: clientID}, packets.TypeConnack)
	return l
}

// command publishes to a session of storeState, and returns how long the PUBACK took.
func command(t *testing.T, l *link, clientID string) time.Duration {
	t.Helper()
	began := time.Now()
	exchange(t, l, &packets.Publish{Topic: "commands/" + clientID + "/start", QoS: 1, PacketID: 1}, packets.TypePuback)
	return time.Since(began)
}

func exchange(t *testing.T, l *link, pk packets.Packet, answer packets.Type) {
	t.Helper()
	if err := l.send(pk); err != nil {
		t.Fatal(err)
	}
	if got, err := l.receive(); err != nil || got.Type() != answer {
		t.Fatalf("%s is answered by %v, %v", pk.Type(), got, err)
	}
}
