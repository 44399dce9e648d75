package features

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

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestSubscriberGetsOldMessagesThenLiveOnes(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{}))
		sc.Keep("other", "not kept")
		sc.WantFormat(1)
		sc.Keep("s/a", "too old")
		sc.WantFormat(2)
		testkit.Advance(2 * time.Hour)
		published := time.Now()
		pub := sc.ConnectClean("pub")
		pub.Publish("s/b", "1", 0, false)
		pub.Publish("s/a", "2", 2, true)
		pub.Publish("s", "3", 1, false)
		pub.Publish("other", "retained", 1, true)
		sc.Crash()
		testkit.Advance(time.Minute)

		c := sc.ConnectDurable("sub")
		testkit.SubscribeSince(c, v, "#", "1h", 1)
		testkit.WantMessage(t, c, "other", "retained")
		first := testkit.WantMessage(t, c, "s/b", "1")
		if want := published.UTC().Format(mqtt.HistoryTimeLayout); v == packets.V5 && !slices.Equal(first.Properties.User, []packets.UserProperty{{Key: "at", Value: want}}) {
			t.Errorf("its properties are %v, want the time %s", first.Properties.User, want)
		}
		testkit.ExpectMessages(t, c, "2", "3")
		testkit.ExpectNothing(t, c)
		sc.Keep("s/a", "live")
		if live := testkit.WantMessage(t, c, "s/a", "live"); len(live.Properties.User) > 0 {
			t.Errorf("a live message has %v", live.Properties.User)
		}

		c.Disconnect(packets.CodeSuccess)
		sc.ConnectClean("pub").Publish("s/a", "while away", 0, false)
		synctest.Wait()
		sc.StopServer()
		sc.StartServer()
		c = sc.ConnectDurable("sub")
		testkit.ExpectMessages(t, c, "while away")
		testkit.SubscribeSince(c, v, "#", "1h", 1)
		testkit.ExpectMessages(t, c, "retained")
		testkit.ExpectNothing(t, c)
		sc.ExpectAccounted()
	})
}

func TestLastMessagesOfEachTopic(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour}))
		sc.Keep("s/rare", "r1")
		for i := range 5 {
			testkit.Advance(5 * time.Minute) // a segment each
			sc.Keep("s/b", fmt.Sprint("b", i))
			sc.Keep("s/a", fmt.Sprint("a", i))
		}
		c := sc.ConnectClean("sub")
		testkit.SubscribeSince(c, v, "s/+", "2", 0)
		testkit.ExpectMessages(t, c, "r1", "b3", "a3", "b4", "a4")
		q := mqtt.HistoryQuery{Filter: "s/a", Last: 2, To: time.Now()}
		if got := sc.HistoryPayloads(q); !slices.Equal(got, []string{"a2", "a3"}) {
			t.Errorf("the last two before now: %q", got)
		}
	})
}

func TestInvalidHistoryFiltersAreRefused(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		c := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{})).ConnectClean("sub")
		for _, filter := range []string{
			"$history/soon/a", "$history/1h", "$history/1h/", "$history/-1h/a", "$history/0d1/a", "$history/1h/$share/g/a",
			"$history/1h/$history/1h/a", "$exclusive/$history/1h/a", "$exclusive/$share/g/a", "$history/+/a",
		} {
			if code := c.Subscribe(filter, 1); code != packets.ErrTopicFilterInvalid {
				t.Errorf("%s: %v", filter, code)
			}
		}
		if code := testkit.SubscribeSince(c, v, "$share/g/s/#", "1h", 1); code != packets.ErrTopicFilterInvalid {
			t.Errorf("a shared subscription: %v", code)
		}
		for _, since := range []string{"7d", "1d12h", "90s", "10", "1999-12-31", "1999-12-31T10:00:00+01:00"} {
			if code := testkit.SubscribeSince(c, v, "s/#", since, 1); code.Failed() {
				t.Errorf("%s: %v", since, code)
			}
		}
	})
}

func TestSubscriptionsWithTheSamePlainFilterAreIndependent(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{}))
		c := sc.ConnectClean("sub")
		c.Subscribe("s/a", 1)
		c.Subscribe("$history/1h/s/a", 1)
		c.Send(&packets.Unsubscribe{PacketID: c.PacketID(), Filters: []string{"$history/1h/s/a"}})
		mqtttest.Expect[*packets.Unsuback](c)
		sc.Keep("s/a", "once")
		testkit.ExpectMessages(t, c, "once")
	})
}

