package bridges

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// The promise: whichever fields the messages have, the alarm is active exactly if the last value of some field is too high.
func TestAlarmFollowsEachAlternativeInRandomHistories(t *testing.T) {
	t.Parallel()
	const tooHigh = "payload.a > 8 || payload.b > 8 or payload.c > 8"
	conditions := []string{tooHigh, `topic != "test" && (` + tooHigh + ")"}
	for _, seed := range need.Seeds(t, 6, 12, 1000) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, s := rand.New(rand.NewPCG(seed, 1)), newAlarmSite(t, alarmRule("when: "+conditions[seed%2], "auto"))
				last, sent := make([]int, 1+seed%3), []string{} // some devices lack fields altogether
				for range 50 {
					var fields []string
					for i := range last {
						if r.IntN(2) == 0 {
							last[i] = r.IntN(13)
							fields = append(fields, fmt.Sprintf(`"%c": %d`, 'a'+i, last[i]))
						}
					}
					sent = append(sent, "{"+strings.Join(fields, ", ")+"}")
					if s.publish("t", sent[len(sent)-1]); r.IntN(10) == 0 {
						s.restart()
					}
					if isActive := len(s.active()) > 0; isActive != (slices.Max(last) > 8) {
						t.Fatalf("active: %t, after %v", isActive, sent)
					}
				}
			})
		})
	}
}

func TestHeldAlarmEndsWithItsAlternative(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, alarmRule(`when: 'held(payload.a > 8 || payload.b > 8, "1m")'`, "auto"))
		for i, step := range []struct {
			payloads string
			isActive bool
		}{{`{"a":9} {"a":1}`, false}, {`{"a":9} {"b":1}`, true}, {`{"b":2}`, true}, {`{"a":1}`, false}} {
			for payload := range strings.FieldsSeq(step.payloads) {
				s.publish("t", payload)
			}
			<-time.After(2 * time.Minute)
			if s.restart(); (len(s.active()) > 0) != step.isActive {
				t.Errorf("after step %d: %v", i, s.active())
			}
		}
	})
}

func TestOmittedFieldResolvesAlarmOnceTheFieldsHaveArrivedTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, alarmRule(`when: payload.t > 80 || payload.error == "overheat"`, "auto"))
		for i, payload := range []string{`{"t": 90}`, `{"t": 90, "error": "overheat"}`, `{"t": 90}`, `{"t": 20}`} {
			if s.publish("t", payload); (len(s.active()) > 0) != (i < 3) {
				t.Errorf("after %s: %v", payload, s.active())
			}
		}
	})
}

func TestEditedThresholdDoesNotResolveAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newAlarmSite(t, alarmRule("when: payload.a > 8 || payload.b > 8", "auto"))
		s.publish("t", `{"a": 12}`)
		s.edit(alarmRule("when: payload.b > 9 || payload.a >= 10 || payload.c > 1", "auto"))
		for i, payload := range []string{`{"b": 1}`, `{"a": 9}`} {
			if s.publish("t", payload); (len(s.active()) > 0) != (i == 0) {
				t.Errorf("after %s: %v", payload, s.active())
			}
		}
	})
}
