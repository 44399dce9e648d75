package limits_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/ratetest"
)

// arrivals records when messages are routed.
type arrivals struct {
	mu    sync.Mutex
	times []time.Time
}

func (a *arrivals) OnPublished(c *mqtt.Client, _ *packets.Publish) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !c.Inline() {
		a.times = append(a.times, time.Now())
	}
}

// check checks every interval against 5 per second and a burst of 5, and returns the total.
func (a *arrivals) check(t *testing.T) int {
	t.Helper()
	a.mu.Lock()
	defer a.mu.Unlock()
	ratetest.Check(t, a.times, 5, 5)
	return len(a.times)
}

func recordArrivals(t *testing.T, s *mqtttest.Server) *arrivals {
	t.Helper()
	a := new(arrivals)
	if err := s.AddHook(a, nil); err != nil {
		t.Fatal(err)
	}
	return a
}

// messages returns PUBLISH packets with 100 bytes of topic and payload.
func messages(n int) []packets.Packet {
	return slices.Repeat([]packets.Packet{&packets.Publish{Topic: "a", Payload: make([]byte, 99)}}, n)
}

// flood sends random batches, and waits until they can have been handled.
func flood(c *mqtttest.Client) (sent int) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		n := 1 + r.IntN(30)
		c.Send(messages(n)...)
		sent += n
		<-time.After(time.Duration(r.IntN(3000)) * time.Millisecond)
	}
	<-time.After(2 * time.Minute)
	return sent
}

func TestNoIntervalExceedsRatePlusBurst(t *testing.T) {
	t.Parallel()
	five, bytes := limits.Rate{PerSecond: 5}, limits.Rate{PerSecond: 500}
	for name, o := range map[string]limits.Options{
		"messages":               {Messages: five},
		"bytes":                  {Bytes: bytes},
		"messages of a listener": {ListenerRates: map[string]limits.Rates{"memory": {Messages: five}}},
		"bytes of a listener":    {ListenerRates: map[string]limits.Rates{"memory": {Bytes: bytes}}},
		"messages of a client":   {ClientMessages: map[string]limits.Rate{"c": five}},
	} {
		for _, o.TooFast = range []limits.TooFast{limits.Throttle, limits.Reject} {
			t.Run(fmt.Sprint(name, "/", o.TooFast), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := memory(t, o)
					a, sent := recordArrivals(t, s), flood(mqtttest.Dial(t, s, mqtttest.Connect("c")))
					routed, dropped := a.check(t), int(s.Stats().MessagesDropped)
					if routed+dropped != sent || (dropped == 0) != (o.TooFast == limits.Throttle) {
						t.Errorf("sent %d, routed %d, dropped %d", sent, routed, dropped)
					}
				})
			})
		}
	}
}

func TestNoIntervalExceedsAConnectRate(t *testing.T) {
	t.Parallel()
	rate := limits.Rate{PerSecond: 5, Burst: 8}
	for _, o := range []limits.Options{{Connects: rate}, {ListenerRates: map[string]limits.Rates{"memory": {Connects: rate}}}} {
		synctest.Test(t, func(t *testing.T) {
			s := memory(t, o)
			ratetest.Flood(t, 5, 8, func(attempt int) bool {
				c := mqtttest.NewClient(t, ratetest.ConnFrom(t, s.Server, "192.0.2.1"), packets.V5)
				defer c.Close()
				c.Send(mqtttest.Connect(fmt.Sprint("c", attempt)))
				return !mqtttest.Expect[*packets.Connack](c).Code.Failed()
			})
		})
	}
}

type oneTenant struct{}

func (oneTenant) ResolveTenant(*mqtt.Client) (string, error) { return "acme", nil }

func TestNoIntervalExceedsATenantsRate(t *testing.T) {
	t.Parallel()
	for _, quota := range []mqtt.TenantQuota{{MessagesPerSecond: 5}, {BytesPerSecond: 500}} {
		synctest.Test(t, func(t *testing.T) {
			s := mqtttest.NewServerWith(t, &mqtt.Options{Tenants: true, Hooks: []any{oneTenant{}}})
			if _, err := s.Tenants().Create(t.Context(), "acme", mqtt.TenantSettings{Quota: quota}, false); err != nil {
				t.Fatal(err)
			}
			a, sent := recordArrivals(t, s), flood(mqtttest.Dial(t, s, mqtttest.Connect("c")))
			if routed, dropped := a.check(t), int(s.Stats().MessagesDropped); routed == 0 || routed+dropped != sent {
				t.Errorf("sent %d, routed %d, dropped %d", sent, routed, dropped)
			}
		})
	}
}

// A connection is closed at the instant at which its next message is admitted, which may be its last one.
func TestThrottledConnectionIsClosedDuringAdmission(t *testing.T) {
	t.Parallel()
	for _, sent := range []int{6, 7} {
		synctest.Test(t, func(t *testing.T) {
			s := memory(t, limits.Options{Messages: limits.Rate{PerSecond: 5}})
			if err := s.AddHook(closeOnAdmission{s.Server, time.Now()}, nil); err != nil {
				t.Fatal(err)
			}
			a := recordArrivals(t, s)
			mqtttest.Dial(t, s, mqtttest.Connect("c")).Send(messages(sent)...)
			<-time.After(time.Minute)
			if routed, dropped := a.check(t), int(s.Stats().Dropped["throttled"]); routed != 5 || dropped != sent-5 {
				t.Errorf("sent %d, routed %d, dropped %d", sent, routed, dropped)
			}
		})
	}
}

// closeOnAdmission disconnects a client when input that had to wait is admitted.
type closeOnAdmission struct {
	server *mqtt.Server
	start  time.Time
}

func (closeOnAdmission) Paces(*mqtt.Client) bool { return true }

func (closeOnAdmission) OnPublished(*mqtt.Client, *packets.Publish) {} // a hook needs one public method

func (h closeOnAdmission) Admit(c *mqtt.Client, input []byte) (int, time.Duration) {
	if time.Now().After(h.start) {
		h.server.Disconnect(c.ID(), packets.ErrAdministrativeAction, "")
	}
	return len(input), 0
}

// The messages arrive in the same read as the CONNECT.
func TestBacklogOfAThrottledConnection(t *testing.T) {
	t.Parallel()
	for event, loses := range map[string]bool{"hangs up": false, "reconnects": true, "is kicked": true, "shutdown": true} {
		t.Run(event, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const sent = 60
				s := memory(t, limits.Options{Messages: limits.Rate{PerSecond: 5}})
				a, c := recordArrivals(t, s), mqtttest.NewClient(t, s.Conn(t), packets.V5)
				c.Send(append([]packets.Packet{mqtttest.Connect("c")}, slices.Repeat([]packets.Packet{&packets.Publish{Topic: "a"}}, sent)...)...)
				mqtttest.Expect[*packets.Connack](c)
				synctest.Wait()
				switch event {
				case "hangs up":
					c.Close()
				case "reconnects":
					mqtttest.NewClient(t, s.Conn(t), packets.V5).Send(mqtttest.Connect("c"))
				case "is kicked":
					s.Disconnect("c", packets.ErrAdministrativeAction, "")
				case "shutdown":
					s.Close()
				}
				<-time.After(time.Minute)
				if routed, dropped := a.check(t), int(s.Stats().Dropped["throttled"]); routed+dropped != sent || (dropped > 0) != loses {
					t.Errorf("routed %d, dropped %d", routed, dropped)
				}
			})
		})
	}
}
