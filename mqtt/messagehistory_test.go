package mqtt_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

var only5 = []packets.Version{packets.V5}

// keeping are the options of a server that keeps s/# within the bounds of h.
func keeping(h mqtt.MessageHistory) *mqtt.Options {
	h.Name, h.Filters = "sensors", []string{"s/#"}
	return &mqtt.Options{SysTopicResendInterval: -1, MessageHistories: []mqtt.MessageHistory{h}}
}

func askingFor(since string) packets.Properties {
	return packets.Properties{User: []packets.UserProperty{{Key: "history", Value: since}}}
}

// subscribeSince asks for history in the way of the client's version.
func subscribeSince(c *mqtttest.Client, v packets.Version, filter, since string, qos byte) packets.Code {
	if v != packets.V5 {
		return c.Subscribe("$history/"+since+"/"+filter, qos)
	}
	return c.SubscribeWith(askingFor(since), packets.Subscription{Filter: filter, QoS: qos})[0]
}

func (sc *scenario) keep(topic string, payloads ...string) {
	sc.t.Helper()
	for _, payload := range payloads {
		if err := sc.Publish(topic, []byte(payload), false, 1); err != nil {
			sc.t.Fatal(err)
		}
	}
}

func (sc *scenario) kept(q mqtt.HistoryQuery) (payloads []string) {
	sc.t.Helper()
	if err := sc.ReadMessageHistory(sc.t.Context(), q, func(m *mqtt.HistoryMessage) bool {
		payloads = append(payloads, string(m.Payload))
		return true
	}); err != nil {
		sc.t.Fatal(err)
	}
	return payloads
}

func (sc *scenario) wantKept(filter string, payloads ...string) {
	sc.t.Helper()
	if got := sc.kept(mqtt.HistoryQuery{Filter: filter}); !slices.Equal(got, payloads) {
		sc.t.Fatalf("the history of %.40s is %.80q, want %.80q", filter, got, payloads)
	}
}

func (sc *scenario) wantFormat(want uint64) {
	sc.t.Helper()
	found, err := storage.Check(sc.memory, "the disk", func(p *storage.Problem) { sc.t.Error(p) })
	if err != nil || found.FormatVersion != want {
		sc.t.Fatalf("the store: %+v, %v; want format %d", found, err, want)
	}
}

func TestSubscriberGetsOldMessagesThenLiveOnes(t *testing.T) {
	inVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{}))
		sc.keep("other", "not kept")
		sc.wantFormat(1)
		sc.keep("s/a", "too old")
		sc.wantFormat(2)
		advance(2 * time.Hour)
		published := time.Now()
		pub := sc.connectClean("pub")
		pub.Publish("s/b", "1", 0, false)
		pub.Publish("s/a", "2", 2, true)
		pub.Publish("s", "3", 1, false)
		pub.Publish("other", "retained", 1, true)
		sc.crash()
		advance(time.Minute)

		c := sc.connect("sub")
		subscribeSince(c, v, "#", "1h", 1)
		wantMessage(t, c, "other", "retained")
		first := wantMessage(t, c, "s/b", "1")
		if want := published.UTC().Format(mqtt.HistoryTimeLayout); v == packets.V5 && !slices.Equal(first.Properties.User, []packets.UserProperty{{Key: "at", Value: want}}) {
			t.Errorf("its properties are %v, want the time %s", first.Properties.User, want)
		}
		expectMessages(t, c, "2", "3")
		nothing(t, c)
		sc.keep("s/a", "live")
		if live := wantMessage(t, c, "s/a", "live"); len(live.Properties.User) > 0 {
			t.Errorf("a live message has %v", live.Properties.User)
		}

		c.Disconnect(packets.CodeSuccess)
		sc.connectClean("pub").Publish("s/a", "while away", 0, false)
		synctest.Wait()
		sc.shutDown()
		sc.start()
		c = sc.connect("sub")
		expectMessages(t, c, "while away")
		subscribeSince(c, v, "#", "1h", 1)
		expectMessages(t, c, "retained")
		nothing(t, c)
		sc.expectAccounted()
	})
}

func TestLastMessagesOfEachTopic(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumAge: time.Hour}))
		sc.keep("s/rare", "r1")
		for i := range 5 {
			advance(5 * time.Minute) // a segment each
			sc.keep("s/b", fmt.Sprint("b", i))
			sc.keep("s/a", fmt.Sprint("a", i))
		}
		c := sc.connectClean("sub")
		subscribeSince(c, v, "s/+", "2", 0)
		expectMessages(t, c, "r1", "b3", "a3", "b4", "a4")
		q := mqtt.HistoryQuery{Filter: "s/a", Last: 2, To: time.Now()}
		if got := sc.kept(q); !slices.Equal(got, []string{"a2", "a3"}) {
			t.Errorf("the last two before now: %q", got)
		}
	})
}

