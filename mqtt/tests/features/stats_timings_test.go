package features

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// What is measured, in fake time: hand-over at once, an acknowledgement that
// comes after three seconds, a hook that takes its time.
func TestTimings(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1}, testkit.FnPublish(func(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
			testkit.Advance(time.Second)
			return pk, nil
		}))
		sub, pub := mqtttest.Dial(t, s, testkit.DurableConnect(packets.V5, "sub")), mqtttest.Dial(t, s, mqtttest.Connect("pub"))
		sub.Subscribe("t", 1)
		pub.Publish("t", "x", 0, false)
		sub.Message()
		pub.Publish("t", "x", 1, false)
		m := mqtttest.Expect[*packets.Publish](sub)
		testkit.Advance(3 * time.Second)
		sub.Send(&packets.Puback{PacketID: m.PacketID})
		sub.Ping()
		x := s.Timings()
		if n, sum := x.HandOver.Count(), x.HandOver.Sum; n != 2 || sum != 2*time.Second {
			t.Errorf("hand-over: %d, %v", n, sum)
		}
		if n, sum := x.Acknowledgement.Count(), x.Acknowledgement.Sum; n != 1 || sum != 4*time.Second {
			t.Errorf("acknowledgement: %d, %v", n, sum)
		}
		h := x.Hooks["OnPublish"]
		if h.Count() != 1 || h.Sum != time.Second || h.Counts[20] != 1 || h.Upper(20) < time.Second || h.Upper(19) > time.Second {
			t.Errorf("OnPublish: %+v", h)
		}
		if n := x.Hooks["OnConnectAuthenticate"]; n.Count() != 2 {
			t.Errorf("OnConnectAuthenticate: %d", n.Count())
		}
		if st := s.Stats(); st.Allowed["connect"] != 2 || st.Allowed["publish"] != 2 || st.Allowed["subscribe"] != 1 {
			t.Errorf("allowed %v", st.Allowed)
		}
	})
}

// What waits for a receiver counts until it is handed over, also if it could be sent again.
func TestTimingsOfQueuedMessages(t *testing.T) {
	t.Parallel()
	for _, retry := range []time.Duration{0, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, RetryInterval: retry})
			sub := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, "sub"), 64))
			sub.Subscribe("t", 1)
			testkit.PublishMany(t, mqtttest.Dial(t, s, mqtttest.Connect("pub")), "t", "m", 65, 1) // the first and the last are measured
			first := mqtttest.Expect[*packets.Publish](sub)
			testkit.Advance(3 * time.Second)
			sub.Send(&packets.Puback{PacketID: first.PacketID})
			testkit.Receive(sub, 64)
			if x := s.Timings().HandOver; x.Count() != 2 || x.Sum != 3*time.Second {
				t.Errorf("retried after %v: %d, %v", retry, x.Count(), x.Sum)
			}
		})
	}
}

// Quantiles lie within the bucket that they fall into, in proportion.
func TestQuantiles(t *testing.T) {
	t.Parallel()
	var h, before mqtt.Histogram
	if got := h.Quantile(0.5); got != 0 {
		t.Errorf("of nothing: %v", got)
	}
	before.Counts[3], before.Sum = 1000, time.Second
	h.Counts[3], h.Sum = 1000, time.Second
	h.Counts[0] += 20
	h.Counts[10] += 70
	h.Counts[20] += 9
	h.Counts[len(h.Counts)-1]++
	now := h.Since(&before)
	if now.Count() != 100 || now.Sum != 0 || h.Count() != 1100 {
		t.Fatalf("%+v", now)
	}
	for _, tt := range []struct {
		part float64
		want time.Duration
	}{
		{0.1, now.Upper(0) / 2},
		{0.2, now.Upper(0)},
		{0.55, now.Upper(9) + (now.Upper(10)-now.Upper(9))/2},
		{0.99, now.Upper(20)},
		{1, now.Upper(len(now.Counts) - 2)},
	} {
		if got := now.Quantile(tt.part); got < tt.want-1 || got > tt.want+1 {
			t.Errorf("%v: %v, want %v", tt.part, got, tt.want)
		}
	}
}

// The slowest subscriber comes first: by what its acknowledgements took, or by
// what it owes. One that is offline is not slow.
func TestSlowSubscribers(t *testing.T) {
	t.Parallel()
	for _, stored := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			o := &mqtt.Options{SysTopicResendInterval: -1}
			s := mqtttest.NewServerWith(t, o)
			if stored {
				s = testkit.NewDisk().NewServer(t, o)
			}
			pub := mqtttest.Dial(t, s, mqtttest.Connect("pub"))
			subs := make(map[string]*mqtttest.Client)
			for _, id := range []string{"prompt", "slow", "silent", "gone"} {
				subs[id] = mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.DurableConnect(packets.V5, id), 1))
				subs[id].Subscribe("t", 1)
			}
			for i := range 4 {
				pub.Publish("t", "x", 1, false)
				acknowledge := func(id string) {
					m := mqtttest.Expect[*packets.Publish](subs[id])
					subs[id].Send(&packets.Puback{PacketID: m.PacketID})
					subs[id].Ping()
				}
				acknowledge("prompt")
				testkit.Advance(2 * time.Second)
				if i < 3 {
					acknowledge("slow")
				}
			}
			subs["gone"].Close()
			synctest.Wait()
			page, err := s.Sessions(mqtt.SessionQuery{Order: mqtt.SessionsByDeliveryTime, Limit: 2})
			if err != nil || len(page.Sessions) != 2 || page.Next == "" {
				t.Fatal(page, err)
			}
			for i, want := range []struct {
				id   string
				took time.Duration
			}{{"silent", 8 * time.Second}, {"slow", 2 * time.Second}} {
				if got := page.Sessions[i]; got.ClientID != want.id || got.DeliveryTime != want.took {
					t.Errorf("place %d: %s, %v; want %v", i, got.ClientID, got.DeliveryTime, want)
				}
			}
			for _, id := range []string{"prompt", "gone"} {
				if got, _ := s.Session(id); got.DeliveryTime != 0 {
					t.Errorf("%s takes %v", id, got.DeliveryTime)
				}
			}
		})
	}
}
