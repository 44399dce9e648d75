package bridge_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestForwardsInOrder(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{away: true}
		s := mqtttest.NewServerWith(t, options, newBridge(t, bridge.Options{Filters: []string{"a/#", "a/1"}, Target: to}))
		c := dial(t, s, "device")
		var want []string
		for i := range 300 {
			topic := fmt.Sprintf("a/%d", i)
			c.Publish(topic, "payload", byte(i%3), false)
			want = append(want, topic)
		}
		c.Publish("b", "for nobody", 1, false)
		if got := to.topics(); len(got) != 0 {
			t.Fatalf("the target was away and has %d messages", len(got))
		}
		to.comeBack()
		if got := to.topics(); !reflect.DeepEqual(got, want) {
			t.Fatalf("got %d messages, want %d in order: %v", len(got), len(want), got)
		}
		for i, m := range to.messages() {
			if m.ClientID != "device" || m.Username != "user of device" || m.QoS != byte(i%3) || string(m.Payload) != "payload" || m.At.IsZero() || m.Event != bridge.Published {
				t.Fatalf("message %d is %+v", i, m)
			}
		}
	})
}

func TestResumesAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, away := bridgetest.NewDisk(), &target{away: true}
		s := mqtttest.NewServerWith(t, d.Options(t), newBridge(t, bridge.Options{Filters: []string{"#"}, Target: away}))
		c := dial(t, s, "device")
		c.Publish("one", "1", 0, false)
		c.Publish("two", "2", 1, true)
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		to := &target{}
		s = mqtttest.NewServerWith(t, d.Options(t), newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to}))
		c = dial(t, s, "device")
		c.Publish("three", "3", 1, false)
		if got, want := to.topics(), []string{"one", "two", "three"}; !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

// TestAddsToMessages: what a bridge knows of a message reaches nobody else, and nobody can
// pretend it.
func TestAddsToMessages(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{}
		s := mqtttest.NewServerWith(t, options, newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to}))
		c := dial(t, s, "device")
		forged := packets.UserProperty{Key: "somebody else", Value: "p110000000000000000root"}
		pk := &packets.Publish{Topic: "t", Payload: []byte("x"), QoS: 1, PacketID: 1}
		pk.Properties.User, pk.Properties.ContentType = []packets.UserProperty{forged}, "text"
		subscriber := dial(t, s, "subscriber")
		subscriber.Subscribe("#", 1)
		c.Send(pk)
		for name, p := range map[string]packets.Properties{"subscriber": subscriber.Message().Properties, "target": to.messages()[0].Properties} {
			if !slices.Equal(p.User, pk.Properties.User) || p.ContentType != "text" {
				t.Errorf("the %s got the properties %+v, want those that were published", name, p)
			}
		}
		if m := to.messages()[0]; m.ClientID != "device" || m.Username != "user of device" {
			t.Errorf("the message is said to be from %q, user %q", m.ClientID, m.Username)
		}
	})
}

func TestRetainedMessagesAreForwardedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := bridgetest.NewDisk()
		var seen []string
		for _, filters := range [][]string{nil, {"a/#"}, {"a/#"}, {"a/#", "b/#"}} {
			to := &target{}
			s := mqtttest.NewServerWith(t, d.Options(t), newBridge(t, bridge.Options{Filters: filters, Target: to}))
			if filters == nil {
				c := dial(t, s, "device")
				c.Publish("a/1", "x", 0, true)
				c.Publish("b/1", "y", 1, true)
			}
			for _, m := range to.messages() {
				if !m.At.IsZero() || !m.Retain || m.ClientID != "device" {
					t.Errorf("a message that was retained before came as %+v", m)
				}
			}
			seen = append(seen, strings.Join(to.topics(), " "))
			if err := s.Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if want := []string{"", "a/1", "", "b/1"}; !slices.Equal(seen, want) {
			t.Errorf("the runs got %q, want %q", seen, want)
		}
	})
}