func TestInvalidHistoryFiltersAreRefused(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		c := newScenarioWith(t, v, keeping(mqtt.MessageHistory{})).connectClean("sub")
		for _, filter := range []string{
			"$history/soon/a", "$history/1h", "$history/1h/", "$history/-1h/a", "$history/0d1/a", "$history/1h/$share/g/a",
			"$history/1h/$history/1h/a", "$exclusive/$history/1h/a", "$exclusive/$share/g/a", "$history/+/a",
		} {
			if code := c.Subscribe(filter, 1); code != packets.ErrTopicFilterInvalid {
				t.Errorf("%s: %v", filter, code)
			}
		}
		if code := subscribeSince(c, v, "$share/g/s/#", "1h", 1); code != packets.ErrTopicFilterInvalid {
			t.Errorf("a shared subscription: %v", code)
		}
		for _, since := range []string{"7d", "1d12h", "90s", "10", "1999-12-31", "1999-12-31T10:00:00+01:00"} {
			if code := subscribeSince(c, v, "s/#", since, 1); code.Failed() {
				t.Errorf("%s: %v", since, code)
			}
		}
	})
}

func TestSubscriptionsWithTheSamePlainFilterAreIndependent(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{}))
		c := sc.connectClean("sub")
		c.Subscribe("s/a", 1)
		c.Subscribe("$history/1h/s/a", 1)
		c.Send(&packets.Unsubscribe{PacketID: c.PacketID(), Filters: []string{"$history/1h/s/a"}})
		mqtttest.Expect[*packets.Unsuback](c)
		sc.keep("s/a", "once")
		expectMessages(t, c, "once")
	})
}

func TestACLAppliesToOldMessages(t *testing.T) {
	inVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{}), secretsHook{})
		sc.keep("s/secret", "hidden")
		sc.keep("s/a", "open")
		c := sc.connect("sub")
		if code := subscribeSince(c, v, "s/secret", "1h", 1); !code.Failed() {
			t.Errorf("a denied filter: %v", code)
		}
		if code := c.Subscribe("$exclusive/s/secret", 1); !code.Failed() {
			t.Errorf("a denied filter behind $exclusive: %v", code)
		}
		subscribeSince(c, v, "s/#", "1h", 1)
		expectMessages(t, c, "open")
		nothing(t, c)
	})
}

// secretsHook keeps s/secret from all clients.
type secretsHook struct{}

func (secretsHook) OnACLCheck(_ *mqtt.Client, topic string, _ bool) (mqtt.Decision, error) {
	if topic == "s/secret" {
		return mqtt.Deny, nil
	}
	return mqtt.Pass, nil
}

func (secretsHook) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(topic string) bool { return topic != "s/secret" }
}

func TestHistoryExpiresAtItsMaximumAge(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumAge: time.Hour}))
		sc.keep("s/a", "first")
		advance(time.Second)
		sc.keep("s/a", "second")
		brief := &packets.Publish{Topic: "s/b", Payload: []byte("brief"), QoS: 1, Properties: packets.Properties{MessageExpiryInterval: 60}}
		if err := sc.PublishPacket(brief); err != nil {
			t.Fatal(err)
		}
		advance(59 * time.Second)
		sc.wantKept("s/b", "brief")
		advance(time.Second)
		sc.wantKept("s/b")
		advance(time.Hour - 61*time.Second - time.Microsecond)
		sc.wantKept("#", "first", "second")
		advance(time.Microsecond)
		sc.wantKept("#", "second")
		advance(time.Minute)
		if n, info := sc.count(t, 'N'), sc.MessageHistories()[0]; n != 0 || info.Messages != 0 || info.Bytes != 0 || info.Kept != 3 {
			t.Errorf("%d records are left: %+v", n, info)
		}
	})
}

