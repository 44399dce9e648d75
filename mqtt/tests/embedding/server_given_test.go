package embedding

import (
	"encoding/json"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

func TestATakenPortIsAnErrorOfRun(t *testing.T) {
	t.Parallel()
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	first := listeners.NewTCP("first", "127.0.0.1:0", nil)
	s := mqtt.New(&mqtt.Options{
		Hooks:     []any{new(auth.AllowHook)},
		Listeners: []mqtt.Listener{first, listeners.NewTCP("second", other.Addr().String(), nil)},
	})
	defer s.Close()
	if err := s.Run(t.Context()); err == nil || !strings.Contains(err.Error(), other.Addr().String()) {
		t.Fatalf("Run returned %v", err)
	}
	other.Close()
	if err := s.Serve(); err != nil || len(s.Listeners()) != 2 {
		t.Fatalf("once the port is free: %v, with %d listeners", err, len(s.Listeners()))
	}
	testkit.DialPlain(t, first.Address(), "c")
	o := s.Options()
	if _, err := json.Marshal(o); err != nil || o.Hooks != nil || o.Listeners != nil {
		t.Errorf("the options in force: %v, %v, %v", err, o.Hooks, o.Listeners)
	}
}

func TestBadHooksAreErrorsOfRun(t *testing.T) {
	t.Parallel()
	s := mqtt.New(&mqtt.Options{Hooks: []any{keeper{}, nil, new(auth.AllowHook)}, Listeners: []mqtt.Listener{listeners.NewMemory("m")}})
	defer s.Close()
	err := s.Run(t.Context())
	for _, want := range []string{"pass a pointer, because OnPublished is a method of *embedding.keeper", "the hook is nil"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run returned %v, want %q", err, want)
		}
	}
	if len(s.Listeners()) > 0 {
		t.Error("it listens without its hooks")
	}
}

func TestSubscribeFunc(t *testing.T) {
	t.Parallel()
	s, d := testkit.NewServer(t), new(testkit.Recorder)
	publish := func(payload string) {
		t.Helper()
		if err := s.Publish("a/b", []byte(payload), true, 1); err != nil {
			t.Fatal(err)
		}
	}
	subscribe := func(name string) (stop func()) {
		t.Helper()
		stop, err := s.SubscribeFunc("a/#", func(pk *packets.Publish) { d.Add("%s %s", name, pk.Payload) })
		if err != nil {
			t.Fatal(err)
		}
		return stop
	}
	publish("retained")
	stopOne, stopTwo := subscribe("one"), subscribe("two")
	d.Expect(t, "one retained", "two retained")
	s.Unsubscribe("a/#", 0)
	stopOne()
	stopOne()
	publish("next")
	d.Expect(t, "two next")
	stopTwo()
	publish("last")
	if n := s.Stats().Subscriptions; n != 0 || d.Len() != 0 {
		t.Errorf("%d subscriptions are left, and got %q", n, d.Take())
	}
	if _, err := s.SubscribeFunc("a/#/b", func(*packets.Publish) {}); err == nil {
		t.Error("an invalid filter was taken")
	}
	if _, err := s.SubscribeFunc("a", nil); !errors.Is(err, mqtt.ErrInlineSubscriptionHandlerInvalid) {
		t.Errorf("without a function: %v", err)
	}
}

// copier publishes every message again.
type copier struct {
	server *mqtt.Server
	diary  *testkit.Recorder
}

func (c *copier) Attach(s *mqtt.Server) { c.server = s }

func (c *copier) OnPublished(_ *mqtt.Client, pk *packets.Publish) {
	c.diary.Add("copied %s: %v", pk.Topic, c.server.PublishFrom(c, &packets.Publish{Topic: "copy/" + pk.Topic, QoS: 1}))
}

func TestPublishFrom(t *testing.T) {
	t.Parallel()
	d := new(testkit.Recorder)
	own := &copier{diary: d}
	s := testkit.NewServer(t, own)
	s.Publish("a", nil, false, 0)
	d.Expect(t, "copied a: <nil>")
	funcs := mqtt.HookFuncs{OnPublish: func(_ *mqtt.Client, pk *packets.Publish) bool { d.Add("saw %s", pk.Topic); return true }}
	if err := s.AddHook(funcs, nil); err != nil {
		t.Fatal(err)
	}
	s.Publish("b", nil, false, 0)
	d.Expect(t, "saw b", "saw copy/b", "copied b: <nil>")
	for _, other := range []any{nil, new(copier), *own, funcs} {
		for _, server := range []*mqtt.Server{s.Server, mqtt.New(nil)} {
			if err := server.PublishFrom(other, &packets.Publish{Topic: "c"}); !errors.Is(err, mqtt.ErrNoSuchHook) {
				t.Errorf("from a %T that was not added: %v", other, err)
			}
		}
	}
	if s.PublishFrom(own, &packets.Publish{Topic: "#"}) == nil || d.Len() > 0 {
		t.Errorf("a wildcard was taken, or hooks were told %q", d.Take())
	}
}
