package rules_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/rules"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// remembering starts a broker with rules that remember, and returns what they publish.
func remembering(t *testing.T, disk bridgetest.Disk, limit string) (*mqtttest.Server, *mqtttest.Client, *listener) {
	t.Helper()
	sums := publishing(t, "sums", "power", "out/sum", rules.Options{Value: "window.sum(payload)"})
	sums.Window = 10 * time.Minute
	s := mqtttest.NewServerWith(t, disk.Options(t), mustHook(t, sums),
		mustHook(t, publishing(t, "door", "door", "out/door", rules.Options{When: `held(payload == "open", "` + limit + `")`})),
		mustHook(t, publishing(t, "over", "temp", "out/over", rules.Options{When: "changed(payload)", Value: `[payload, latest("limit"), latest("mode")]`})))
	return s, mqtttest.Dial(t, s, mqtttest.Connect("device")), listen(t, s, "out/#")
}

func TestStateSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := bridgetest.NewDisk()
		s, c, _ := remembering(t, disk, "5m")
		c.Publish("limit", "30", 1, false)
		c.Publish("power", "1", 1, false)
		c.Publish("door", "open", 1, false)
		c.Publish("temp", "20", 1, false)
		synctest.Wait() // else what it makes may wait in the rule's queue until the next run
		s.Close()

		<-time.After(4 * time.Minute)
		s, c, l := remembering(t, disk, "5m")
		c.Publish("power", "2", 1, false)
		c.Publish("temp", "20", 1, false)
		c.Publish("temp", "21", 1, false)
		<-time.After(59 * time.Second)
		if got := l.arrived(); got != "out/over [21,30,null]" {
			t.Errorf("before five minutes: %s", got)
		}
		<-time.After(2 * time.Second)
		if got := l.arrived(); !strings.HasSuffix(got, "], out/door open") {
			t.Errorf("after five minutes: %s", got)
		}
		s.Close()

		<-time.After(time.Hour)
		s, c, l = remembering(t, disk, "5m")
		<-time.After(time.Hour)
		if got := l.arrived(); got != "out/sum 3" {
			t.Errorf("after the window: %s", got)
		}
		c.Publish("door", "closed", 1, false)
		c.Publish("door", "open", 1, false)
		s.Close()

		s, _, l = remembering(t, disk, "6m") // another rule
		<-time.After(time.Hour)
		if got := l.arrived(); got != "" {
			t.Errorf("after a change: %s", got)
		}
		if err := rules.Forget(t.Context(), s.Server, func(name string) bool { return name == "over" }); err != nil {
			t.Fatal(err)
		}
		var left []string
		s.Notebook("rules").Range("", "", func(key string, _ []byte) bool { left = append(left, key); return true })
		if got := fmt.Sprint(left); got != "[over/ over/gtemp over/tlimit]" {
			t.Errorf("the notebook has %s", got)
		}
	})
}

// What a crash leaves is at most ten seconds old, and latest begins with retained messages.
func TestStoredWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := bridgetest.NewDisk()
		s := mqtttest.NewServerWith(t, disk.Options(t))
		mqtttest.Dial(t, s, mqtttest.Connect("panel")).Publish("mode", "eco", 1, true)
		s.Close()
		s, c, l := remembering(t, disk, "5m")
		c.Publish("temp", "20", 1, false)
		c.Publish("power", "7", 1, false)
		<-time.After(11 * time.Second)
		if stored, err := s.Notebook("rules").Get("sums/gpower"); !strings.Contains(string(stored), `"w7"`) || l.arrived() != `out/over [20,null,"eco"]` {
			t.Errorf("%s, %v; %s", stored, err, l.arrived())
		}
	})
}

// While nothing waits a rule publishes along with the message; never past what does wait.
func TestInlineRepublish(t *testing.T) {
	bridgetest.BothStores(t, func(t *testing.T, options *mqtt.Options) {
		h := mustHook(t, publishing(t, "copy", "in", "out", rules.Options{}))
		s := mqtttest.NewServerWith(t, options, h)
		l, c := listen(t, s, "out"), mqtttest.Dial(t, s, mqtttest.Connect("device"))
		c.SubscribeWith(packets.Properties{}, packets.Subscription{Filter: "out", NoLocal: true})
		synctest.Wait()
		if err := s.Publish("in", []byte("0"), false, 1); err != nil || len(l.got) != 1 {
			t.Errorf("it did not come along: %v, %v", l.got, err)
		}
		c.Message()
		c.Publish("in", "1", 0, false)
		if pk := c.Message(); string(pk.Payload) != "1" || !rules.Passed(pk.Properties.User, "copy") { // it is not the publisher's own
			t.Errorf("%+v", pk)
		}
		c.Close()
		c = mqtttest.Dial(t, s, mqtttest.Connect("other"))
		want := "out 0, out 1"
		h.Pause()
		for i := 2; i < 200; i++ {
			if i == 5 {
				if got := l.arrived(); got != "out 0, out 1" {
					t.Errorf("while it is paused: %s", got)
				}
				h.Resume()
			}
			c.Publish("in", fmt.Sprint(i), byte(i*i%7%3), false)
			want += fmt.Sprint(", out ", i)
		}
		if got, st := l.arrived(), h.Status(); got != want || st.Forwarded != 200 {
			t.Errorf("have %s, %+v", got, st)
		}
	})
}