func TestHistoryStaysWithinItsBounds(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		const most = 16 << 10
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumBytes: most}))
		var all []string
		for i := range 1000 {
			all = append(all, fmt.Sprintf("%050d", i))
			sc.keep(fmt.Sprint("s/", i%7), all[i])
		}
		advance(time.Minute)
		before := sc.MessageHistories()[0]
		if before.Bytes > most || before.Bytes < most*7/8 {
			t.Errorf("it has %d bytes, want nearly %d", before.Bytes, most)
		}
		sc.crash()
		if after := sc.MessageHistories()[0]; after.Messages != before.Messages || after.Bytes != before.Bytes || !after.Oldest.Equal(before.Oldest) {
			t.Errorf("after a crash it is %+v, before %+v", after, before)
		}
		sc.wantKept("#", all[len(all)-int(before.Messages):]...)

		sc = newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumMessages: 2}))
		sc.keep("s/rare", "r")
		for range 3 {
			sc.keep("s/busy", "1", "2", "3")
			advance(time.Minute)
		}
		sc.wantKept("#", "r", "2", "3")
		if info := sc.MessageHistories()[0]; info.Messages != 3 {
			t.Errorf("its figures: %+v", info)
		}
	})
}

// These are records as the first version with histories wrote them: a segment's figures end with its bytes.
func TestHistoryOfAnEarlierVersionIsRead(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumAge: time.Hour}))
		first := uint64(time.Now().Add(-30 * time.Minute).UnixMicro())
		last, next := first+1e6, first+600e6
		ordered := func(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }
		message := func(segment, at uint64, topic, payload string) mqtt.Note {
			return mqtt.Note{Key: "sensors\x00m" + ordered(segment) + topic + "\x00" + ordered(at), Value: []byte("\x01\x00\x00\x03pub\x00" + payload)}
		}
		figures := mqtt.Note{Key: "sensors\x00s" + ordered(first), Value: append(binary.AppendUvarint(binary.AppendUvarint(nil, last), first), 2, 76)}
		if sc.Notebook("messages").DeleteRange(t.Context(), "", "") == nil {
			t.Error("a program can change the server's own notebook")
		}
		tx, stored := sc.Options().Store.Begin().(mqtt.NoteTx), make(chan error, 1)
		for _, note := range []mqtt.Note{message(first, first, "s/b", "1"), message(first, last, "s/a", "2"), figures, message(next, next, "s/a", "3")} {
			tx.PutNote("messages", note)
		}
		tx.Commit(mqtt.StoreSynced, func(err error) { stored <- err })
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
		sc.crash()
		sc.keep("s/a", "4")
		advance(time.Minute)
		sc.wantKept("#", "1", "2", "3", "4")
		advance(30 * time.Minute)
		if info := sc.MessageHistories()[0]; info.Messages != 2 {
			t.Errorf("when the first segment has expired: %+v", info)
		}
	})
}

func TestTopicIsFoundInManySegments(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumAge: time.Hour}))
		var want []string
		for i := range 200 {
			if want = append(want, fmt.Sprint(i)); i%2 == 0 {
				sc.keep("s/b", "other")
			}
			sc.keep("s/a", want[i])
			if _, err := sc.DeleteMessageHistory(t.Context(), "s/none"); err != nil { // which closes the segment
				t.Fatal(err)
			}
		}
		sc.wantKept("s/a", want...)
	})
}

func TestHistoryKeepsItsOrderWhenTheClockIsSetBack(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		var offset atomic.Int64
		options := keeping(mqtt.MessageHistory{MaximumAge: time.Hour})
		options.WallClock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
		sc := newScenarioWith(t, v, options)
		sc.keep("s/b", "1")
		offset.Store(int64(-24 * time.Hour))
		sc.keep("s/a", "2")
		offset.Store(int64(-48 * time.Hour))
		sc.crash()
		sc.keep("s/a", "3")
		c := sc.connect("sub")
		subscribeSince(c, v, "s/#", "1m", 1)
		expectMessages(t, c, "1", "2", "3")
		sc.keep("s/a", "4")
		expectMessages(t, c, "4")
	})
}

