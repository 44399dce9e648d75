package delivery

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

type afterRetain struct{ call func() }

func (h *afterRetain) OnRetainMessage(*mqtt.Client, *packets.Publish, int64) { h.call() }

type afterSend struct{ call func() }

func (h *afterSend) OnPacketSent(_ *mqtt.Client, pk packets.Packet, _ []byte) {
	if pk.Type() == packets.TypePublish {
		h.call()
	}
}

// The first of two writers stalls after its message is stored. Subscribers must end with the retained value.
func TestSimultaneousRetainedWritesArriveInStoredOrder(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		in           string
		stall, delay time.Duration // of the first writer, and at most of the second
		ordered      bool
	}{
		{"OnRetainMessage", time.Millisecond, time.Millisecond, true},
		{"OnRetainMessage", time.Second, 10 * time.Millisecond, false},
		{"SubscribeFunc", time.Second, 0, true},
		{"OnPacketSent", time.Millisecond, time.Millisecond, true},
		{"OnPacketSent", time.Second, 10 * time.Millisecond, false},
	} {
		for i, second := range []string{"new", "new", "", ""} {
			synctest.Test(t, func(t *testing.T) {
				var stalled atomic.Bool
				stall := func() {
					if !stalled.Swap(true) {
						<-time.After(tt.stall)
					}
				}
				hooks := map[string][]any{"OnRetainMessage": {&afterRetain{stall}}, "OnPacketSent": {&afterSend{stall}}}
				s, qos := mqtttest.NewServerWith(t, &mqtt.Options{}, hooks[tt.in]...), byte(i%2)
				if tt.in == "SubscribeFunc" {
					s.SubscribeFunc("t", func(*packets.Publish) { stall() })
				}
				clients := []*mqtttest.Client{mqtttest.Dial(t, s, mqtttest.Connect("a")), mqtttest.Dial(t, s, mqtttest.Connect("b"))}
				for _, c := range clients {
					c.Subscribe("t", qos)
				}
				var first sync.WaitGroup
				defer first.Wait()
				first.Go(func() { s.Publish("t", []byte("old"), true, qos) })
				synctest.Wait()
				began := time.Now()
				s.Publish("other", []byte("x"), true, qos)
				if time.Since(began) > 0 {
					t.Errorf("%+v: another topic was delayed", tt)
				}
				s.Publish("t", []byte(second), true, qos)
				if time.Since(began) > tt.delay {
					t.Errorf("%+v: the second writer took %s", tt, time.Since(began))
				}
				if !tt.ordered {
					return
				}
				for _, c := range clients {
					for _, want := range []string{"old", second} {
						if got := string(c.Message().Payload); got != want {
							t.Fatalf("%+v, QoS %d: received %q, want %q", tt, qos, got, want)
						}
					}
				}
			})
		}
	}
}

func TestPanicInHookDelaysNoRetainedWriter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var first sync.Once
		s := mqtttest.NewServerWith(t, &mqtt.Options{}, &afterRetain{func() { first.Do(func() { panic("hook") }) }})
		func() {
			defer func() {
				if recover() == nil {
					t.Error("the hook did not panic")
				}
			}()
			s.Publish("t", []byte("old"), true, 0)
		}()
		began := time.Now()
		s.Publish("t", []byte("new"), true, 0)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the next writer waited for %s", waited)
		}
	})
}

func TestInlineHandlersGetEachRetainedWriteOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := &mqtt.Options{}
		o.Capabilities.MaximumRetainedPayloadSize = 3
		s, calls := mqtttest.NewServerWith(t, o), [3]int{}
		for i, filter := range []string{"t", "t", "#"} {
			s.SubscribeFunc(filter, func(*packets.Publish) { calls[i]++ })
		}
		worker := mqtttest.Dial(t, s, mqtttest.Connect("worker"))
		worker.Subscribe("$share/g/t", 0)
		for i, payload := range []string{"a", "too large", "b", ""} {
			s.Publish("t", []byte(payload), true, byte(i%3))
			if got := string(worker.Message().Payload); got != payload || calls != [3]int{i + 1, i + 1, i + 1} {
				t.Fatalf("after %q, the worker has %q, and the handlers were called %v times", payload, got, calls)
			}
		}
	})
}