func TestACLAppliesToOldMessages(t *testing.T) {
	testkit.InVersions(t, []packets.Version{packets.V311, packets.V5}, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{}), secretsHook{})
		sc.Keep("s/secret", "hidden")
		sc.Keep("s/a", "open")
		c := sc.ConnectDurable("sub")
		if code := testkit.SubscribeSince(c, v, "s/secret", "1h", 1); !code.Failed() {
			t.Errorf("a denied filter: %v", code)
		}
		if code := c.Subscribe("$exclusive/s/secret", 1); !code.Failed() {
			t.Errorf("a denied filter behind $exclusive: %v", code)
		}
		testkit.SubscribeSince(c, v, "s/#", "1h", 1)
		testkit.ExpectMessages(t, c, "open")
		testkit.ExpectNothing(t, c)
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
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour}))
		sc.Keep("s/a", "first")
		testkit.Advance(time.Second)
		sc.Keep("s/a", "second")
		brief := &packets.Publish{Topic: "s/b", Payload: []byte("brief"), QoS: 1, Properties: packets.Properties{MessageExpiryInterval: 60}}
		if err := sc.PublishPacket(brief); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(59 * time.Second)
		sc.ExpectHistory("s/b", "brief")
		testkit.Advance(time.Second)
		sc.ExpectHistory("s/b")
		testkit.Advance(time.Hour - 61*time.Second - time.Microsecond)
		sc.ExpectHistory("#", "first", "second")
		testkit.Advance(time.Microsecond)
		sc.ExpectHistory("#", "second")
		testkit.Advance(time.Minute)
		if n, info := sc.Count(t, 'N'), sc.MessageHistories()[0]; n != 0 || info.Messages != 0 || info.Bytes != 0 || info.Kept != 3 {
			t.Errorf("%d records are left: %+v", n, info)
		}
	})
}

func TestHistoryStaysWithinItsBounds(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		const most = 16 << 10
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumBytes: most}))
		var all []string
		for i := range 1000 {
			all = append(all, fmt.Sprintf("%050d", i))
			sc.Keep(fmt.Sprint("s/", i%7), all[i])
		}
		testkit.Advance(time.Minute)
		before := sc.MessageHistories()[0]
		if before.Bytes > most || before.Bytes < most*7/8 {
			t.Errorf("it has %d bytes, want nearly %d", before.Bytes, most)
		}
		sc.Crash()
		if after := sc.MessageHistories()[0]; after.Messages != before.Messages || after.Bytes != before.Bytes || !after.Oldest.Equal(before.Oldest) {
			t.Errorf("after a crash it is %+v, before %+v", after, before)
		}
		sc.ExpectHistory("#", all[len(all)-int(before.Messages):]...)

		sc = testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumMessages: 2}))
		sc.Keep("s/rare", "r")
		for range 3 {
			sc.Keep("s/busy", "1", "2", "3")
			testkit.Advance(time.Minute)
		}
		sc.ExpectHistory("#", "r", "2", "3")
		if info := sc.MessageHistories()[0]; info.Messages != 3 {
			t.Errorf("its figures: %+v", info)
		}
	})
}

// These are records as the first version with histories wrote them: a segment's figures end with its bytes.
func TestHistoryOfAnEarlierVersionIsRead(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour}))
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
		sc.Crash()
		sc.Keep("s/a", "4")
		testkit.Advance(time.Minute)
		sc.ExpectHistory("#", "1", "2", "3", "4")
		testkit.Advance(30 * time.Minute)
		if info := sc.MessageHistories()[0]; info.Messages != 2 {
			t.Errorf("when the first segment has expired: %+v", info)
		}
	})
}

func TestTopicIsFoundInManySegments(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour}))
		var want []string
		for i := range 200 {
			if want = append(want, fmt.Sprint(i)); i%2 == 0 {
				sc.Keep("s/b", "other")
			}
			sc.Keep("s/a", want[i])
			if _, err := sc.DeleteMessageHistory(t.Context(), "s/none"); err != nil { // which closes the segment
				t.Fatal(err)
			}
		}
		sc.ExpectHistory("s/a", want...)
	})
}

func TestHistoryKeepsItsOrderWhenTheClockIsSetBack(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		var offset atomic.Int64
		options := testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour})
		options.WallClock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
		sc := testkit.NewScenarioWith(t, v, options)
		sc.Keep("s/b", "1")
		offset.Store(int64(-24 * time.Hour))
		sc.Keep("s/a", "2")
		offset.Store(int64(-48 * time.Hour))
		sc.Crash()
		sc.Keep("s/a", "3")
		c := sc.ConnectDurable("sub")
		testkit.SubscribeSince(c, v, "s/#", "1m", 1)
		testkit.ExpectMessages(t, c, "1", "2", "3")
		sc.Keep("s/a", "4")
		testkit.ExpectMessages(t, c, "4")
	})
}

