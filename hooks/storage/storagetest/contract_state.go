package storagetest

import (
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

func will() *packets.Will {
	w := &packets.Will{Topic: "will/ä", Payload: []byte("gone"), QoS: 2, Retain: true}
	w.Properties = packets.Properties{WillDelayInterval: 30, ContentType: "text", User: []packets.UserProperty{{Key: "k", Value: "v"}, {Key: "k", Value: ""}}}
	w.Properties.Set(packets.PropMessageExpiryInterval)
	return w
}

// sessions returns sample records, with all fields set and with none.
func sessions() []mqtt.StoredSession {
	return []mqtt.StoredSession{
		{Session: 1, ClientID: "nothing"},
		{
			Session: 2, ClientID: "everything", Username: "user", Version: packets.V5, SessionExpiryInterval: math.MaxUint32,
			DisconnectedAt: time.Unix(1_700_000_000, 123), Will: will(), SentBefore: math.MaxUint64,
			Listener: "public", Remote: mqtt.Remote{AddrPort: netip.MustParseAddrPort("[2001:db8::1]:1883")},
		},
		{Session: math.MaxUint32 + 7, ClientID: "", Version: packets.V311, Will: &packets.Will{Topic: "t"}, Remote: mqtt.Remote{Local: true}},
		{Session: 255, ClientID: strings.Repeat("c", 65535), Username: strings.Repeat("u", 65535)},
		{Session: 256, ClientID: "x\xffy", Will: &packets.Will{Topic: "big", Payload: make([]byte, 65535)}},
	}
}

func testEmpty(t *testing.T, store mqtt.Store) {
	if err := store.Err(); err != nil {
		t.Errorf("Err: %v", err)
	}
	state := load(t, store)
	if len(state.Sessions)+len(state.Subscriptions)+len(state.Received)+len(state.Retained) > 0 || state.Totals != nil || !state.At.IsZero() {
		t.Errorf("Load of an empty store: %+v", state)
	}
	if state.NextSession == 0 {
		t.Error("NextSession is 0")
	}
	if list := queue(t, store, 1, 0, math.MaxUint64); len(list) > 0 {
		t.Errorf("queue of nobody: %v", list)
	}
	first, last, err := store.QueueEnds(1)
	if zero := (mqtt.StoredReference{}); err != nil || !reflect.DeepEqual(first, zero) || !reflect.DeepEqual(last, zero) {
		t.Errorf("QueueEnds = %v, %v, %v", first, last, err)
	}
}

// equalSessions compares what is in the records and the times in them.
func equalSessions(t testing.TB, got, want []mqtt.StoredSession) {
	t.Helper()
	byNumber := func(a, b mqtt.StoredSession) int { return int(int64(a.Session - b.Session)) }
	got, want = slices.SortedFunc(slices.Values(got), byNumber), slices.SortedFunc(slices.Values(want), byNumber)
	if len(got) != len(want) {
		t.Errorf("%d sessions, want %d", len(got), len(want))
		return
	}
	for i, w := range want {
		g := got[i]
		if !g.DisconnectedAt.Equal(w.DisconnectedAt) {
			t.Errorf("session %d: disconnected at %v, want %v", w.Session, g.DisconnectedAt, w.DisconnectedAt)
		}
		if !sameWill(g.Will, w.Will) {
			t.Errorf("session %d: will %+v, want %+v", w.Session, g.Will, w.Will)
		}
		g.DisconnectedAt, w.DisconnectedAt, g.Will, w.Will = time.Time{}, time.Time{}, nil, nil
		if g != w {
			t.Errorf("session %.200v\nwant %.200v", fmt.Sprintf("%+v", g), fmt.Sprintf("%+v", w))
		}
	}
}

func sameWill(a, b *packets.Will) bool {
	if a == nil || b == nil {
		return a == b
	}
	pa, errA := a.Properties.Append(nil, packets.TypeWill)
	pb, errB := b.Properties.Append(nil, packets.TypeWill)
	return errA == nil && errB == nil && string(pa) == string(pb) &&
		a.Topic == b.Topic && string(a.Payload) == string(b.Payload) && a.QoS == b.QoS && a.Retain == b.Retain
}

func testSessions(t *testing.T, store mqtt.Store) {
	want := sessions()
	commit(t, store, func(tx mqtt.StoreTx) {
		for i := range want {
			tx.PutSession(&want[i])
		}
	})
	equalSessions(t, load(t, store).Sessions, want)
	want[1] = mqtt.StoredSession{Session: 2, ClientID: "everything", SentBefore: 9}
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.PutSession(&want[1])
		tx.DeleteSession(want[0].Session)
		tx.DeleteSession(12345)
	})
	state := load(t, store)
	equalSessions(t, state.Sessions, want[1:])
	if state.NextSession <= want[2].Session {
		t.Errorf("NextSession = %d is not above %d", state.NextSession, want[2].Session)
	}
}

func subscription(session uint64, filter string, set func(*mqtt.StoredSubscription)) mqtt.StoredSubscription {
	s := mqtt.StoredSubscription{
		Session: session, ClientID: fmt.Sprint("c", session),
		Filter: filter,
	}
	if set != nil {
		set(&s)
	}
	return s
}

func sortSubscriptions(list []mqtt.StoredSubscription) {
	slices.SortFunc(list, func(a, b mqtt.StoredSubscription) int {
		return strings.Compare(fmt.Sprintf("%020d%s", a.Session, a.Filter), fmt.Sprintf("%020d%s", b.Session, b.Filter))
	})
}

