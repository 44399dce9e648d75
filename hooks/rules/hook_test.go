package rules_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func mustHook(t testing.TB, o rules.HookOptions) *rules.Hook {
	t.Helper()
	h, err := rules.NewHook(o)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// publishing is a rule that publishes.
func publishing(t testing.TB, name, filter, topic string, o rules.Options) rules.HookOptions {
	t.Helper()
	to := mustPublisher(t, rules.PublisherOptions{Rule: name, Topic: topic, QoS: 1, Within: []string{"#"}})
	return rules.HookOptions{Name: name, Filters: []string{filter}, Options: o, Target: to}
}

// listener has the messages of some filters.
type listener struct {
	mu  sync.Mutex
	got []string
}

func listen(t *testing.T, s *mqtttest.Server, filters ...string) *listener {
	t.Helper()
	l := &listener{}
	for i, filter := range filters {
		if err := s.Subscribe(filter, i+1, func(_ *mqtt.Client, _ packets.Subscription, pk *packets.Publish) {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.got = append(l.got, pk.Topic+" "+string(pk.Payload))
		}); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// arrived are the messages that have come when nothing moves any more.
func (l *listener) arrived() string {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.got, ", ")
}

func TestPublishAgain(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		hot := mustHook(t, publishing(t, "hot", "sensors/+/temp", "alarms/${topic[1]}", rules.Options{When: "payload > 30"}))
		split := mustHook(t, publishing(t, "split", "gateways/#", "values/${payload.id}", rules.Options{Split: "payload.values"}))
		s := mqtttest.NewServerWith(t, options, hot, split)
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		l := listen(t, s, "alarms/#", "values/#")
		c.Publish("sensors/hall/temp", "31", 0, false)
		c.Publish("sensors/hall/temp", "29", 1, false)
		c.Publish("sensors/hall/temp", "x", 1, false)
		c.Publish("sensors/attic/temp", "32", 2, true)
		c.Publish("gateways/1", `{"values":[{"id":"a"},{"id":"b"}]}`, 1, false)
		got := strings.Split(l.arrived(), ", ")
		slices.Sort(got) // each rule keeps the order of its own
		if want := []string{"alarms/attic 32", "alarms/hall 31", `values/a {"id":"a"}`, `values/b {"id":"b"}`}; !slices.Equal(got, want) {
			t.Errorf("have %s\nwant %s", got, want)
		}
		if st := hot.Stats(); st.Matched != 4 || st.Passed != 2 || st.Failed != 1 || st.Failure == nil {
			t.Errorf("%+v", st)
		}
		if st := hot.Status(); st.Forwarded != 2 || st.Waiting != 0 {
			t.Errorf("%+v", st)
		}
		if recent := hot.Recent(); len(recent) != 1 || recent[0].Values["payload"] != 31 || recent[0].Message.ClientID != "device" {
			t.Errorf("%+v", recent)
		}
	})
}

// A rule's delayed message arrives once, even if it matches the rule's own filter.
func TestPublishDelayed(t *testing.T) {
	for _, qos := range []byte{0, 1, 2} { // QoS 2 goes through the rule's queue
		bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
			h := mustHook(t, publishing(t, "off", "lights/+", "$delayed/60/lights/${topic[1]}", rules.Options{Value: `"off"`}))
			s := mqtttest.NewServerWith(t, options, h)
			l := listen(t, s, "lights/#")
			mqtttest.Dial(t, s, mqtttest.Connect("switch")).Publish("lights/hall", "on", qos, false)
			<-time.After(59 * time.Second)
			if got := l.arrived(); got != "lights/hall on" {
				t.Errorf("QoS %d, before the delay: %s", qos, got)
			}
			<-time.After(time.Hour)
			if got := l.arrived(); got != "lights/hall on, lights/hall off" {
				t.Errorf("QoS %d: %s; %+v", qos, got, h.Status())
			}
		})
	}
}

// A rule can change, and is not asked about messages that were retained before.
func TestChange(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		s := mqtttest.NewServerWith(t, options)
		l := listen(t, s, "to")
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		c.Publish("a", "1", 1, true)
		h := mustHook(t, publishing(t, "r", "a", "to", rules.Options{When: "payload > 3"}))
		if err := s.AddHook(h, nil); err != nil {
			t.Fatal(err)
		}
		c.Publish("a", "5", 1, true)
		o := publishing(t, "r", "#", "to", rules.Options{When: "payload < 3 && topic != 'to'"})
		if err := h.Change(o); err != nil {
			t.Fatal(err)
		}
		c.Publish("b", "2", 1, true)
		c.Publish("b", "5", 1, true)
		if o.When = "payload <"; h.Change(o) == nil {
			t.Error("an incomplete expression was taken")
		}
		c.Publish("b", "1", 1, true)
		if got, want := l.arrived(), "to 5, to 2, to 1"; got != want {
			t.Errorf("have %s, want %s", got, want)
		}
		if err := s.RemoveHook(h); err != nil {
			t.Fatal(err)
		}
		c.Publish("b", "0", 1, true)
		if got := l.arrived(); got != "to 5, to 2, to 1" {
			t.Errorf("have %s after the end", got)
		}
	})
}

