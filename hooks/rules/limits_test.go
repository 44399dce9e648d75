package rules_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// outcome applies a rule to a message of a client, and returns its payloads or its error.
func outcome(r *rules.Rule, clientID, topic, payload string) string {
	m := message(topic, payload)
	m.ClientID, m.At = clientID, time.Now()
	got, err := r.Apply(m)
	if err != nil {
		return err.Error()
	}
	return string(bytes.Join(got, []byte(" ")))
}

// Whatever the order of messages, a key's result is right or the message fails.
func TestKeysBeyondTheLimitLeaveOthersRight(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 0))
		r := mustRule(t, rules.Options{Value: "previous(payload, -1)", State: rules.StateOptions{MaximumKeys: 10}})
		last, refused := map[string]string{}, int64(0)
		for i := range 500 {
			topic := fmt.Sprint(rng.IntN(30))
			got := outcome(r, fmt.Sprint("c", rng.IntN(1+int(seed%4))), topic, fmt.Sprint(i))
			want, known := last[topic]
			switch {
			case !known && strings.Contains(got, "state.maximum_keys") && len(last) >= 10:
				refused++
				continue
			case known && got != want, !known && got != "-1":
				t.Fatalf("seed %d, message %d: have %s, want %s", seed, i, got, want)
			}
			last[topic] = fmt.Sprint(i)
		}
		if st := r.Stats(); st.Limited != refused || st.Failed != refused || st.LastLimit == nil || st.Keys != int64(len(last)) || st.Keys > 15 {
			t.Errorf("seed %d: %d keys, %d refused: %+v", seed, len(last), refused, st)
		}
	}
}

func TestOneClientDoesNotLockOutOthers(t *testing.T) {
	t.Parallel()
	r := mustRule(t, rules.Options{When: "changed(payload)", State: rules.StateOptions{MaximumKeys: 10}})
	admitted := map[bool]int{}
	for i := range 200 {
		clientID := "flood"
		if i >= 100 && i%2 == 0 {
			clientID = fmt.Sprint("device", i)
		}
		if outcome(r, clientID, fmt.Sprint(i), "1") == "1" {
			admitted[clientID == "flood"]++
		}
	}
	if admitted[true] != 10 || admitted[false] != 5 {
		t.Errorf("the flooding client has %d keys, the others %d", admitted[true], admitted[false])
	}
}

func TestIdleKeysExpireOnlyForNewOnes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := mustRule(t, rules.Options{When: `held(payload == 1, "24h") || changed(payload)`, State: rules.StateOptions{MaximumKeys: 3}})
		for _, step := range []struct {
			wait                 time.Duration
			topic, payload, want string
		}{
			{0, "pending", "1", "1"},
			{0, "idle", "0", "0"},
			{0, "active", "0", "0"},
			{59 * time.Minute, "new", "0", "maximum_keys"},
			{2 * time.Hour, "active", "0", ""}, // it is still known
			{0, "new", "0", "0"},
			{0, "idle", "0", "maximum_keys"},
			{0, "pending", "1", ""},
		} {
			<-time.After(step.wait)
			if got := outcome(r, "c", step.topic, step.payload); got != step.want && (len(step.want) < 2 || !strings.Contains(got, step.want)) {
				t.Errorf("%+v: have %s", step, got)
			}
		}
		if st := r.Stats(); st.ExpiredKeys != 1 || st.Keys != 3 {
			t.Errorf("%+v", st)
		}
	})
}

// Windows, held and silence refuse a key beyond the limit, say so, and accept it after a reload that raises the limit.
func TestHooksAtTheKeyLimit(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]rules.HookOptions{
		"3 3":     {Window: time.Minute, Options: rules.Options{Value: "window.count"}},
		"1 1":     {Options: rules.Options{When: `held(payload == 1, "30s")`}},
		"[1] [1]": {Silence: 30 * time.Second, Options: rules.Options{Value: "[payload]"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			to := &taking{}
			o.Name, o.Filters, o.Target, o.Logger = "r", []string{"d/+"}, to, slog.New(slog.NewTextHandler(&log, nil))
			o.State.MaximumKeys = 2
			h := mustHook(t, o)
			c := mqtttest.Dial(t, mqtttest.NewServerWith(t, nil, h), mqtttest.Connect("gateway"))
			for i := range 9 {
				c.Publish(fmt.Sprint("d/", i%3), "1", 1, false)
			}
			if st := h.Stats(); st.Limited != 3 || st.Failed != 3 || st.Keys != 2 {
				t.Errorf("%s: %+v", want, st)
			}
			o.State.MaximumKeys = 3
			if err := h.Change(o); err != nil || h.Options().State.MaximumKeys != 3 {
				t.Fatal(err)
			}
			<-time.After(time.Second)
			c.Publish("d/2", "1", 1, false)
			<-time.After(2 * time.Minute)
			if got := to.payloads(); strings.Count(got, " ") != 2 || strings.Count(got, want[:len(want)/2]) < 2 || h.Stats().Limited != 3 {
				t.Errorf("have %s, want %s and one more: %+v", got, want, h.Stats())
			}
			if n := strings.Count(log.String(), "state.maximum_keys"); n != 1 {
				t.Errorf("%s: logged %d times", want, n)
			}
		})
	}
}

