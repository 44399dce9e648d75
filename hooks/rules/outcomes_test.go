package rules_test

import (
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

func onOutcomes(t *testing.T, name, filter, topic string) rules.HookOptions {
	t.Helper()
	o := publishing(t, name, filter, topic, rules.Options{Value: `event + ":" + receiver + ":" + reason`})
	o.Events = []string{"acknowledged", "dropped"}
	return o
}

func TestOutcomesFollowTheEvents(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		h := mustHook(t, publishing(t, "r", "cmd/#", "out", rules.Options{}))
		s := mqtttest.NewServerWith(t, options, h)
		l, d := listen(t, s, "out"), mqtttest.Dial(t, s, mqtttest.Connect("d"))
		d.Subscribe("cmd/d", 1)
		for _, event := range []string{"acknowledged", "dropped"} {
			o := onOutcomes(t, "r", "cmd/#", "out")
			o.Events = []string{event}
			if err := h.Change(o); err != nil {
				t.Fatal(err)
			}
			s.Publish("cmd/nobody", []byte("x"), false, 1)
			s.Publish("cmd/d", []byte("x"), false, 1)
			d.Message()
			<-time.After(time.Second)
		}
		if got, want := l.arrived(), "out acknowledged:d:, out dropped::no_subscriber"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestObserversApplyToOneRule(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		o := onOutcomes(t, "a", "cmd", "a")
		o.Observers = []string{"monitor"}
		s := mqtttest.NewServerWith(t, options, mustHook(t, o), mustHook(t, onOutcomes(t, "b", "cmd", "b")))
		l, monitor := listen(t, s, "a"), mqtttest.Dial(t, s, mqtttest.Connect("monitor"))
		other := mqtttest.Dial(t, s, mqtttest.Connect("other"))
		other.Subscribe("b", 0)
		monitor.Subscribe("cmd", 1)
		s.Publish("cmd", []byte("x"), false, 1)
		monitor.Message()
		<-time.After(time.Second)
		if a, b := l.arrived(), string(other.Message().Payload); a != "a dropped::no_subscriber" || b != "acknowledged:monitor:" {
			t.Errorf("got %s and %s", a, b)
		}
	})
}

// Nobody subscribes, so each result has an outcome that both rules match, and a third rule turns it into a new command.
func TestOutcomesDoNotLoop(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		a, b := mustHook(t, onOutcomes(t, "a", "#", "out/a")), mustHook(t, onOutcomes(t, "b", "#", "out/b"))
		s := mqtttest.NewServerWith(t, options, a, b, mustHook(t, publishing(t, "retry", "out/#", "cmd", rules.Options{})))
		s.Publish("cmd", []byte("x"), false, 1)
		<-time.After(time.Minute)
		if a, b := a.Stats().Passed, b.Stats().Passed; a != 3 || b != 3 { // the command, the other's result, and its retry
			t.Errorf("the rules have passed %d and %d outcomes, want 3 each", a, b)
		}
	})
}

// TestCommandHistories in package mqtt has a stuck rule whose queue is full.
func TestOutcomesOfAStuckRule(t *testing.T) {
	const commands = 20
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		h := mustHook(t, onOutcomes(t, "r", "cmd", "out"))
		s := mqtttest.NewServerWith(t, options, h)
		h.Pause()
		d, began := mqtttest.Dial(t, s, mqtttest.Connect("d")), time.Now()
		d.Subscribe("cmd", 2)
		for range commands {
			s.Publish("cmd", []byte("x"), false, 2)
			d.Message()
		}
		took := time.Since(began) // fake time
		<-time.After(time.Second)
		if st := h.Status(); took > 0 || st.Waiting != commands {
			t.Errorf("the device has waited for %v: %+v", took, st)
		}
		h.Resume()
		<-time.After(time.Second)
		if st := h.Status(); st.Forwarded != commands {
			t.Errorf("after the pause: %+v", st)
		}
	})
}

func TestOutcomesRefuseWhatCannotWork(t *testing.T) {
	for want, change := range map[string]func(*rules.HookOptions){
		"unknown event":    func(o *rules.HookOptions) { o.Events = append(o.Events, "delivered") },
		"separate rules":   func(o *rules.HookOptions) { o.Events = append(o.Events, "published") },
		"set events":       func(o *rules.HookOptions) { o.Events = nil },
		"remove observers": func(o *rules.HookOptions) { o.Events, o.Value, o.Observers = nil, "", []string{"monitor"} },
		"with window":      func(o *rules.HookOptions) { o.Window, o.Value = time.Minute, "window.count" },
		"silence":          func(o *rules.HookOptions) { o.Silence = time.Minute },
		"changed()":        func(o *rules.HookOptions) { o.When = "changed(reason)" },
		"has no username":  func(o *rules.HookOptions) { o.Value = "username" },
	} {
		o := onOutcomes(t, "r", "cmd", "out")
		change(&o)
		if _, err := rules.NewHook(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
