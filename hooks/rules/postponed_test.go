package rules_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// The promise: while a lookup table is missing, publishers and their other subscribers are served, and the rule is not
// evaluated. Once it has loaded, the target gets the result of every message, of any QoS, in order.
func TestMessagesWaitForLookupTable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			w := &tableWorld{t: t, disk: bridgetest.NewDisk(), value: `lookup("sites", topic) + string(payload)`}
			w.start()
			random := rand.New(rand.NewPCG(seed, 0))
			for range 30 {
				switch random.IntN(8) {
				case 0:
					synctest.Wait()
					if err := w.server.Close(); err != nil {
						t.Fatal(err)
					}
					w.loaded.Store(random.IntN(3) == 0)
					w.start()
				case 1:
					w.loaded.Store(true)
				case 2:
					w.value += " " // a changed rule
					if err := w.hook.Change(w.options()); err != nil {
						t.Fatal(err)
					}
				case 3:
					<-time.After(time.Duration(random.IntN(3000)) * time.Millisecond)
				default:
					w.publish(byte(random.IntN(3)))
				}
			}
			if missing := w.hook.MissingTable(); (missing == "") != w.loaded.Load() {
				t.Errorf("seed %d: the missing table is %q", seed, missing)
			}
			w.loaded.Store(true)
			<-time.After(time.Minute)
			w.mu.Lock()
			defer w.mu.Unlock()
			if waiting := w.hook.Status().Waiting; !slices.Equal(w.arrived, w.want) || waiting > 0 {
				t.Errorf("seed %d: got %q, want %q; %d are queued", seed, w.arrived, w.want, waiting)
			}
		})
	}
}

// A stored queue looks empty until it is opened.
func TestFirstMessageAfterARestartFollowsThoseThatWaited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &tableWorld{t: t, disk: bridgetest.NewDisk(), value: `lookup("sites", topic) + string(payload)`}
		w.start()
		w.publish(1)
		if err := w.server.Close(); err != nil {
			t.Fatal(err)
		}
		w.loaded.Store(true)
		w.start(&earlyPublisher{t: t})
		<-time.After(time.Minute)
		w.mu.Lock()
		defer w.mu.Unlock()
		if want := []string{"north0", "north1"}; !slices.Equal(w.arrived, want) {
			t.Errorf("got %q, want %q", w.arrived, want)
		}
	})
}

// earlyPublisher publishes before the hooks that follow it have started.
type earlyPublisher struct {
	t      *testing.T
	server *mqtt.Server
}

func (p *earlyPublisher) Attach(s *mqtt.Server) { p.server = s }

func (p *earlyPublisher) OnStarted() {
	if err := p.server.Publish("in", []byte("1"), false, 1); err != nil {
		p.t.Error(err)
	}
}

type tableWorld struct {
	t                 *testing.T
	disk              bridgetest.Disk
	value             string
	loaded            atomic.Bool
	server            *mqtttest.Server
	hook              *rules.Hook
	device, bystander *mqtttest.Client
	want              []string

	mu      sync.Mutex
	arrived []string // without repetitions
}

func (w *tableWorld) options() rules.HookOptions {
	o := rules.HookOptions{Name: "enrich", Filters: []string{"in"}}
	o.Target = bridge.Deliver(func(_ context.Context, m *bridge.Message) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if !slices.Contains(w.arrived, string(m.Payload)) {
			w.arrived = append(w.arrived, string(m.Payload))
		}
		return nil
	})
	o.Value, o.Sources = w.value, &rules.Sources{
		Loaded: func(string) bool { return w.loaded.Load() },
		Lookup: func(string, string) ([]byte, error) {
			if !w.loaded.Load() {
				w.t.Error("the rule was evaluated without its table")
			}
			return []byte(`"north"`), nil
		},
	}
	return o
}

func (w *tableWorld) start(earlierHooks ...any) {
	var err error
	if w.hook, err = rules.NewHook(w.options()); err != nil {
		w.t.Fatal(err)
	}
	w.server = mqtttest.NewServerWith(w.t, w.disk.Options(w.t), append(earlierHooks, w.hook)...)
	w.device, w.bystander = mqtttest.Dial(w.t, w.server, mqtttest.Connect("device")), mqtttest.Dial(w.t, w.server, mqtttest.Connect("bystander"))
	w.bystander.Subscribe("in", 0)
}

func (w *tableWorld) publish(qos byte) {
	payload := fmt.Sprint(len(w.want))
	w.want = append(w.want, "north"+payload)
	w.device.Publish("in", payload, qos, false)
	if got := string(w.bystander.Message().Payload); got != payload {
		w.t.Fatalf("the other subscriber got %q, want %q", got, payload)
	}
}