func TestEventsKeepTheirOrder(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{away: true}
		s := mqtttest.NewServerWith(t, options, newBridge(t, bridge.Options{
			Filters: []string{"#"}, Target: to,
			Events: []bridge.Event{bridge.Started, bridge.Connected, bridge.Disconnected, bridge.Subscribed, bridge.Unsubscribed},
		}))
		c := dial(t, s, "device")
		c.Subscribe("in/+", 1)
		c.Publish("out", "x", 0, false)
		c.Send(&packets.Unsubscribe{PacketID: 9, Filters: []string{"in/+"}})
		mqtttest.Expect[*packets.Unsuback](c)
		c.Subscribe("ends/with/the/session", 1)
		c.Disconnect(packets.CodeSuccess)
		synctest.Wait()
		to.comeBack()
		var got []string
		for _, m := range to.messages() {
			if m.Event != bridge.Started && (m.ClientID != "device" || m.Username != "user of device") || m.At.IsZero() {
				t.Errorf("%s is about %+v", m.Event, m)
			}
			line := string(m.Event) + " " + m.Topic
			if m.Details != nil {
				line += fmt.Sprint(m.Details.Listener, m.Details.Filters, m.Details.Reason)
			}
			got = append(got, line)
		}
		want := []string{
			"started []", "connected memory[]", "subscribed [in/+]", "published out", "unsubscribed [in/+]", "subscribed [ends/with/the/session]",
			"disconnected memory[]",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q\nwant %q", got, want)
		}
	})
}

func TestFullQueue(t *testing.T) {
	for _, tt := range []struct {
		name    string
		policy  mqtt.QueuePolicy
		want    string
		dropped int64
		refused bool
	}{
		{"the newest go", mqtt.DropNewest, "1 2 3 4", 2, false},
		{"the oldest go", mqtt.DropOldest, "1 4 5 6", 2, false},
		{"publishers are refused", mqtt.RejectPublish, "1 2 3 4", 0, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
				to := &target{away: true}
				b := newBridge(t, bridge.Options{
					Filters: []string{"#"}, Target: to, Window: 1,
					Queue: mqtt.CollectorOptions{MaximumMessages: 3, QueuePolicy: tt.policy},
				})
				s := mqtttest.NewServerWith(t, options, b)
				c := dial(t, s, "device")
				refused := false
				for i := range 6 {
					c.Send(&packets.Publish{Topic: fmt.Sprint(i + 1), QoS: 1, PacketID: uint16(i + 1)})
					refused = mqtttest.Expect[*packets.Puback](c).Code == packets.ErrQuotaExceeded
					synctest.Wait()
				}
				st := b.Status()
				if refused != tt.refused || st.Dropped["queue_full"] != tt.dropped || st.Waiting != 4 || st.UnderWay != 1 {
					t.Errorf("the last was refused: %t, want %t; the bridge says %+v", refused, tt.refused, st)
				}
				for to.comeBack(); len(to.messages()) < 4; {
					synctest.Wait()
				}
				if got := strings.Join(to.topics(), " "); got != tt.want {
					t.Errorf("the target got %s, want %s", got, tt.want)
				}
			})
		})
	}
}

// denial lets nobody do anything.
type denial struct{}

func (denial) OnAccept(net.Conn) bool { return true }

func (denial) OnConnectAuthenticate(*mqtt.Client, *packets.Connect) (mqtt.Decision, error) {
	return mqtt.Deny, nil
}

func (denial) OnACLCheck(*mqtt.Client, string, bool) (mqtt.Decision, error) { return mqtt.Deny, nil }

func (denial) OnDeliveryCheck(*mqtt.Client, string) func(string) bool {
	return func(string) bool { return false }
}