func testSubscriptions(t *testing.T, store mqtt.Store) {
	long := strings.Repeat("l/", 32767)
	want := []mqtt.StoredSubscription{
		subscription(1, "a/+/#", nil),
		subscription(1, "a", func(s *mqtt.StoredSubscription) { s.QoS, s.NoLocal, s.SubscriptionID = 1, true, 268_435_455 }),
		subscription(1, "$share/g/a", func(s *mqtt.StoredSubscription) { s.QoS, s.RetainAsPublished, s.RetainHandling = 2, true, 2 }),
		subscription(1, long, nil),
		subscription(1, long+"+", func(s *mqtt.StoredSubscription) { s.RetainHandling = 1 }),
		subscription(1, "c/#", func(s *mqtt.StoredSubscription) { s.RetainedUntil = 1 }),
		subscription(1, long+"#", func(s *mqtt.StoredSubscription) { s.RetainedUntil, s.RetainedAfter = math.MaxUint64, long+"x" }),
		subscription(2, "a", nil),
	}
	commit(t, store, func(tx mqtt.StoreTx) {
		for _, session := range []uint64{1, 2} {
			tx.PutSession(&mqtt.StoredSession{Session: session, ClientID: fmt.Sprint("c", session)})
		}
		for i := range want {
			tx.PutSubscription(want[i].Session, &want[i])
		}
	})
	check := func() {
		t.Helper()
		got := load(t, store).Subscriptions
		sortSubscriptions(got)
		sortSubscriptions(want)
		if !slices.Equal(got, want) {
			t.Errorf("subscriptions %.600v\nwant %.600v", fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	check()
	i := slices.IndexFunc(want, func(s mqtt.StoredSubscription) bool { return s.Filter == "a" && s.Session == 1 })
	want[i].QoS, want[i].NoLocal = 0, false
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.PutSubscription(1, &want[i])
		tx.DeleteSubscription(1, long)
		tx.DeleteSubscription(1, "not there")
	})
	want = slices.DeleteFunc(want, func(s mqtt.StoredSubscription) bool { return s.Filter == long })
	check()
	commit(t, store, func(tx mqtt.StoreTx) { tx.DeleteSession(1) })
	want = []mqtt.StoredSubscription{subscription(2, "a", nil)}
	check()
}

func testReceived(t *testing.T, store mqtt.Store) {
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.PutSession(&mqtt.StoredSession{Session: 1, ClientID: "c1"})
		tx.PutSession(&mqtt.StoredSession{Session: 2, ClientID: "c2"})
		for _, id := range []uint16{1, 255, 256, 65535} {
			tx.PutReceived(1, id)
		}
		tx.PutReceived(2, 7)
		tx.PutReceived(1, 1)
	})
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.DeleteReceived(1, 255)
		tx.DeleteReceived(2, 8)
	})
	got := load(t, store).Received
	slices.SortFunc(got, func(a, b mqtt.StoredReceived) int {
		return int(a.Session)<<16 + int(a.PacketID) - int(b.Session)<<16 - int(b.PacketID)
	})
	want := []mqtt.StoredReceived{{Session: 1, PacketID: 1}, {Session: 1, PacketID: 256}, {Session: 1, PacketID: 65535}, {Session: 2, PacketID: 7}}
	if !slices.Equal(got, want) {
		t.Errorf("received %v, want %v", got, want)
	}
}

// bodies returns sample messages, with all fields set and with none.
func bodies() []mqtt.StoredBody {
	return []mqtt.StoredBody{
		{Topic: "nothing"},
		{Topic: "every/thing", Payload: []byte("payload"), Properties: []byte("\x03\x00\x01t"), Origin: "publisher", QoS: 2, Retain: true, ExpiresAt: math.MaxInt64},
		{Topic: "past", Payload: []byte{0}, ExpiresAt: -1, QoS: 1},
		{Topic: strings.Repeat("long/", 13107), Payload: []byte("1"), Origin: strings.Repeat("o", 65535)},
		{Topic: strings.Repeat("long/", 13106), Payload: make([]byte, 300_000)},
		{Topic: "$SYS/ä", Properties: []byte("p")},
	}
}

func testRetained(t *testing.T, store mqtt.Store) {
	want := bodies()
	commit(t, store, func(tx mqtt.StoreTx) {
		for i := range want {
			want[i].Seq = uint64(i) << 20
			tx.Retain(&want[i])
		}
	})
	check := func() {
		t.Helper()
		got := load(t, store).Retained
		byTopic := func(a, b mqtt.StoredBody) int { return strings.Compare(a.Topic, b.Topic) }
		slices.SortFunc(got, byTopic)
		slices.SortFunc(want, byTopic)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("retained %.600v\nwant %.600v", fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	check()
	gone := want[3].Topic
	commit(t, store, func(tx mqtt.StoreTx) {
		tx.Unretain(gone)
		tx.Unretain("not there")
		want[0].Payload = []byte("again")
		tx.Retain(&want[0])
	})
	want = slices.DeleteFunc(want, func(b mqtt.StoredBody) bool { return b.Topic == gone })
	check()
}

func testTotals(t *testing.T, store mqtt.Store) {
	at := time.Unix(1_800_000_000, 987_654_321)
	commit(t, store, func(tx mqtt.StoreTx) { tx.PutTotals(at.Add(-time.Hour), nil) })
	if state := load(t, store); state.Totals != nil || !state.At.Equal(at.Add(-time.Hour)) {
		t.Errorf("totals %v at %v", state.Totals, state.At)
	}
	want := &mqtt.Stats{Version: "1", BytesReceived: 1 << 40, Dropped: map[string]int64{"expired": 3}}
	commit(t, store, func(tx mqtt.StoreTx) { tx.PutTotals(at, want) })
	state := load(t, store)
	if !state.At.Equal(at) || !reflect.DeepEqual(state.Totals, want) {
		t.Errorf("totals %+v at %v", state.Totals, state.At)
	}
}
