package embedding

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// What a program publishes and subscribes before Serve meets what an earlier run left.
func TestMessagesBeforeServeSeeTheStoredState(t *testing.T) {
	t.Parallel()
	d := testkit.NewDisk()
	before := d.NewServer(t, nil)
	testkit.Dial(t, before, packets.V5, "c").Subscribe("jobs", 1)
	for _, topic := range []string{"cleared", "kept", "removed", "replaced"} {
		if err := before.Publish(topic, []byte("old"), true, 1); err != nil {
			t.Fatal(err)
		}
	}

	s := mqtt.New(&mqtt.Options{Store: d.Store(t), SysTopicResendInterval: -1})
	var got []string
	err := errors.Join(
		s.AddHook(new(auth.AllowHook), nil),
		s.Subscribe("#", 1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) {
			got = append(got, pk.Topic+" "+string(pk.Payload))
		}),
		s.Publish("replaced", []byte("new"), true, 0),
		s.Publish("cleared", nil, true, 0),
		s.Publish("jobs", []byte("early"), false, 1),
	)
	if err != nil {
		t.Fatal(err)
	}
	if cleared, err := s.ClearRetained("removed"); !cleared || err != nil {
		t.Errorf("ClearRetained: %v, %v", cleared, err)
	}
	want := []string{"cleared old", "kept old", "removed old", "replaced old", "replaced new", "cleared ", "jobs early", "removed "}
	if !slices.Equal(got, want) {
		t.Errorf("the handler got %q, want %q", got, want)
	}
	m := listeners.NewMemory("m")
	start(t, s, m)
	c := testkit.DialMemory(t, m, packets.V5)
	c.Send(testkit.DurableConnect(packets.V5, "c"))
	mqtttest.Expect[*packets.Connack](c)
	testkit.IsPublish(t, mqtttest.Expect[*packets.Publish](c), "early", 1, false)

	for name, s := range map[string]*mqtt.Server{"this run": s, "the next run": d.NewServer(t, nil).Server} {
		var retained []string
		err := s.EachRetained("", func(m mqtt.RetainedMessage) bool {
			retained = append(retained, m.Topic+" "+string(m.Payload))
			return true
		})
		if want := []string{"kept old", "replaced new"}; err != nil || !slices.Equal(retained, want) {
			t.Errorf("%s retains %q, want %q; %v", name, retained, want, err)
		}
	}
}

// Members of a shared subscription whose sessions expired while the server was down have
// nobody but each other, before Serve and when it ends them.
func TestSharedSubscriptionWithOnlyExpiredSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		before := d.NewServer(t, nil)
		for _, id := range []string{"a", "b", "c"} {
			connect := testkit.DurableConnect(packets.V5, id)
			connect.Properties.SessionExpiryInterval = 5
			testkit.Offline(t, before, connect, testkit.SharedFilter, 1)
		}
		testkit.PublishMany(t, mqtttest.Dial(t, before, mqtttest.Connect("pub")), "t", "m", 9, 1)
		if err := before.Close(); err != nil {
			t.Fatal(err)
		}
		testkit.Advance(time.Minute)
		s := mqtt.New(&mqtt.Options{Store: d.Store(t), SysTopicResendInterval: -1})
		if err := errors.Join(s.AddHook(new(auth.AllowHook), nil), s.Publish("t", []byte("early"), false, 1)); err != nil {
			t.Fatal(err)
		}
		start(t, s, listeners.NewMemory("m"))
		testkit.Advance(time.Minute)
		if n := s.SessionCount() + int(s.Stats().Queued); n != 0 {
			t.Errorf("%d sessions and messages are left", n)
		}
	})
}

// A collector that is added before Serve misses nothing that is published after it.
func TestEarlyMessagesReachCollectors(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string]*mqtt.Options{"memory": {}, "store": {Store: testkit.NewDisk().Store(t)}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := mqtt.New(opts)
			collector, err := s.AddCollector(mqtt.CollectorPrefix+"c", mqtt.CollectorOptions{Filters: []string{"jobs"}})
			if err == nil {
				err = s.Publish("jobs", []byte("early"), false, 1)
			}
			if err != nil {
				t.Fatal(err)
			}
			start(t, s)
			if info, ok := collector.Session(); !ok || info.Queued != 1 {
				t.Errorf("%d messages wait for the collector, want 1", info.Queued)
			}
		})
	}
}

func TestClosedServerAcceptsNoHandler(t *testing.T) {
	t.Parallel()
	s := mqtt.New(testkit.QuietOptions())
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	err := s.Subscribe("a", 1, func(*mqtt.Client, packets.Subscription, *packets.Publish) {})
	if !errors.Is(err, mqtt.ErrServerClosed) {
		t.Errorf("Subscribe after Close: %v", err)
	}
}
