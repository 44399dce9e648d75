package bridges

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// alarmSite is a broker with the rule r, a list of alarms and a notification channel. A restart passes on only the
// store, as a failover does.
type alarmSite struct {
	t     *testing.T
	disk  bridgetest.Disk
	text  string // of the configuration
	rules *Rules
	list  *alarms.List
	stop  func()

	publish func(topic, payload string)

	mu       sync.Mutex
	notified map[string][]string // by topic: "" for a start, or the reason for an end
}

func alarmRule(settings, duration string) string {
	return fmt.Sprintf("rules: [{name: r, filters: [+], %s, to: [{alarm: '${payload}', alarm_duration: %s}]}]", settings, duration)
}

func newAlarmSite(t *testing.T, text string) *alarmSite {
	t.Helper()
	s := &alarmSite{t: t, disk: bridgetest.NewDisk(), text: text, notified: map[string][]string{}, stop: func() {}}
	s.restart()
	return s
}

func (s *alarmSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *alarmSite) restart() {
	s.stop()
	srv, log := mqtttest.NewServerWith(s.t, s.disk.Options(s.t)), slog.New(slog.DiscardHandler)
	rules, err := AddRules(srv.Server, configOf(s.t, s.text), nil, log)
	s.must(err)
	s.rules = rules
	s.list = alarms.New(alarms.Options{Log: log, Notebook: srv.Notebook("alarms"), Channels: []alarms.Channel{{Name: "test", Send: s.notify}}}, rules.Alarms)
	stopList := s.list.Watch(func([]apitypes.Alarm) {})
	s.stop = sync.OnceFunc(func() { stopList(); s.must(srv.Close()) })
	s.t.Cleanup(s.stop)
	s.publish = func(topic, payload string) { s.must(srv.Publish(topic, []byte(payload), false, 1)) }
	synctest.Wait()
}

func (s *alarmSite) edit(text string) {
	s.text = text
	s.must(applied(s.rules.Prepare(configOf(s.t, text))))
}

func (s *alarmSite) notify(_ context.Context, changes []apitypes.Alarm) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range changes {
		topic := strings.TrimPrefix(a.Subject, "r: ")
		s.notified[topic] = append(s.notified[topic], a.EndReason)
	}
	return nil
}

func (s *alarmSite) notifications(topic string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.notified[topic])
}

// active returns the text of each topic's alarm.
func (s *alarmSite) active() map[string]string {
	<-time.After(time.Second) // the list caches its result that long
	synctest.Wait()
	all := map[string]string{}
	for _, a := range s.list.Active() {
		all[strings.TrimPrefix(a.Subject, "r: ")] = a.Text
	}
	return all
}