// TestBridgeBypassesACLAndCannotBeTakenOver: no rule applies to a bridge, and no client can take its place.
func TestBridgeBypassesACLAndCannotBeTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &target{}
		options := &mqtt.Options{ServerKeepAlive: 1, Capabilities: mqtt.Capabilities{
			MaximumClients: 1, MaximumSessionExpiryInterval: 1, MaximumQos: mqtt.QoS0Only, WildcardSubAvailable: mqtt.Unavailable,
		}}
		s := mqtttest.NewBareServer(t, options, denial{}, newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to}))
		time.Sleep(time.Hour) //nolint:forbidigo // fake time: no limit of clients ends the session
		pk := mqtttest.Connect(bridge.SessionPrefix + "test")
		if c := mqtttest.DialRefused(t, s, pk); c.Connack.Code != packets.ErrClientIdentifierNotValid {
			t.Errorf("a client with the bridge's ClientID got %v", c.Connack.Code)
		}
		if err := s.PublishTo(bridge.SessionPrefix+"test", &packets.Publish{Topic: "t"}); !errors.Is(err, mqtt.ErrNoSession) {
			t.Errorf("a message for the bridge alone: %v", err)
		}
		if err := s.Publish("t", nil, false, 1); err != nil {
			t.Fatal(err)
		}
		if got := to.messages(); len(got) != 1 || got[0].ClientID != "" {
			t.Errorf("got %+v, want one message of the server's own", got)
		}
	})
}

// The log does not blame the target for a message that never reached it.
func TestMalformedMessageIsLogged(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to, log := &target{refuse: bridge.Malformed(errors.New("not JSON"))}, new(bytes.Buffer)
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Logger: slog.New(slog.NewTextHandler(log, nil))})
		dial(t, mqtttest.NewServerWith(t, options, b), "device").Publish("t", "x", 1, false)
		if got := len(to.topics()); got != 1 || !strings.Contains(log.String(), "cannot convert message") || strings.Contains(log.String(), "rejected") {
			t.Errorf("%d malformed messages are in the log as\n%s", got, log)
		}
	})
}

func TestPauseAndRefusal(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to, log := &target{refuse: errors.New("no such table")}, new(bytes.Buffer)
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Logger: slog.New(slog.NewTextHandler(log, nil))})
		s := mqtttest.NewServerWith(t, options, b)
		b.Pause()
		began := time.Now()
		c := dial(t, s, "device")
		c.Publish("t", "x", 1, false)
		time.Sleep(time.Minute) //nolint:forbidigo // fake time
		if st := b.Status(); len(to.messages()) != 0 || !st.Paused || !st.Connected || st.Waiting != 1 || !st.Oldest.Equal(began) {
			t.Errorf("paused at %v, the bridge says %+v", began, st)
		}
		b.Resume()
		if got := to.topics(); len(got) != 1 {
			t.Errorf("got %q after the pause", got)
		}
		if st := b.Status(); st.Paused || st.Waiting != 0 || !st.Oldest.IsZero() || st.Forwarded != 0 || st.Dropped["refused"] != 1 || st.LastError != "no such table" {
			t.Errorf("after a refusal the bridge says %+v", st)
		}
		for range 9 {
			c.Publish("t", "x", 1, false)
		}
		if got := len(to.topics()); got != 10 || strings.Count(log.String(), "target rejected message") != 1 {
			t.Errorf("%d refusals are in the log as\n%s", got, log)
		}
	})
}

func TestRemovedBridgeKeepsItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, to := bridgetest.NewDisk(), &target{away: true}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		s := mqtttest.NewServerWith(t, d.Options(t), b)
		c := dial(t, s, "device")
		c.Publish("one", "x", 1, false)
		synctest.Wait()
		if err := s.RemoveHook(b); err != nil {
			t.Fatal(err)
		}
		c.Publish("not this", "x", 1, false)
		if !to.closed {
			t.Error("the target was not closed")
		}
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		s = mqtttest.NewServerWith(t, d.Options(t)) // without the bridge
		c = dial(t, s, "device")
		c.Publish("nor this", "x", 1, false)
		to = &target{}
		b = newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		if err := s.AddHook(b, nil); err != nil {
			t.Fatal(err)
		}
		c.Publish("two", "x", 1, false)
		if got, want := to.topics(), []string{"one", "two"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if err := s.RemoveHook(b); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if _, ok := s.Session(bridge.SessionPrefix + "test"); ok {
			t.Error("a session for which nothing waits stays without its bridge")
		}
	})
}