func TestLatestFailsForATopicThatHadNoRoom(t *testing.T) {
	t.Parallel()
	r := mustRule(t, rules.Options{Value: `[latest(payload), latest("named")]`, State: rules.StateOptions{MaximumKeys: 1}})
	for _, tt := range []struct{ topic, payload, want string }{
		{"a", "a", `["a",null]`},
		{"b", "never", `[null,null]`},
		{"named", "a", `["a","a"]`},
		{"a", "b", "the rule had reached a limit"},
	} {
		if got := outcome(r, "c", tt.topic, tt.payload); !strings.Contains(got, tt.want) {
			t.Errorf("%+v: have %s", tt, got)
		}
	}
}

func TestLatestForgetsAnExpiredRetainedMessage(t *testing.T) {
	t.Parallel()
	for _, retainedFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, to := mqtttest.NewServer(t), &taking{}
			c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
			retain := func() {
				pk := &packets.Publish{Topic: "override", Payload: []byte("boost"), Retain: true}
				pk.Properties.MessageExpiryInterval = 60
				c.Send(pk)
				c.Ping()
			}
			if retainedFirst {
				retain()
			}
			o := rules.HookOptions{Name: "r", Filters: []string{"in"}, Value: `latest("override") ?? "none"`, Target: to}
			if err := s.AddHook(mustHook(t, o), nil); err != nil {
				t.Fatal(err)
			}
			if !retainedFirst {
				retain()
			}
			for _, wait := range []time.Duration{59 * time.Second, 2 * time.Second} {
				<-time.After(wait)
				c.Publish("in", "1", 1, false)
			}
			if got := to.payloads(); got != "boost none" {
				t.Errorf("retained first %t: have %s", retainedFirst, got)
			}
		})
	}
}

// An alarm about silence is right, or it is dead-lettered: never does it have gaps.
func TestSilenceAfterALargeMessage(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		topic, payload    string
		padding, property int
		want              string
		failed            int64
	}{
		{"lost/${payload.id}", "${properties.p}", 5000, 1, "lost/pump x", 0},
		{"lost/${payload.id}", "gone", 20_000, 1, "", 1},
		{"lost/${topic[1]}", "", 20_000, 1, "", 1},
		{"lost/${topic[1]}", "${properties.p}", 20_000, 1, "lost/1 x", 1},
		{"lost/${payload.id}", "gone", 0, 60_000, "lost/pump gone", 1},
		{"lost/${topic[1]}", "${properties.p}", 0, 60_000, "", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			to := mustPublisher(t, rules.PublisherOptions{Rule: "r", Topic: tt.topic, Payload: tt.payload, QoS: 1})
			h := mustHook(t, rules.HookOptions{Name: "r", Filters: []string{"s/+"}, Silence: time.Minute, Target: to})
			s := mqtttest.NewServerWith(t, nil, h)
			l, c := listen(t, s, "lost/#"), mqtttest.Dial(t, s, mqtttest.Connect("c"))
			pk := &packets.Publish{Topic: "s/1", Payload: []byte(`{"id":"pump"}` + strings.Repeat(" ", tt.padding))}
			pk.Properties.User = []packets.UserProperty{{Key: "p", Value: strings.Repeat("x", tt.property)}}
			c.Send(pk)
			c.Ping()
			if size := h.Stats().StateBytes; size == 0 || size > 17<<10 {
				t.Errorf("%+v: the state has %d bytes", tt, size)
			}
			<-time.After(2 * time.Minute)
			if got, st := l.arrived(), h.Stats(); got != tt.want || st.Failed != tt.failed || st.StateBytes != 0 || (h.Status().Refused == 1) != (got == "") {
				t.Errorf("%+v: have %.100q, %+v, %+v", tt, got, st, h.Status())
			}
		})
	}
}

func TestStateCountsAgainstTheMemoryBudget(t *testing.T) {
	t.Parallel()
	for _, o := range []rules.HookOptions{{Silence: time.Hour}, {Window: time.Hour}, {When: `latest(topic) == 0`}} {
		bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
			const budget = 1 << 20
			if options == nil {
				options = new(mqtt.Options)
			}
			o.Name, o.Filters, o.Target = "r", []string{"d/+"}, &taking{}
			options.MemoryBudget = budget
			h := mustHook(t, o)
			s := mqtttest.NewServerWith(t, options, h)
			c := mqtttest.Dial(t, s, mqtttest.Connect("c"))
			for i := range 200 {
				c.Publish(fmt.Sprint("d/", i), strings.Repeat("x", 10_000), 1, false)
			}
			<-time.After(time.Second)
			st, held := h.Stats(), s.Stats().HeldBytes
			if st.StateBytes > budget/2+1000 || st.StateBytes < budget/3 || held < st.StateBytes || st.Limited == 0 {
				t.Errorf("the server holds %d bytes: %+v", held, st)
			}
			if err := s.RemoveHook(h); err != nil {
				t.Fatal(err)
			}
			<-time.After(time.Second)
			if after := s.Stats().HeldBytes; after > held-budget/3 {
				t.Errorf("it holds %d bytes without the rule, %d with it", after, held)
			}
		})
	}
}