// The promise: a topic has an alarm, with its latest value, exactly if its last valid reading met the condition and the
// owner has not dismissed it since. Time, restarts, edits and a backlog in the rule's queue change nothing. Even a
// brief alarm is notified, starts and ends alternate, and the last notification is true.
func TestAlarmFollowsItsConditionInRandomHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 2, 8, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { searchAlarmHistory(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func searchAlarmHistory(t *testing.T, r *rand.Rand) {
	s, limit := newAlarmSite(t, alarmRule("when: payload > 30", "auto")), 30
	want, starts, last := map[string]string{}, map[string]int{}, map[string]string{}
	for step := range 60 {
		topic := fmt.Sprint("t", r.IntN(3))
		switch r.IntN(12) {
		case 0:
			s.restart()
		case 1:
			<-time.After(time.Duration(r.IntN(25)) * time.Minute)
		case 2:
			s.publish(topic, "unavailable")
		case 3:
			limit = 20 + r.IntN(20)
			s.edit(alarmRule(fmt.Sprint("when: payload > ", limit), "condition"))
		case 4:
			s.must(s.rules.named("r").hook.SetPaused(t.Context(), r.IntN(2) == 0))
		case 5:
			found := s.rules.findings.dismiss("r", topic)
			if found != (want[topic] != "") {
				t.Fatalf("step %d: dismissing %s: found %t, with the alarms %v", step, topic, found, want)
			}
			if found {
				delete(want, topic)
				last[topic] = "dismissed"
			}
		default:
			value := r.IntN(60)
			s.publish(topic, fmt.Sprint(value))
			if value > limit {
				if want[topic] == "" {
					starts[topic]++
				}
				want[topic], last[topic] = fmt.Sprint(value), ""
			} else if want[topic] != "" {
				delete(want, topic)
				last[topic] = "resolved"
			}
		}
		if r.IntN(3) == 0 {
			if have := s.active(); !maps.Equal(have, want) {
				t.Fatalf("step %d: have the alarms %v, want %v", step, have, want)
			}
		}
	}
	<-time.After(62 * time.Minute) // the end of a flapping alarm is notified after an hour
	for topic, n := range starts {
		sent := s.notifications(topic)
		if len(sent) == 0 || len(sent) > 2*n || sent[len(sent)-1] != last[topic] {
			t.Errorf("%s started %d times, and is now %q, but was notified as %q", topic, n, last[topic], sent)
		}
		for i, reason := range sent {
			if (reason == "") != (i%2 == 0) {
				t.Errorf("%s: starts and ends do not alternate: %q", topic, sent)
			}
		}
	}
}

func TestHowRuleAlarmsEnd(t *testing.T) {
	t.Parallel()
	const hot = "when: payload > 30"
	reading := func(payload string) func(*alarmSite) { return func(s *alarmSite) { s.publish("t", payload) } }
	edit := func(text string) func(*alarmSite) {
		return func(s *alarmSite) { s.edit(text); s.publish("t", "28") }
	}
	for _, tt := range []struct {
		name, settings, duration string
		then                     func(*alarmSite)
		want                     string // the reason, or "" if the alarm stays
	}{
		{"timer", hot, "4m", reading("20"), "expired"},
		{"condition", hot, "condition", reading("20"), "resolved"},
		{"empty list", "split: 'filter([payload], # > 30)'", "condition", reading("20"), "resolved"},
		{"timer of silence", "silence: 150s", "2m", func(*alarmSite) {}, "expired"},
		{"end of silence", "silence: 170s", "condition", reading("20"), "resolved"},
		{"months of silence", "silence: 150s", "condition", func(s *alarmSite) { s.stop(); <-time.After(1000 * time.Hour); s.restart() }, ""},
		{"deleted rule", hot, "condition", edit("rules: []"), "withdrawn"},
		{"other filter", hot, "condition", edit(strings.Replace(alarmRule(hot, "condition"), "+", "x", 1)), "withdrawn"},
		{"back to a timer", hot, "condition", edit(alarmRule(hot, "15m")), "withdrawn"},
		{"from a timer", hot, "15m", edit(alarmRule(hot, "condition")), "resolved"},
		{"held has fired", `when: 'held(payload > 30, "1m")'`, "condition", reading("41"), ""},
		{"lasts has no state", hot, "condition", edit(alarmRule(`when: 'lasts(payload > 20, "1h")'`, "condition")), ""},
		{"hysteresis has no state", hot, "condition", edit(alarmRule("when: 'hysteresis(payload, 25, 30)'", "condition")), ""},
		{"deleted retained message", "when: payload == 40", "condition", func(s *alarmSite) { s.must(s.rules.server.Publish("t", nil, true, 1)) }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newAlarmSite(t, alarmRule(tt.settings, tt.duration))
				s.publish("t", "40")
				<-time.After(200 * time.Second)
				tt.then(s)
				<-time.After(155 * time.Second)
				if have, want := s.notifications("t"), slices.Compact([]string{"", tt.want}); !slices.Equal(have, want) {
					t.Errorf("have the notifications %q, want %q", have, want)
				}
			})
		})
	}
}

func TestAlarmIsRecoveredFromTheQueueAfterACrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, alarmRule("when: payload > 30", "condition"))
		s.rules.named("r").hook.Pause()
		s.publish("t", "40")
		synctest.Wait()
		s.must(s.rules.findings.book.DeleteRange(t.Context(), findingPrefix, findingEnd)) // as if it had not been written yet
		s.restart()
		if have := s.active(); have["t"] != "40" {
			t.Errorf("have %v", have)
		}
	})
}

func TestSilenceOfAFleetIsNotified(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, alarmRule("silence: 1m", "condition"))
		for i := range 3 * maxUnstored {
			s.publish(fmt.Sprint(i), "40")
		}
		<-time.After(time.Minute + notificationDeadline)
		s.restart()
		active := s.active()
		for i := range 3 * maxUnstored {
			if sent := s.notifications(fmt.Sprint(i)); len(sent) != 1 || active[fmt.Sprint(i)] != "40" {
				t.Fatalf("device %d has the alarm %q, and the notifications %q", i, active[fmt.Sprint(i)], sent)
			}
		}
	})
}

