package features

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// A watched filter counts the messages whose topics it matches, from the moment
// on, also those on topics that the publisher's connection knows already.
func TestWatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t)
		p, zero, two := mqtttest.Dial(t, s, mqtttest.Connect("p")), mqtttest.Dial(t, s, mqtttest.Connect("zero")), mqtttest.Dial(t, s, mqtttest.Connect("two"))
		zero.Subscribe("a/#", 0)
		two.Subscribe("a/b", 2)
		publish := func() {
			for _, topic := range []string{"a/b", "a/c", "other"} {
				for qos := range byte(3) {
					p.Publish(topic, "12345", qos, false)
				}
			}
			p.Ping()
		}
		publish()
		testkit.Watch(t, s, "a/b", "a/+", "a/+", "none")
		publish()
		synctest.Wait()
		for _, want := range []mqtt.TopicTraffic{
			{Filter: "a/b", Received: [3]int64{1, 1, 1}, ReceivedBytes: 15, Routed: [3]int64{4, 1, 1}, RoutedBytes: 30},
			{Filter: "a/+", Received: [3]int64{2, 2, 2}, ReceivedBytes: 30, Routed: [3]int64{7, 1, 1}, RoutedBytes: 45},
			{Filter: "none"},
		} {
			if got := testkit.Watched(t, s, want.Filter); got != want {
				t.Errorf("got %+v, want %+v", got, want)
			}
		}
		if !s.Unwatch("a/b") || s.Unwatch("a/b") {
			t.Error("a/b is watched no more, and was")
		}
		publish()
		synctest.Wait()
		if n := testkit.Watched(t, s, "a/+").Received; n != [3]int64{4, 4, 4} || len(s.Watched()) != 2 {
			t.Errorf("%v of %v", n, s.Watched())
		}
		testkit.Watch(t, s, "a/b") // begins anew
		if got := testkit.Watched(t, s, "a/b"); got != (mqtt.TopicTraffic{Filter: "a/b"}) {
			t.Errorf("%+v", got)
		}
	})
}

// What does not arrive is told apart: no subscription, a refusal, a receiver that
// is not there.
func TestWatchWhatIsLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		refuse := &mqtt.HookFuncs{OnPublish: func(_ *mqtt.Client, pk *packets.Publish) bool { return pk.Topic != "w/refused" }}
		s := mqtttest.NewServer(t, refuse, testkit.NewSecrecy(true))
		testkit.Watch(t, s, "#")
		kept := mqtttest.Connect("away")
		kept.Properties.SessionExpiryInterval = 3600
		kept.Properties.Set(packets.PropSessionExpiryInterval)
		away := mqtttest.Dial(t, s, kept)
		away.Subscribe("w/away", 1)
		away.Disconnect(packets.CodeSuccess)
		shared := mqtttest.Dial(t, s, mqtttest.Connect("shared"))
		shared.Subscribe("$share/g/w/shared", 1)
		modest := mqtttest.Connect("small")
		modest.Properties.MaximumPacketSize = 40
		modest.Properties.Set(packets.PropMaximumPacketSize)
		small := mqtttest.Dial(t, s, modest)
		small.Subscribe("w/large", 0)
		small.Subscribe("secret/+", 0)
		synctest.Wait()
		p := mqtttest.Dial(t, s, mqtttest.Connect("p"))
		p.Publish("w/nobody", "1", 1, false)
		p.Publish("w/refused", "1", 0, false)
		p.Publish("w/away", "1", 0, false)
		p.Publish("w/away", "1", 1, false)
		p.Publish("w/shared", "1", 2, false)
		p.Publish("secret/1", "1", 0, false)
		p.Publish("w/large", fmt.Sprintf("%50d", 1), 0, false)
		p.Ping()
		synctest.Wait()
		want := mqtt.TopicTraffic{
			Filter: "#", Received: [3]int64{3, 2, 1}, ReceivedBytes: 55, Routed: [3]int64{2, 2, 0}, RoutedBytes: 53,
			Unmatched: 1, Refused: 1, Dropped: 3,
		}
		if got := testkit.Watched(t, s, "#"); got != want {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}

// What is lost on the way from a queue to its receiver is counted by topic: no room,
// expiry, the end of a session.
func TestWatchWhatQueuesLose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 2}})
		testkit.Watch(t, s, "w/+", "w/full", "other")
		kept := testkit.DurableConnect(packets.V5, "away")
		kept.Properties.SessionExpiryInterval = 60
		away := mqtttest.Dial(t, s, kept)
		away.Subscribe("w/+", 1)
		away.Disconnect(packets.CodeSuccess)
		synctest.Wait()
		brief := &packets.Publish{Topic: "w/brief", QoS: 1, Properties: packets.Properties{MessageExpiryInterval: 5}}
		brief.Properties.Set(packets.PropMessageExpiryInterval)
		if err := s.PublishPacket(brief); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(6 * time.Second)
		for range 5 {
			if err := s.Publish("w/full", []byte("1"), false, 1); err != nil {
				t.Fatal(err)
			}
		}
		check := func(filter string, queueFull, lost int64) {
			t.Helper()
			if got := testkit.Watched(t, s, filter); got.QueueFull != queueFull || got.Lost != lost {
				t.Errorf("%s: %d found no room and %d were lost, want %d and %d", filter, got.QueueFull, got.Lost, queueFull, lost)
			}
		}
		check("w/full", 3, 0)
		check("w/+", 3, 1)
		testkit.Advance(time.Minute)
		synctest.Wait()
		check("w/full", 3, 2)
		check("w/+", 3, 3)
		check("other", 0, 0)
	})
}

// What is no filter of topics is refused, and more than a hundred are.
func TestWatchRefuses(t *testing.T) {
	t.Parallel()
	s := mqtttest.NewServer(t)
	for _, filter := range []string{"", "a/#/b", "$share/g/a", "a\x00"} {
		if err := s.Watch(filter); err == nil {
			t.Errorf("%q is watched", filter)
		}
	}
	for i := range mqtt.MaximumWatches {
		testkit.Watch(t, s, fmt.Sprint("f/", i))
	}
	if err := s.Watch("more"); !errors.Is(err, mqtt.ErrManyWatches) {
		t.Errorf("one more: %v", err)
	}
	testkit.Watch(t, s, "f/7") // is watched already
	if s.Unwatch("f/7"); len(s.Watched()) != mqtt.MaximumWatches-1 {
		t.Errorf("%d are watched", len(s.Watched()))
	}
	testkit.Watch(t, s, "more")
}