func TestChange(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		first, second := &target{away: true}, &target{}
		b := newBridge(t, bridge.Options{Filters: []string{"a", "b"}, Target: first})
		s := mqtttest.NewServerWith(t, options, b)
		c := dial(t, s, "device")
		for _, topic := range []string{"a", "b", "c"} {
			c.Publish(topic, "1", 1, false)
		}
		synctest.Wait()
		if err := b.Change(bridge.Options{Filters: []string{"b", "c"}, Target: second}); err != nil {
			t.Fatal(err)
		}
		for _, topic := range []string{"a", "b", "c"} {
			c.Publish(topic, "2", 1, false)
		}
		if got, want := second.topics(), []string{"a", "b", "b", "c"}; !slices.Equal(got, want) || !first.closed {
			t.Errorf("got %q, want %q; the first target was closed: %t", got, want, first.closed)
		}
		for name, o := range map[string]bridge.Options{
			"a shared subscription":   {Filters: []string{"$share/g/a"}},
			"a filter that is no one": {Filters: []string{"#/a"}},
			"a negative bound":        {Queue: mqtt.CollectorOptions{MaximumMessages: -1}},
			"an unknown policy":       {Queue: mqtt.CollectorOptions{QueuePolicy: 99}},
		} {
			if o.Target = second; b.Change(o) == nil || second.closed {
				t.Errorf("%s: it was accepted, or ended the target", name)
			}
		}
	})
}

// TestChangeOfFilters: what a new filter brings is for the new target only, as the one before
// would refuse it.
func TestChangeOfFilters(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		first, second := &target{refuse: errors.New("not mine")}, &target{}
		b := newBridge(t, bridge.Options{Filters: []string{"a"}, Target: first})
		s := mqtttest.NewServerWith(t, options, b)
		c := dial(t, s, "device")
		for i := range 100 {
			c.Publish(fmt.Sprintf("b/%d", i), "x", 1, true)
		}
		synctest.Wait()
		if err := b.Change(bridge.Options{Filters: []string{"b/#"}, Target: second}); err != nil {
			t.Fatal(err)
		}
		if got, lost := len(second.topics()), len(first.topics()); got != 100 || lost > 0 {
			t.Errorf("the new target got %d messages, that before it %d, want 100 and 0", got, lost)
		}
	})
}

func TestSessionDeleted(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{}
		s := mqtttest.NewServerWith(t, options, newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to}))
		synctest.Wait()
		if err := s.DeleteSession(bridge.SessionPrefix + "test"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second) //nolint:forbidigo // fake time: it takes a new session up
		dial(t, s, "device").Publish("t", "x", 1, false)
		if got := to.topics(); len(got) != 1 {
			t.Errorf("got %q with a new session", got)
		}
	})
}

// TestQoS0Flood: messages of QoS 0 that do not wait leave room for the others, and a bridge
// ends however many there are.
func TestQoS0Flood(t *testing.T) {
	for _, resume := range []bool{true, false} {
		t.Run(fmt.Sprint("resumed ", resume), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				to := &target{}
				b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to, Window: 2, Queue: mqtt.CollectorOptions{TransientQoS0: true}})
				s := mqtttest.NewServerWith(t, nil, b)
				b.Pause()
				c := dial(t, s, "device")
				synctest.Wait() // the bridge has its session
				for range 10 {
					c.Publish("transient", "x", 0, false)
					synctest.Wait()
				}
				c.Publish("safe", "x", 1, false)
				c.Publish("safe", "x", 1, false)
				synctest.Wait()
				if resume {
					b.Resume()
					if got, want := to.topics(), []string{"transient", "transient", "safe", "safe"}; !slices.Equal(got, want) {
						t.Errorf("got %q, want %q", got, want)
					}
				}
				if err := s.RemoveHook(b); err != nil {
					t.Error(err)
				}
				if n := b.Status().Dropped["slow_connection"]; n < 8 {
					t.Errorf("%d messages count as dropped, want 8 at least", n)
				}
			})
		})
	}
}