// What a rule has published for a durable session is stored when the publisher is acknowledged.
func TestInlineRepublishIsStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, away := bridgetest.NewDisk(), mqtttest.Connect("away")
		away.CleanStart, away.Properties.SessionExpiryInterval = false, 3600
		s := mqtttest.NewServerWith(t, disk.Options(t), mustHook(t, publishing(t, "each", "in", "out", rules.Options{Split: "payload"})))
		c := mqtttest.Dial(t, s, away)
		c.Subscribe("#", 1)
		c.Close()
		synctest.Wait()
		mqtttest.Dial(t, s, mqtttest.Connect("device")).Publish("in", "[1,2]", 1, false)
		s.Close()
		c = mqtttest.Dial(t, mqtttest.NewServerWith(t, disk.Options(t)), away)
		for _, want := range []string{"in [1,2]", "out 1", "out 2"} {
			if pk := c.Message(); pk.Topic+" "+string(pk.Payload) != want {
				t.Errorf("have %s %s, want %s", pk.Topic, pk.Payload, want)
			}
		}
	})
}

// SQL bridges tell messages apart by client, topic and time. All that a rule publishes has one client.
func TestInlineRepublishesHaveDistinctTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServer(t, mustHook(t, publishing(t, "copy", "in", "out", rules.Options{})))
		came := make(chan int64, 6)
		skip := func(_ *packets.Publish, about *mqtt.Collected) bool { came <- about.At.UnixMicro(); return true }
		if _, err := s.AddCollector(mqtt.CollectorPrefix+"sql", mqtt.CollectorOptions{Filters: []string{"out"}, Skip: skip}); err != nil {
			t.Fatal(err)
		}
		times := make(map[int64]bool)
		for i := range cap(came) {
			synctest.Wait()
			mqtttest.Dial(t, s, mqtttest.Connect(fmt.Sprint("device", i))).Publish("in", "1", byte(i%3), false)
			times[<-came] = true
		}
		if len(times) != cap(came) {
			t.Errorf("%d messages have the times %v", cap(came), times)
		}
	})
}

// Whether a rule comes first and reads a message, or later and uses its sieve, it decides alike.
func TestPrefilterAgreesWithTheExpression(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conditions := []string{
			"payload.a > 1", "payload.a >= 1.5", "payload.a < -1", "payload.a == 1", "payload.a != 1", "payload.a == 'x'", "payload.a != 'x'", "payload.a <= 'x'",
			"payload.a == 9007199254740993", "payload.a > 1 || payload.b > 1", "payload.a > 1 && payload.b == 2 && topic[1] != 'b' && qos == 1",
			"payload.a > 1 && payload.b % 2 == 0 && payload.b < 0",
		}
		var hooks []any
		for i := range 2 * len(conditions) {
			hooks = append(hooks, mustHook(t, publishing(t, fmt.Sprint("r", i), "in/+", "out", rules.Options{When: conditions[i/2]})))
		}
		c := mqtttest.Dial(t, mqtttest.NewServer(t, hooks...), mqtttest.Connect("device"))
		var sent []string
		for a := range strings.FieldsSeq(`0 1 1.0 1.5 2 -2 9007199254740992 9007199254740993 "x" "y" "1" null true [1] 1e999 '`) {
			for b := range strings.FieldsSeq(`2 3 "2" null`) {
				sent = append(sent, `{"a":`+a+`,"b":`+b+"}")
				c.Publish("in/a", sent[len(sent)-1], 1, false)
			}
		}
		for i, hook := range hooks {
			alone := mustRule(t, rules.Options{When: conditions[i/2]})
			for _, payload := range sent {
				alone.Apply(message("in/a", payload))
			}
			if got, want := hook.(*rules.Hook).Stats(), alone.Stats(); got.Matched != want.Matched || got.Passed != want.Passed || got.Failed != want.Failed {
				t.Errorf("%s: have %+v, want %+v", conditions[i/2], got, want)
			}
		}
	})
}

// Rules share one reading of a message; each kind of failure keeps a message that caused it.
func TestSharedReadingAndFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		decoded := 0
		sources := &rules.Sources{Decode: func(_, _ string, b []byte) ([]byte, error) { decoded++; return b, nil }}
		var hooks []any
		var last *rules.Hook
		for i := range 5 {
			last = mustHook(t, publishing(t, fmt.Sprint("r", i), "in/+", "out", rules.Options{When: "payload.temp > 30", Sources: sources}))
			hooks = append(hooks, last)
		}
		c := mqtttest.Dial(t, mqtttest.NewServer(t, hooks...), mqtttest.Connect("device"))
		c.Publish("in/a", `{"tmp":1}`, 1, false) // an example, which each reads by itself
		decoded = 0
		if c.Publish("in/b", `{"tmp":2}`, 1, false); decoded != 1 {
			t.Errorf("it was decoded %d times", decoded)
		}
		<-time.After(time.Second)
		c.Publish("in/c", `{"tmp":3}`, 1, false)
		<-time.After(time.Second)
		c.Publish("in/d", `{"temp":7`, 1, false)
		var got []string
		for _, f := range last.Failures() {
			got = append(got, fmt.Sprint(f.Count, " ", f.Message.Topic, " ", string(f.Message.Payload)))
		}
		if fmt.Sprint(got) != `[1 in/d {"temp":7 3 in/c {"tmp":3}]` {
			t.Errorf("%s", got)
		}
	})
}