func TestMessageWithoutTheFieldDecidesNothing(t *testing.T) {
	t.Parallel()
	const battery, failing, healthy = `{"battery": 3}`, `{"s": "error", "code": 500}`, `{"s": "ok"}`
	for _, tt := range []struct {
		settings, raises, neutral, resolves string
	}{
		{"when: payload.bar > 8", `{"bar": 9}`, battery, `{"bar": 2}`},
		{`when: payload.fault == "leak"`, `{"fault": "leak"}`, battery, `{"fault": null }`},
		{"when: payload.fault.code == 3", `{"fault": {"code": 3}}`, `{"fault": {}}`, `{"fault": null}`},
		{"when: payload.fault.code == 3", `{"fault": {"code": 3}}`, battery, `{"fault": {"code": null }}`},
		{"when: payload.leak", `{"leak": true}`, battery, `{"leak": false}`},
		{"when: payload.leak == true", `{"leak": true}`, battery, `{"leak": false}`},
		{`when: payload.state != "ok"`, `{"state": "bad"}`, battery, `{"state": "ok"}`},
		{"when: float(payload.a.b) > 8", `{"a": {"b": "9"}}`, `{"a": {}}`, `{"a": {"b": "2"}}`},
		{`when: 'payload.s == "error" && payload.code > 100'`, failing, `{"s": "error"}`, healthy},
		{`when: 'payload.code > 100 && payload.s == "error"'`, failing, `{"s": "error"}`, healthy},
		{`when: '!(payload.code <= 100 || payload.s == "ok")'`, failing, `{"s": "error"}`, healthy},
		{`when: 'payload.s == "error" ? payload.code > 100 : false'`, failing, `{"s": "error"}`, healthy},
		{`when: 'let c = payload.code; c == 500 && payload.s == "error"'`, failing, battery, healthy},
		{`when: 'held(payload.code > 100 && payload.s == "error", "1s")'`, failing, battery, healthy},
		{`when: 'held(payload.s == "error", "1s") && payload.code == 500'`, failing, battery, healthy},
		{"when: payload.t > 30 && payload.muted != true", `{"t": 35}`, battery, `{"t": 20}`},
		{"when: payload.a > 8 || payload.b > 8", `{"b": 9}`, `{"a": 2}`, `{"a": 2, "b": 2}`},
		{`when: payload.t > -10 || payload.door == "open"`, `{"door": "open"}`, `{"t": -18}`, `{"door": "closed"}`},
		{`when: payload.leak == true || payload.door == "open"`, `{"leak": true}`, `{"door": "closed"}`, `{"leak": false}`},
		// Healthy messages omit one of the fields.
		{`when: payload.t > 30 || payload.s == "error"`, `{"t": 20, "s": "error"}`, battery, `{"t": 20}`},
		{`when: payload.s == "error" || payload.t > 30`, `{"t": 35}`, battery, `{"t": 20}`},
		{`when: payload.t > 30 && payload.s == "error"`, `{"t": 35, "s": "error"}`, battery, `{"t": 35}`},
		{`when: 'held(payload.t > 30 || payload.s == "error", "1s")'`, `{"t": 35}`, battery, `{"t": 20}`},
		{"when: payload.a > 8 || payload.error != nil", `{"error": "x"}`, battery, `{"a": 2}`},
		{"when: 'payload.a > (payload.limit ?? 8)'", `{"a": 9}`, `{"limit": 20}`, `{"a": 2}`},
		{"when: 'hysteresis(payload.bar, 5, 8)'", `{"bar": 9}`, battery, `{"bar": 2}`},
		{`when: 'held(payload.door == "open", "1s")'`, `{"door": "open"}`, battery, `{"door": "closed"}`},
		{"split: 'filter(payload.bars, # > 8)'", `{"bars": [9]}`, battery, `{"bars": [2]}`},
		// These conditions handle the missing field.
		{`when: '(payload.error ?? nil) == "overheat"'`, `{"error": "overheat"}`, "", `{"t": 20}`},
		{"when: payload.error != nil", `{"error": "x"}`, "", battery},
		{"when: '(payload?.bar ?? 0) > 8'", `{"bar": 9}`, "", battery},
		{"when: 'payload.a != nil && payload.a.b > 8'", `{"a": {"b": 9}}`, "", battery},
		{`when: '"bar" in payload && payload.bar > 8'`, `{"bar": 9}`, "", battery},
	} {
		t.Run(tt.settings, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newAlarmSite(t, alarmRule(tt.settings, "auto"))
				s.edit(alarmRule(tt.settings, "condition"))
				for i, payload := range []string{tt.neutral, tt.raises, tt.neutral, tt.resolves, tt.neutral} {
					if payload == "" {
						continue
					}
					s.publish("t", payload)
					<-time.After(2 * time.Second)
					if _, have := s.active()["t"]; have != (i == 1 || i == 2) {
						t.Errorf("after message %d, %s, the alarm is active: %t", i, payload, have)
					}
				}
				r := s.rules.named("r")
				if stats := r.hook.Stats(); stats.Failed > 0 {
					t.Errorf("the rule has failed: %v", stats.Failure.Err)
				}
			})
		})
	}
}