func TestDeleteMessageHistory(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour}))
		long := "s/" + strings.Repeat("x", 60_000)
		for range 2 {
			for _, topic := range []string{"s/ann", "s/ann/place", "s/ann-marie", "s/anne", long + "1", long + "2"} {
				sc.Keep(topic, topic[len(topic)-1:])
			}
			testkit.Advance(10 * time.Minute)
		}
		sc.ExpectHistory(long+"2", "2", "2")
		for _, filter := range []string{"s/ann/#", "s/anne"} {
			if n, err := sc.DeleteMessageHistory(t.Context(), filter); n < 2 || err != nil {
				t.Errorf("%s: %d, %v", filter, n, err)
			}
		}
		if n, err := sc.DeleteMessageHistory(t.Context(), long+"1"); n != 2 || err != nil {
			t.Errorf("a long topic: %d, %v", n, err)
		}
		sc.Crash()
		sc.ExpectHistory("#", "e", "2", "e", "2")

		sc.StartOptions = nil
		sc.Crash()
		if list := sc.MessageHistories(); len(list) != 1 || list[0].Name != "sensors" || list[0].Messages != 4 || list[0].Filters != nil {
			t.Errorf("a history that is not configured any more: %+v", list)
		}
		if n, err := sc.DeleteMessageHistory(t.Context(), "#"); n != 4 || err != nil || sc.Count(t, 'N') != 0 || sc.MessageHistories() != nil {
			t.Errorf("deleting it: %d, %v; %d records are left", n, err, sc.Count(t, 'N'))
		}
	})
}

func TestDeleteMessageHistoryWhileTheStoreIsFull(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{MaximumAge: time.Hour}))
		for range 2 {
			sc.Keep("s/a", "a")
			sc.Keep("s/b", "b")
			testkit.Advance(10 * time.Minute)
		}
		sc.Fail(kv.ErrNoSpace)
		if n, err := sc.DeleteMessageHistory(t.Context(), "s/a"); n != 2 || err != nil {
			t.Fatalf("deleted %d, %v", n, err)
		}
		sc.Fail(nil)
		testkit.Advance(time.Minute)
		sc.Crash()
		sc.ExpectHistory("#", "b", "b")
		if info := sc.MessageHistories()[0]; info.Messages != 2 {
			t.Errorf("its figures: %+v", info)
		}
	})
}

func TestFiltersWithHistoryAreReadOneAfterTheOther(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{}))
		for _, name := range []string{"c", "b", "a"} {
			sc.Keep("s/"+name, name)
		}
		c := sc.ConnectClean("sub")
		release := sc.HoldReads()
		testkit.SubscribeSince(c, v, "s/a", "1h", 1)
		for range 9 {
			testkit.SubscribeSince(c, v, "s/b", "1h", 1)
			c.Send(&packets.Unsubscribe{PacketID: c.PacketID(), Filters: []string{"s/b"}})
			mqtttest.Expect[*packets.Unsuback](c)
		}
		testkit.SubscribeSince(c, v, "s/c", "1h", 1)
		release()
		testkit.ExpectMessages(t, c, "a", "c")
		testkit.ExpectNothing(t, c)
	})
}

func TestHistoryHasOnlyWhatWasAcknowledged(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{}))
		sc.Keep("s/a", "1")
		sc.FailUnsure(errors.New("the disk has written it, and says no"))
		if sc.Publish("s/a", []byte("unsure"), false, 1) == nil || sc.Publish("$delayed/1/s/a", []byte("down"), false, 1) == nil {
			t.Fatal("a message was acknowledged")
		}
		sc.Fail(nil)
		testkit.Advance(time.Minute)
		sc.Keep("s/a", "2")
		sc.ExpectHistory("#", "1", "2")
		if info, delayed := sc.MessageHistories()[0], sc.DelayedStats(); info.Messages != 2 || delayed != (mqtt.DelayedStats{Refused: 1}) {
			t.Errorf("the figures: %+v, %+v", info, delayed)
		}
	})
}

func TestReplayWaitsForAFailingStore(t *testing.T) {
	testkit.InVersions(t, testkit.Only5, func(t *testing.T, v packets.Version) {
		sc := testkit.NewScenarioWith(t, v, testkit.HistoryOptions(mqtt.MessageHistory{}))
		sc.Keep("s/a", "1", "2")
		c := sc.ConnectDurable("sub")
		release := sc.HoldReads()
		testkit.SubscribeSince(c, v, "s/#", "1h", 1)
		sc.FillUp()
		release()
		testkit.Advance(5 * time.Second)
		testkit.ExpectNothing(t, c)
		sc.Fail(nil)
		testkit.ExpectMessages(t, c, "1", "2")
		testkit.ExpectNothing(t, c)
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
			options.Store = testkit.NewDisk().Store(t)
		}
		s := mqtt.New(options)
		if err := s.Serve(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", histories, err, want)
		}
		s.Close()
	}
}