func TestDeleteMessageHistory(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumAge: time.Hour}))
		long := "s/" + strings.Repeat("x", 60_000)
		for range 2 {
			for _, topic := range []string{"s/ann", "s/ann/place", "s/ann-marie", "s/anne", long + "1", long + "2"} {
				sc.keep(topic, topic[len(topic)-1:])
			}
			advance(10 * time.Minute)
		}
		sc.wantKept(long+"2", "2", "2")
		for _, filter := range []string{"s/ann/#", "s/anne"} {
			if n, err := sc.DeleteMessageHistory(t.Context(), filter); n < 2 || err != nil {
				t.Errorf("%s: %d, %v", filter, n, err)
			}
		}
		if n, err := sc.DeleteMessageHistory(t.Context(), long+"1"); n != 2 || err != nil {
			t.Errorf("a long topic: %d, %v", n, err)
		}
		sc.crash()
		sc.wantKept("#", "e", "2", "e", "2")

		sc.options = nil
		sc.crash()
		if list := sc.MessageHistories(); len(list) != 1 || list[0].Name != "sensors" || list[0].Messages != 4 || list[0].Filters != nil {
			t.Errorf("a history that is not configured any more: %+v", list)
		}
		if n, err := sc.DeleteMessageHistory(t.Context(), "#"); n != 4 || err != nil || sc.count(t, 'N') != 0 || sc.MessageHistories() != nil {
			t.Errorf("deleting it: %d, %v; %d records are left", n, err, sc.count(t, 'N'))
		}
	})
}

func TestDeleteMessageHistoryWhileTheStoreIsFull(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{MaximumAge: time.Hour}))
		for range 2 {
			sc.keep("s/a", "a")
			sc.keep("s/b", "b")
			advance(10 * time.Minute)
		}
		sc.fail(kv.ErrNoSpace)
		if n, err := sc.DeleteMessageHistory(t.Context(), "s/a"); n != 2 || err != nil {
			t.Fatalf("deleted %d, %v", n, err)
		}
		sc.fail(nil)
		advance(time.Minute)
		sc.crash()
		sc.wantKept("#", "b", "b")
		if info := sc.MessageHistories()[0]; info.Messages != 2 {
			t.Errorf("its figures: %+v", info)
		}
	})
}

func TestFiltersWithHistoryAreReadOneAfterTheOther(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{}))
		for _, name := range []string{"c", "b", "a"} {
			sc.keep("s/"+name, name)
		}
		c := sc.connectClean("sub")
		release := sc.holdReads()
		subscribeSince(c, v, "s/a", "1h", 1)
		for range 9 {
			subscribeSince(c, v, "s/b", "1h", 1)
			c.Send(&packets.Unsubscribe{PacketID: c.PacketID(), Filters: []string{"s/b"}})
			mqtttest.Expect[*packets.Unsuback](c)
		}
		subscribeSince(c, v, "s/c", "1h", 1)
		release()
		expectMessages(t, c, "a", "c")
		nothing(t, c)
	})
}

func TestHistoryHasOnlyWhatWasAcknowledged(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{}))
		sc.keep("s/a", "1")
		sc.failUnsure(errors.New("the disk has written it, and says no"))
		if sc.Publish("s/a", []byte("unsure"), false, 1) == nil || sc.Publish("$delayed/1/s/a", []byte("down"), false, 1) == nil {
			t.Fatal("a message was acknowledged")
		}
		sc.fail(nil)
		advance(time.Minute)
		sc.keep("s/a", "2")
		sc.wantKept("#", "1", "2")
		if info, delayed := sc.MessageHistories()[0], sc.DelayedStats(); info.Messages != 2 || delayed != (mqtt.DelayedStats{Refused: 1}) {
			t.Errorf("the figures: %+v, %+v", info, delayed)
		}
	})
}

func TestReplayWaitsForAFailingStore(t *testing.T) {
	inVersions(t, only5, func(t *testing.T, v packets.Version) {
		sc := newScenarioWith(t, v, keeping(mqtt.MessageHistory{}))
		sc.keep("s/a", "1", "2")
		c := sc.connect("sub")
		release := sc.holdReads()
		subscribeSince(c, v, "s/#", "1h", 1)
		sc.fillUp()
		release()
		advance(5 * time.Second)
		nothing(t, c)
		sc.fail(nil)
		expectMessages(t, c, "1", "2")
		nothing(t, c)
	})
}

func TestMessageHistoriesAreChecked(t *testing.T) {
	t.Parallel()
	good := mqtt.MessageHistory{Name: "a", Filters: []string{"#"}}
	for want, histories := range map[string][]mqtt.MessageHistory{
		"requires a Store": {good},
		"the name must be": {{Filters: good.Filters}},
		"are named":        {good, good},
		"no Filters":       {{Name: "a"}},
		"shared":           {{Name: "a", Filters: []string{"$share/g/a"}}},
		"negative":         {{Name: "a", Filters: good.Filters, MaximumAge: -1}},
	} {
		options := &mqtt.Options{MessageHistories: histories}
		if want != "requires a Store" {
			options.Store = newDisk().store(t)
		}
		s := mqtt.New(options)
		if err := s.Serve(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", histories, err, want)
		}
		s.Close()
	}
}