// TestExpiry: the time that a message waits for the target counts.
func TestExpiry(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		s := mqtttest.NewServerWith(t, options, b)
		b.Pause()
		c := dial(t, s, "device")
		for i, expiry := range []uint32{10, 100} {
			pk := &packets.Publish{Topic: fmt.Sprint(expiry), QoS: 1, PacketID: uint16(i + 1)}
			pk.Properties.MessageExpiryInterval = expiry
			pk.Properties.Set(packets.PropMessageExpiryInterval)
			c.Send(pk)
			mqtttest.Expect[*packets.Puback](c)
		}
		time.Sleep(time.Minute) //nolint:forbidigo // fake time
		b.Resume()
		got := to.messages()
		if len(got) != 1 || got[0].Topic != "100" || got[0].Properties.MessageExpiryInterval > 41 || got[0].Properties.MessageExpiryInterval < 39 {
			t.Errorf("after a minute the target got %+v", got)
		}
		if st := b.Status(); st.Dropped["expired"] != 1 || st.Dropped["refused"] != 0 || st.Forwarded != 1 || st.Waiting != 0 {
			t.Errorf("the bridge says %+v", st)
		}
	})
}

// patientTarget takes as long to end as it may.
type patientTarget struct{ target }

func (*patientTarget) Close(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// A target that does not answer delays no restart: the next server has what it was sent.
func TestRestartWaitsForNoTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := bridgetest.NewDisk()
		s := mqtttest.NewServerWith(t, d.Options(t), newBridge(t, bridge.Options{Filters: []string{"#"}, Target: &patientTarget{target{away: true}}}))
		dial(t, s, "device").Publish("t", "x", 1, false)
		began := time.Now()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 600*time.Millisecond {
			t.Errorf("it took %v", took)
		}
		to := &target{}
		mqtttest.NewServerWith(t, d.Options(t), newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to}))
		if got := to.topics(); !slices.Equal(got, []string{"t"}) {
			t.Errorf("the next server sends %q", got)
		}
	})
}

// A reload changes all bridges whose targets do not answer, one after the other.
func TestChangeWaitsForNoTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: &patientTarget{target{away: true}}})
		dial(t, mqtttest.NewServer(t, b), "device").Publish("t", "x", 1, false)
		synctest.Wait()
		began, to := time.Now(), &target{}
		if err := b.Change(bridge.Options{Filters: []string{"#"}, Target: to}); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("it took %v", took)
		}
		if got := to.topics(); !slices.Equal(got, []string{"t"}) {
			t.Errorf("the next target gets %q", got)
		}
	})
}

// fullBroker is another broker that is connected but has no room, so that the bridge counts as
// down. What it has it takes in the end, if it is given time.
type fullBroker struct{ otherBroker }

func (x *fullBroker) Close(ctx context.Context) error {
	if ctx.Err() == nil {
		x.comeBack()
	}
	return nil
}

// What another broker has is finished before a reload, or else it would come twice.
func TestChangeWaitsForFullBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := &fullBroker{otherBroker{away: true}}, &target{}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: from})
		dial(t, mqtttest.NewServer(t, b), "device").Publish("t", "x", 2, false)
		synctest.Wait()
		if err := b.Change(bridge.Options{Filters: []string{"#"}, Target: to}); err != nil {
			t.Fatal(err)
		}
		if first, again := from.topics(), to.topics(); len(first) != 1 || len(again) != 0 {
			t.Errorf("the broker gets %q, and %q again", first, again)
		}
	})
}