// The advice is true: a running rule resolves its alarm for the message that the advice shows.
func TestAdviceShowsAMessageThatResolvesTheAlarm(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ when, raises, shown string }{
		{`payload.type == "p" && payload.bar > 8`, `{"type": "p", "bar": 9}`, `{"type":""}`},
		{`topic == "t" && payload.a.on && payload.v[1] > 8`, `{"a": {"on": true}, "v": [0, 9]}`, `{"a":{"on":false}}`},
		{`held(payload.t > 30 || payload.s == "error", "1s")`, `{"t": 35}`, `{"t":0}`},
		{"(payload.bar ?? 0) > 8", `{"bar": 9}`, "{}"},
		{"payload.error != nil", `{"error": 1}`, "{}"},
		{`get(payload, "leak") == true`, `{"leak": true}`, "{}"},
		{`"error" in keys(payload)`, `{"error": 1}`, "{}"},
		{"let p = payload; p.leak == true", `{"leak": true}`, "{}"},
		{"payload.bar > 8", `{"bar": 9}`, ""},
		{`topic == "t" && payload.e == "x"`, `{"e": "x"}`, ""},
		{`"leak" in payload.flags`, `{"flags": ["leak"]}`, ""},
		{"payload.t == nil", `{"t": null}`, ""},
		{"payload.a > payload.b", `{"a": 2, "b": 1}`, ""},
		{"hysteresis(payload.t ?? nil, 5, 8)", `{"t": 9}`, ""},
		{"payload > 8", "9", ""},
		{"payload == true", "true", ""},
	} {
		t.Run(tt.when, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newAlarmSite(t, alarmRule("when: '"+tt.when+"'", "condition"))
				advice, _ := AlarmAdvice(&configOf(t, s.text).Rules[0])
				if tt.shown == "" && advice != "" || tt.shown != "" && !strings.Contains(advice, "such as "+tt.shown+",") {
					t.Errorf("the advice is %q", advice)
				}
				s.publish("t", tt.raises)
				<-time.After(2 * time.Second)
				if len(s.active()) != 1 {
					t.Fatal("no alarm was raised")
				}
				if tt.shown != "" {
					if s.publish("t", tt.shown); len(s.active()) != 0 {
						t.Errorf("%s has not resolved the alarm", tt.shown)
					}
				}
			})
		})
	}
}

func TestSelectingTheReadingsKeepsHeartbeatsFromAnAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, `rules:
- {name: select, filters: [in/+], when: 'payload.type == "p"', value: payload.bar > 8, to: [{publish: high}]}
- {name: r, filters: [high], when: payload == true, to: [{alarm: x, alarm_duration: condition}]}`)
		for i, payload := range []string{`{"type": "p", "bar": 9}`, `{"type": "hb"}`, "{}", `{"type": "p", "bar": 1}`} {
			if s.publish("in/t", payload); (len(s.active()) == 1) != (i < 3) {
				t.Errorf("after %s, the alarms are %v", payload, s.active())
			}
		}
	})
}

func TestFailuresOfAnAlarmCondition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, alarmRule("when: payload?.bar > 8", "condition"))
		s.publish("t", "alive")
		s.publish("t", `{"bar": null}`)
		synctest.Wait()
		if stats := s.rules.named("r").hook.Stats(); stats.Failed != 1 || !strings.Contains(stats.Failure.Err.Error(), "is null: send a value or omit the field") {
			t.Errorf("%d messages have failed: %+v", stats.Failed, stats.Failure)
		}
	})
}