// New expressions are in force when the new target opens, and those before again if it cannot.
func TestChangeBeginsWithExpressions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := rules.HookOptions{Name: "r", Filters: []string{"a"}, Target: &taking{}}
		h := mustHook(t, o)
		s := mqtttest.NewServerWith(t, nil, h)
		if err := s.Publish("a", nil, false, 1); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		matched := int64(-1)
		look := &looking{look: func() { matched = h.Stats().Matched }, err: errors.New("no such place")}
		o.Target, o.When = look, "true"
		if err := h.Change(o); err == nil || matched != 0 || h.Stats().Matched != 1 {
			t.Errorf("%v; matched %d, then %d", err, matched, h.Stats().Matched)
		}
		look.err = nil
		if err := h.Change(o); err != nil || h.Stats().Matched != 0 {
			t.Errorf("%v; matched %d", err, h.Stats().Matched)
		}
	})
}

// A new target, made for a new secret perhaps, is no new rule.
func TestChangeOfTargetForgetsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changes := rules.Options{When: "changed(payload)"}
		h := mustHook(t, publishing(t, "r", "a", "first", changes))
		s := mqtttest.NewServerWith(t, nil, h)
		l := listen(t, s, "first", "second")
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		c.Publish("a", "1", 1, false)
		synctest.Wait()
		if err := h.Change(publishing(t, "r", "a", "second", changes)); err != nil {
			t.Fatal(err)
		}
		c.Publish("a", "1", 1, false)
		c.Publish("a", "2", 1, false)
		if got, want := l.arrived(), "first 1, second 2"; got != want || h.Stats().Matched != 3 {
			t.Errorf("have %s of %d, want %s of 3", got, h.Stats().Matched, want)
		}
	})
}

// looking is a target that does something when it opens.
type looking struct {
	taking
	look func()
	err  error
}

func (x *looking) Open(bridge.Link) error {
	x.look()
	return x.err
}

func TestOutcomeCannotBeRejected(t *testing.T) {
	t.Parallel()
	o := rules.HookOptions{Name: "r", Filters: []string{"a"}, Events: []string{"dropped"}, Target: &taking{}}
	o.Queue.QueuePolicy = mqtt.RejectPublish
	if _, err := rules.NewHook(o); err == nil || !strings.Contains(err.Error(), "queue.policy: ") {
		t.Error(err)
	}
}

// Rules that publish in a circle take each message once.
func TestLoopDetection(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		s := mqtttest.NewServerWith(t, options,
			mustHook(t, publishing(t, "there", "a/#", "b/x", rules.Options{})),
			mustHook(t, publishing(t, "back", "b/#", "a/x", rules.Options{})),
			mustHook(t, publishing(t, "itself", "c", "c", rules.Options{})))
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		l := listen(t, s, "#")
		c.Publish("a/1", "1", 1, false)
		c.Publish("c", "2", 1, false)
		got := strings.Split(l.arrived(), ", ")
		if len(got) != 5 {
			t.Errorf("%d messages: %v", len(got), got)
		}
	})
}

// What a rule has chosen is not lost when its target is away, nor by a restart.
func TestMatchedMessagesAreQueuedForTheTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := bridgetest.NewDisk()
		o := rules.HookOptions{Name: "hot", Filters: []string{"a/#"}, When: "payload > 30", Value: "payload * 2", Target: &held{}}
		s := mqtttest.NewServerWith(t, d.Options(t), mustHook(t, o))
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		for i := range 5 {
			c.Publish("a/1", fmt.Sprint(28+i), byte(i%2), false)
		}
		c.Ping() // the broker has all of them
		if err := s.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		to := &taking{}
		o.Target = to
		mqtttest.NewServerWith(t, d.Options(t), mustHook(t, o))
		if got, want := to.payloads(), "62 64"; got != want {
			t.Errorf("have %s, want %s", got, want)
		}
	})
}

// taking is a target that takes all.
type taking struct {
	mu  sync.Mutex
	got []string
}

func (x *taking) Open(link bridge.Link) error { link.Up(); return nil }

func (x *taking) Send(m *bridge.Message, done func(error)) {
	x.mu.Lock()
	x.got = append(x.got, string(m.Payload))
	x.mu.Unlock()
	done(nil)
}

func (x *taking) Close(context.Context) error { return nil }

func (x *taking) payloads() string {
	synctest.Wait()
	x.mu.Lock()
	defer x.mu.Unlock()
	return strings.Join(x.got, " ")
}