func TestOneMessageTakesBoundedMemory(t *testing.T) { // not parallel: it counts what is allocated
	need.NoRace(t)
	fill := func(before, each, after string) string {
		return before + strings.Repeat(each, (16<<20)/len(each)) + after
	}
	objects := fill(`{"t":1,"v":[`, `{"":0},`, `{}]}`)
	for _, tt := range []struct {
		o             rules.Options
		payload, want string
	}{
		{rules.Options{When: "payload.v > 1"}, objects, "exceed 64 MiB"},
		{rules.Options{Value: "payload.t"}, objects, "1"},
		{rules.Options{Value: "fromJSON(bytes)"}, objects, "1,000,000 steps"},
		{rules.Options{Value: "payload.last"}, fill(`{`, `"":0,`, `"last":7}`), "7"},
		{rules.Options{Value: `len(split(payload, ","))`}, fill("", ",", ""), "1,000,000 steps"},
		{rules.Options{Value: "len(map(1..1000000, {{id: #}}))"}, objects, "1,000,000 steps"},
		{rules.Options{Split: "map(1..5000, payload)"}, strings.Repeat("x", 3000) + strings.Repeat(" ", 1000), "1,000,000 steps"},
	} {
		r, m := mustRule(t, tt.o), message("a", tt.payload)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got, err := r.Apply(m)
		runtime.ReadMemStats(&after)
		if text := fmt.Sprintf("%.20s %v", got, err); !strings.Contains(text, tt.want) || (err != nil) != (len(tt.want) > 1) || (err != nil) != (r.Stats().Limited == 1) {
			t.Errorf("%+v: %s", tt.o, text)
		}
		if mb := (after.TotalAlloc - before.TotalAlloc) >> 20; mb > 150 {
			t.Errorf("%+v took %d MiB", tt.o, mb)
		}
	}
}

func TestSplitCountsPropertiesForEachElement(t *testing.T) {
	t.Parallel()
	r := mustRule(t, rules.Options{Split: "payload"})
	for size, fits := range map[int]bool{1000: true, 60_000: false} {
		m := message("a", "["+strings.Repeat("1,", rules.MaximumElements-1)+"1]")
		m.Properties.User = []packets.UserProperty{{Key: "log", Value: strings.Repeat("x", size)}}
		if got, err := r.Apply(m); (len(got) == rules.MaximumElements) != fits || !fits && (err == nil || !strings.Contains(err.Error(), "16 MiB")) {
			t.Errorf("a property of %d bytes: %d messages, %v", size, len(got), err)
		}
	}
}

func TestDecimalSteps(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ digits, step, from int }{{1, 1, -400}, {1, 5, 4}, {2, 1, 100_000}, {3, 25, 0}} {
		decimal := func(n int) string { return fmt.Sprintf("%de-%d", n, tt.digits) }
		r := mustRule(t, rules.Options{When: "changed(payload, " + decimal(tt.step) + ")"})
		for i := range 4000 {
			if got := outcome(r, "c", "a", decimal(tt.from+i)); (got != "") != (i%tt.step == 0) {
				t.Fatalf("%+v: %s gives %q", tt, decimal(tt.from+i), got)
			}
		}
	}
}

func TestOneBadReadingDisarmsNoAlarm(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ when, payloads, want string }{
		{"payload > 30 && previous(payload, 0) <= 30", "29 nan 31 32", "31"},
		{"payload > 30 && previous(payload, 0) <= 30", "unavailable 31 None  32 29 true 33", "31 33"},
		{"float(payload) > 30 && previous(float(payload), 0) <= 30", "29 nan 31 32", "31"},
		{"payload - previous(payload) > 5", "20 unknown 26 nan 27", "26"},
		{"changed(float(payload), 1)", "20 nan nan 21 21.5 inf 23", "20 nan 21 inf 23"},
		{"payload != previous(payload, 0)", "17 idle 17 17", "17 idle 17"}, // a string can be a state
		{`payload > 0 && (previous(payload) == "off" || previous(payload) < 0)`, "1 off 2", "2"},
	} {
		r := mustRule(t, rules.Options{When: tt.when})
		var passed []string
		for payload := range strings.SplitSeq(tt.payloads, " ") {
			if got, _ := r.Apply(message("a", payload)); len(got) > 0 {
				passed = append(passed, payload)
			}
		}
		if got := strings.Join(passed, " "); got != tt.want {
			t.Errorf("%s of %s: have %s, want %s", tt.when, tt.payloads, got, tt.want)
		}
	}
}
