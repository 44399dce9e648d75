package alarms

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// An alarm begins once, however often it is found, is gone at once when all is well, and is the
// same one if it comes back within a minute.
func TestAlarmsBeginAndEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var wrong []apitypes.Alarm
		l := New(Options{Log: slog.New(slog.NewJSONHandler(&log, nil))}, func() []apitypes.Alarm { return wrong })
		began := time.Now()
		disk := apitypes.Alarm{Name: "disk", Text: "3 GB are free"}
		for i, step := range []struct {
			after        time.Duration
			wrong        []apitypes.Alarm
			active, past string
		}{
			{0, nil, "", ""},
			{time.Minute, []apitypes.Alarm{disk}, "disk 1m0s", ""},
			{time.Minute, []apitypes.Alarm{{Name: "disk", Text: "2 GB are free"}, {Name: "bridge", Subject: "a", Critical: true}}, "bridge a 2m0s, disk 1m0s", ""},
			{time.Minute, []apitypes.Alarm{disk}, "disk 1m0s", "bridge a 2m0s-3m0s"},
			{30 * time.Second, nil, "", "disk 1m0s-3m30s, bridge a 2m0s-3m0s"},
			{30 * time.Second, []apitypes.Alarm{disk}, "disk 1m0s", "bridge a 2m0s-3m0s"},
			{30 * time.Second, nil, "", "disk 1m0s-4m30s, bridge a 2m0s-3m0s"},
			{time.Minute, nil, "", "disk 1m0s-4m30s, bridge a 2m0s-3m0s"},
			{time.Minute, []apitypes.Alarm{disk}, "disk 6m30s", "disk 1m0s-4m30s, bridge a 2m0s-3m0s"},
		} {
			<-time.After(step.after)
			wrong = step.wrong
			if active := told(l.Active(), began); active != step.active {
				t.Errorf("step %d: %q last, want %q", i, active, step.active)
			}
			if past := told(l.Past(), began); past != step.past {
				t.Errorf("step %d: %q have ended, want %q", i, past, step.past)
			}
		}
		if begins, ends := strings.Count(log.String(), `"msg":"alarm"`), strings.Count(log.String(), `"msg":"alarm cleared"`); begins != 3 || ends != 2 {
			t.Errorf("the log tells of %d that began and %d that ended: %s", begins, ends, &log)
		}
	})
}

// told has the times of alarms as durations since began.
func told(list []apitypes.Alarm, began time.Time) string {
	texts := make([]string, len(list))
	for i, a := range list {
		texts[i] = strings.TrimSpace(a.Name+" "+a.Subject) + " " + a.Since.Sub(began).String()
		if !a.Ended.IsZero() {
			texts[i] += "-" + a.Ended.Sub(began).String()
		}
	}
	return strings.Join(texts, ", ")
}

// Whoever watches is told what there is at first, and then of changes alone.
func TestAlarmsAreWatched(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var wrong atomic.Pointer[[]apitypes.Alarm]
		l := New(Options{Log: slog.New(slog.DiscardHandler)}, func() []apitypes.Alarm { return *wrong.Load() })
		wrong.Store(new([]apitypes.Alarm))
		var heard []string
		stop := l.Watch(func(active []apitypes.Alarm) {
			b, err := json.Marshal(active)
			heard = append(heard, fmt.Sprint(len(active), len(b) > 0, err))
		})
		for _, now := range [][]apitypes.Alarm{nil, nil, {{Name: "disk"}}, {{Name: "disk"}}, {{Name: "disk"}, {Name: "memory"}}, {{Name: "disk", Critical: true}, {Name: "memory"}}, nil} {
			wrong.Store(&now)
			<-time.After(2 * interval)
		}
		stop()
		if got := strings.Join(heard, ", "); got != "0 true <nil>, 1 true <nil>, 2 true <nil>, 2 true <nil>, 0 true <nil>" {
			t.Error(got)
		}
	})
}

// A query during the first poll must not report that all is well.
func TestQueryWaitsForFirstPoll(t *testing.T) {
	t.Parallel()
	polling, release := make(chan struct{}, 2), make(chan struct{})
	l := New(Options{Log: slog.New(slog.DiscardHandler)}, func() []apitypes.Alarm {
		polling <- struct{}{}
		<-release
		return []apitypes.Alarm{{Name: "disk"}}
	})
	go l.Active()
	<-polling
	time.AfterFunc(50*time.Millisecond, func() { close(release) })
	if active := l.Active(); len(active) != 1 {
		t.Errorf("active alarms: %v, want one", active)
	}
}

// Memory does not grow with what has been wrong.
func TestPastAlarmsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		i := 0
		l := New(Options{Log: slog.New(slog.DiscardHandler)}, func() []apitypes.Alarm {
			i++
			return []apitypes.Alarm{{Name: "certificate"}, {Name: "client", Subject: fmt.Sprint(i)}} // the first lasts
		})
		for range 3 * maxPast {
			<-time.After(interval)
			l.Active()
		}
		if n := len(l.Past()); n < maxPast || n > int(flapPeriod/interval)+1 {
			t.Errorf("%d are kept", n)
		}
	})
}

func TestDeleteTenantMutes(t *testing.T) {
	t.Parallel()
	for alarm, remaining := range map[string]int{
		"messages_lost tenant_quota: a": 0, "messages_lost tenant_quota": 1,
		"rule_alarm r: a/t": 0, "silent_client @a/c": 0, "rule_alarm r: ab/t": 1, "silent_client @ab/c": 1, "rule_alarm a": 1, "bridge a": 1, "silent_client": 1,
	} {
		name, subject, _ := strings.Cut(alarm, " ")
		l := New(Options{Log: slog.New(slog.DiscardHandler)})
		l.Mutes = []mute{{Name: name, Subject: subject}}
		if err := l.DeleteTenantMutes(t.Context(), "a"); err != nil || len(l.Mutes) != remaining {
			t.Errorf("%s: %d mutes remain, error %v", alarm, len(l.Mutes), err)
		}
	}
}