// Of a topic that was heard of, one message goes on when no further one comes.
func TestSilence(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		o := publishing(t, "lost", "sensors/+", "alarms/${topic[1]}", rules.Options{When: "payload != 0", Value: "{last: payload, at: at}"})
		o.Silence = 10 * time.Minute
		o.Filters = append(o.Filters, "must/come")
		s := mqtttest.NewServerWith(t, options, mustHook(t, o))
		c := mqtttest.Dial(t, s, mqtttest.Connect("device"))
		l := listen(t, s, "alarms/#")
		for range 8 {
			c.Publish("sensors/a", "1", 1, false)
			<-time.After(5 * time.Minute)
			c.Publish("sensors/b", "2", 0, false)
		}
		if got, want := l.arrived(), "alarms/come "; got != want {
			t.Fatalf("have %s, want %s", got, want)
		}
		for range 5 {
			c.Publish("sensors/a", "0", 1, false) // does not count
			<-time.After(5 * time.Minute)
		}
		got := l.arrived()
		if strings.Count(got, "alarms/a {") != 1 || strings.Count(got, `alarms/b {"at":"2000-01-01T00:40:00Z","last":2}`) != 1 {
			t.Errorf("have %s", got)
		}
	})
}

// Topics that were heard of before other expressions came may fall silent, too.
func TestSilenceAfterChange(t *testing.T) {
	t.Parallel()
	for _, filters := range [][]string{{"a/+"}, {"a/1", "a/2"}} {
		synctest.Test(t, func(t *testing.T) {
			to := &taking{}
			o := rules.HookOptions{Name: "lost", Filters: filters, Silence: 10 * time.Minute, Target: to}
			h := mustHook(t, o)
			s := mqtttest.NewServerWith(t, nil, h)
			publish := func(topic, payload string) {
				if err := s.Publish(topic, []byte(payload), false, 1); err != nil {
					t.Fatal(err)
				}
				<-time.After(4 * time.Minute)
			}
			publish("a/1", "1")
			publish("a/2", "2")
			o.When, o.Silence = "payload > 0", 9*time.Minute
			if err := h.Change(o); err != nil {
				t.Fatal(err)
			}
			publish("a/2", "3")
			if got := to.payloads(); got != "1" {
				t.Errorf("%q: have %s, want 1", filters, got)
			}
			<-time.After(6 * time.Minute)
			if got := to.payloads(); got != "1 3" {
				t.Errorf("%q: have %s, want 1 3", filters, got)
			}
		})
	}
}

// Large messages are no examples: the API returns all of them each time.
func TestRecentIsSmall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := mustHook(t, rules.HookOptions{Name: "r", Filters: []string{"a"}, Value: "repeat(payload, 9)", Target: &taking{}})
		s := mqtttest.NewServerWith(t, nil, h)
		for _, length := range []int{100_000, 10_000, 10} {
			if err := s.Publish("a", bytes.Repeat([]byte("x"), length), false, 0); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Second)
		}
		if recent := h.Recent(); len(recent) != 1 || len(recent[0].Message.Payload) != 10 || len(recent[0].Payloads[0]) != 90 {
			t.Errorf("%d examples", len(recent))
		}
	})
}

// BenchmarkPublish shows what rules cost the publisher of a message.
func BenchmarkPublish(b *testing.B) {
	none := func(*testing.B) []any { return nil }
	rule := func(filter string) func(b *testing.B) []any {
		return func(b *testing.B) []any {
			return []any{mustHook(b, publishing(b, "hot", filter, "alarms", rules.Options{When: "payload.temp > 30"}))}
		}
	}
	silence := func(b *testing.B) []any {
		o := publishing(b, "hot", "a/#", "alarms", rules.Options{When: "payload.temp > 30"})
		o.Silence = time.Hour
		return []any{mustHook(b, o)}
	}
	for _, bb := range []struct {
		name  string
		hooks func(b *testing.B) []any
	}{{"no rule", none}, {"another topic", rule("b/#")}, {"this topic", rule("a/#")}, {"silence", silence}} {
		b.Run(bb.name, func(b *testing.B) {
			s := mqtttest.NewServerWith(b, nil, bb.hooks(b)...)
			payload := []byte(telemetry)
			b.ReportAllocs()
			for b.Loop() {
				if err := s.Publish("a/b/c", payload, false, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Hooks that were not made by their constructors are refused.
func TestZeroHooksAreRefused(t *testing.T) {
	t.Parallel()
	for want, hook := range map[string]any{"create the bridge with New": new(bridge.Bridge), "create the hook with New": new(rules.Hook)} {
		if err := mqtt.New(nil).AddHook(hook, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("AddHook of a zero %T: %v", hook, err)
		}
	}
}
