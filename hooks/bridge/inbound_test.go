package bridge_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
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

func TestPublishesInboundMessages(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{}
		b := newBridge(t, bridge.Options{Filters: []string{"#"}, Target: to})
		s := mqtttest.NewServerWith(t, options, b)
		c := dial(t, s, "subscriber")
		c.Subscribe("#", 0) // so that all come in one order
		var done []int
		for i := range 9 {
			pk := &packets.Publish{Topic: "from/there", Payload: []byte{byte('0' + i)}, QoS: byte(i % 3)}
			to.link.Publish(pk, func(err error) {
				if err != nil {
					t.Errorf("message %d: %v", i, err)
				}
				done = append(done, i)
			})
			pk.Payload[0] = 'x' // it is the caller's again
		}
		for i := range 9 {
			if pk := c.Message(); string(pk.Payload) != fmt.Sprint(i) {
				t.Errorf("message %d came as %q", i, pk.Payload)
			}
		}
		synctest.Wait()
		if want := []int{0, 1, 2, 3, 4, 5, 6, 7, 8}; !slices.Equal(done, want) {
			t.Errorf("done in the order %v", done)
		}
		if got := to.topics(); len(got) != 0 {
			t.Errorf("the bridge got %q back", got)
		}
		if st := b.Status(); st.Received != 9 {
			t.Errorf("the bridge says %+v", st)
		}
	})
}

func TestRefusesInboundMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &target{}
		options := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumPacketSize: 100, RetainAvailable: mqtt.Unavailable}}
		var log bytes.Buffer
		b := newBridge(t, bridge.Options{Target: to, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		s := mqtttest.NewServerWith(t, options, b)
		type outcome struct {
			topic string
			err   error
		}
		var got []outcome
		for _, pk := range []*packets.Publish{
			{Topic: "a/+", QoS: 1},
			{Topic: "$SYS/broker/uptime", QoS: 1, Payload: []byte("0")},
			{Topic: "$SYS/broker/connection/here.there/state", QoS: 1, Payload: []byte("1")},
			{Topic: "$SYS/broker/connection/clients/state", QoS: 1, Payload: []byte("1")},
			{Topic: "large", QoS: 2, Payload: make([]byte, 100)},
			{Topic: "retained", QoS: 1, Retain: true},
		} {
			to.link.Publish(pk, func(err error) { got = append(got, outcome{pk.Topic, err}) })
		}
		synctest.Wait()
		want := []outcome{
			{"a/+", nil},
			{"$SYS/broker/uptime", packets.ErrNotAuthorized},
			{"$SYS/broker/connection/here.there/state", nil},
			{"$SYS/broker/connection/clients/state", packets.ErrNotAuthorized},
			{"large", packets.ErrPacketTooLarge},
			{"retained", nil},
		}
		if len(got) != len(want) || got[0].err == nil {
			t.Fatalf("got %v", got)
		}
		for i := range want[1:] {
			if w, g := want[i+1], got[i+1]; g.topic != w.topic || !errors.Is(g.err, w.err) {
				t.Errorf("%s: got %v, want %v", g.topic, g.err, w.err)
			}
		}
		if _, ok := s.Session(bridge.SessionPrefix + "test"); !ok {
			t.Error("the session has ended")
		}
		if st := b.Status(); st.Dropped["refused"] != 4 || st.Received != 1 || !strings.Contains(log.String(), "topic=a/+") {
			t.Errorf("the bridge says %+v, and the log:\n%s", st, &log)
		}
	})
}

// TestInboundMessagesAfterCrash: a message is new though an earlier run of the broker has left one under
// its packet identifier without PUBREL.
func TestInboundMessagesAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := bridgetest.NewDisk()
		s := mqtttest.NewServerWith(t, d.Options(t))
		collector, err := s.AddCollector(bridge.SessionPrefix+"test", mqtt.CollectorOptions{})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := collector.Connect(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		earlier := mqtttest.NewClient(t, conn, packets.V5)
		earlier.Send(&packets.Connect{Version: packets.V5})
		mqtttest.Expect[*packets.Connack](earlier)
		earlier.Send(&packets.Publish{Topic: "old", QoS: 2, PacketID: 1})
		mqtttest.Expect[*packets.Pubrec](earlier)
		earlier.Close()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}

		to := &target{}
		s = mqtttest.NewServerWith(t, d.Options(t), newBridge(t, bridge.Options{Target: to}))
		c := dial(t, s, "subscriber")
		c.Subscribe("#", 0)
		to.link.Publish(&packets.Publish{Topic: "new", QoS: 2}, nil)
		to.link.Publish(&packets.Publish{Topic: "newer", QoS: 2}, nil)
		if pk := c.Message(); pk.Topic != "new" {
			t.Errorf("got %s, want the first message", pk.Topic)
		}
	})
}

// TestUnacknowledgedInboundMessagesAreResent: what was not answered when the session was lost is sent to the next.
func TestUnacknowledgedInboundMessagesAreResent(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		to := &target{}
		s := mqtttest.NewServerWith(t, options, newBridge(t, bridge.Options{Target: to}))
		c := dial(t, s, "subscriber")
		c.Subscribe("#", 1)
		synctest.Wait()
		var done []int
		for i := range 200 {
			if i == 100 {
				if err := s.DeleteSession(bridge.SessionPrefix + "test"); err != nil {
					t.Fatal(err)
				}
			}
			to.link.Publish(&packets.Publish{Topic: fmt.Sprint(i), QoS: byte(1 + i%2)}, func(err error) {
				if err != nil {
					t.Errorf("message %d: %v", i, err)
				}
				done = append(done, i)
			})
		}
		seen := make(map[string]bool)
		for len(seen) < 200 {
			seen[c.Message().Topic] = true
		}
		time.Sleep(time.Minute) //nolint:forbidigo // fake time
		synctest.Wait()
		if len(done) != 200 || !slices.IsSorted(done) {
			t.Errorf("done were %v", done)
		}
	})
}

// A remote broker's messages for other tenants would wait behind one that a quota refuses. Other targets decide for themselves.
func TestTenantsQuotaDoesNotRefuseRemoteBrokers(t *testing.T) {
	for _, toBroker := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			to := &target{}
			b := newBridge(t, bridge.Options{Target: to, Queue: mqtt.CollectorOptions{ToBroker: toBroker}})
			s := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true}, b)
			a, err := s.Tenants().Create(t.Context(), "a", mqtt.TenantSettings{Quota: mqtt.TenantQuota{RetainedBytes: 1}}, false)
			if err != nil {
				t.Fatal(err)
			}
			result := make(chan error, 1)
			to.link.Publish(&packets.Publish{Topic: "a/x", Payload: []byte("x"), QoS: 1, Retain: true}, func(err error) { result <- err })
			if err := <-result; (err == nil) != toBroker || err != nil && !bridge.IsPassing(err) || a.Info().Usage.RetainedBytes != 0 {
				t.Errorf("ToBroker %t: got %v with %+v", toBroker, err, a.Info().Usage)
			}
		})
	}
}
