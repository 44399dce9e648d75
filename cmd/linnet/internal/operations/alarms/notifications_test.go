package alarms

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// night is a broker that has trouble, and somebody who is asleep.
type night struct {
	book *mqtt.Notebook
	list *List
	stop func()

	mu      sync.Mutex
	wrong   []apitypes.Alarm
	away    bool // the server of the channel
	notices []string
}

// start begins a list that knows only the notebook. Its first channel never answers.
func (n *night) start() {
	if n.stop != nil {
		n.stop()
	}
	hangs := func(ctx context.Context, _ []apitypes.Alarm) error { <-ctx.Done(); return ctx.Err() }
	n.list = New(Options{Log: slog.New(slog.DiscardHandler), Notebook: n.book, Channels: []Channel{{Name: "hangs", Send: hangs}, {Name: "pager", Send: n.send}}}, func() []apitypes.Alarm {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.wrong
	})
	n.stop = n.list.Watch(func([]apitypes.Alarm) {})
}

func (n *night) send(_ context.Context, changes []apitypes.Alarm) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.away {
		return errors.New("away")
	}
	var words []string
	for _, a := range withoutChannelAlarms(changes) {
		word := "+" + a.Name
		if !a.Ended.IsZero() {
			word = "-" + a.Name
		}
		if a.Critical {
			word += "!"
		}
		words = append(words, word)
	}
	if words != nil {
		n.notices = append(n.notices, strings.Join(words, " "))
	}
	return nil
}

// withoutChannelAlarms omits the alarms about failing channels, which have their own test.
func withoutChannelAlarms(all []apitypes.Alarm) []apitypes.Alarm {
	return slices.DeleteFunc(slices.Clone(all), func(a apitypes.Alarm) bool { return a.Subject == channelKey(a.Name) })
}

// pass lets a time pass in which something is wrong, and returns the notices of that time.
func (n *night) pass(d time.Duration, away bool, wrong ...apitypes.Alarm) string {
	synctest.Wait()
	n.mu.Lock()
	n.wrong, n.away, n.notices = wrong, away, nil
	n.mu.Unlock()
	<-time.After(d)
	synctest.Wait()
	return strings.Join(n.notices, ", ")
}

// There is one notice when an alarm begins, gets critical and ends, whatever restarts and servers
// that are away come between.
func TestNotificationsOverRestarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &night{book: mqtt.New(nil).Notebook("alarms")}
		began := time.Now()
		disk, worse, bridge := apitypes.Alarm{Name: "disk"}, apitypes.Alarm{Name: "disk", Critical: true}, apitypes.Alarm{Name: "bridge"}
		n.start()
		for i, step := range []struct {
			restart, away bool
			lasts         time.Duration
			wrong         []apitypes.Alarm
			want          string
		}{
			{false, false, interval, []apitypes.Alarm{disk}, "+disk"},
			{true, false, time.Minute, []apitypes.Alarm{disk}, ""},
			{false, false, 2 * interval, nil, ""},
			{false, false, interval, []apitypes.Alarm{worse}, "+disk!"},
			{false, true, 2 * time.Minute, []apitypes.Alarm{bridge}, ""},
			{true, false, time.Minute, []apitypes.Alarm{bridge}, "+bridge -disk!"},
			{true, false, 2 * time.Minute, nil, "-bridge"},
			{true, false, 2 * time.Minute, nil, ""},
		} {
			if step.restart {
				n.start()
			}
			if got := n.pass(step.lasts, step.away, step.wrong...); got != step.want {
				t.Errorf("step %d: %q, want %q", i, got, step.want)
			}
		}
		n.stop()
		if got := told(withoutChannelAlarms(n.list.Past()), began); got != "bridge 2m15s-5m15s, disk 15s-2m15s" {
			t.Error(got)
		}
	})
}

// After a burst, a channel sends once a minute, even if the broker keeps restarting. Nothing waits longer.
func TestNotificationRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &night{book: mqtt.New(nil).Notebook("alarms")}
		var wrong []apitypes.Alarm
		var sent []string
		for i := range 20 {
			n.start()
			wrong = append(wrong, apitypes.Alarm{Name: fmt.Sprint(i)})
			sent = append(sent, n.pass(interval, false, wrong...))
		}
		n.stop()
		if got := strings.Join(sent, ","); got != "+0,+1,+2,+3,+4,+5,+6,+7,+8,+9,+10,+11,+12,,,,+13 +14 +15 +16,,," {
			t.Error(got)
		}
	})
}

// Whatever its period, an alarm that flaps all day uses little more than half of the smallest daily quota in the guide.
func TestFlappingAlarmDoesNotFlood(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	const most = 144
	for name, pauses := range map[string][]time.Duration{
		"fast":  {interval},
		"slow":  {2 * time.Minute},
		"rare":  {flapPeriod + interval},
		"worst": {clearDelay + interval, clearDelay + interval, flapPeriod + interval},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &night{book: mqtt.New(nil).Notebook("alarms")}
			n.start()
			var sent string
			for i, began := 0, time.Now(); time.Since(began) < 24*time.Hour; i++ {
				if sent += n.pass(interval, false, apitypes.Alarm{Name: "a"}); !strings.HasSuffix(sent, "+a") {
					t.Fatalf("%s: the alarm is active, but the notifications are %s", name, sent)
				}
				if sent += n.pass(pauses[i%len(pauses)], false); i%50 == 0 {
					n.start()
				}
			}
			sent += n.pass(flapPeriod+interval, false)
			n.stop()
			if count := strings.Count(sent, "a"); count > most || strings.Repeat("+a-a", count/2) != strings.ReplaceAll(sent, ", ", "") {
				t.Errorf("%s: %d notifications: %s", name, count, sent)
			}
		})
	}
}

// A flapping alarm is announced to a new channel, and when it becomes critical.
func TestFlappingAlarmHasNews(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, a := new(night), apitypes.Alarm{Name: "a"}
		n.start()
		defer n.stop()
		flap := func(a apitypes.Alarm) string { return n.pass(interval, false, a) + n.pass(2*time.Minute, false) }
		got := []string{flap(a), flap(a), flap(a), flap(a), flap(apitypes.Alarm{Name: "a", Critical: true})}
		n.list.SetChannels([]Channel{{Name: "other", Send: n.send}})
		n.pass(interval, false)
		if have := strings.Join(append(got, flap(a)), ","); have != "+a-a,+a-a,+a,,-a +a!,+a-a" {
			t.Error(have)
		}
	})
}

// Minor alarms push a critical one neither out of a full queue, nor out of the headline.
func TestCriticalAmongMinor(t *testing.T) {
	t.Parallel()
	o := outbox{Waiting: []entry{{Text: "full", Critical: true}}}
	for i := range 400 {
		o.Waiting = append(o.Waiting, entry{Subject: fmt.Sprint(i), Text: "silent"})
	}
	if n := o.compact(200); n != 201 {
		t.Errorf("%d changes were discarded", n)
	}
	queued := o.due(time.Now())
	for _, changes := range [][]apitypes.Alarm{queued, append(queued[1:], queued[0])} {
		if got := headline("box", changes); got != "Linnet box: full (and 199 more)" {
			t.Error(got)
		}
	}
}

// A machine that comes to lead tells of the end of what it saw before.
func TestAdopt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &night{}
		n.start()
		n.pass(interval, true, apitypes.Alarm{Name: "no_leader"})
		following := n.list
		n.pass(0, true)
		n.start()
		n.list.Adopt(following)
		if got := n.pass(3*time.Minute, false); got != "+no_leader, -no_leader" {
			t.Error(got)
		}
		n.stop()
	})
}

// The text of a webhook has no markup that a client or a target chose.
func TestWebhook(t *testing.T) {
	t.Parallel()
	bodies := make(chan []byte, 2)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/right" {
			w.WriteHeader(http.StatusNotFound)
		}
		body, _ := io.ReadAll(r.Body)
		bodies <- body
	}))
	defer s.Close()
	changes := []apitypes.Alarm{{Name: "silent_client", Subject: "@channel", Text: "@all, it says <!here>", Help: "look"}}
	send := func(path string) error {
		channels, err := Channels(&config.Config{AlarmWebhook: config.AlarmWebhook{URL: s.URL + path}}, "box")
		if err != nil {
			t.Fatal(err)
		}
		return channels[0].Send(t.Context(), changes)
	}
	var got notification
	if err := errors.Join(send("/right"), json.Unmarshal(<-bodies, &got)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(got.Text, "@\u200ball, it says &lt;!here&gt; (\"@\u200bchannel\")\nSuggested action: look") || got.Broker != "box" || got.Alarms[0].Subject != "@channel" {
		t.Errorf("%+v", got)
	}
	if err := send("/hush"); err == nil || !strings.Contains(err.Error(), "404") || strings.Contains(err.Error(), "hush") {
		t.Errorf("at a wrong address: %v", err)
	}
}

func TestNotificationsSayHowAnAlarmEnded(t *testing.T) {
	t.Parallel()
	for reason, word := range map[string]string{"": "Resolved", "resolved": "Resolved", "expired": "Expired", "withdrawn": "Withdrawn"} {
		ended := []apitypes.Alarm{{Text: "hot", Ended: time.Now(), EndReason: reason}}
		if have := headline("b", ended); have != "Linnet b: "+strings.ToLower(word)+": hot" {
			t.Errorf("%q has the headline %q", reason, have)
		}
		if have := report(ended); !strings.HasPrefix(have, word+" at ") || strings.Contains(have, "may still exist") == (word == "Resolved") {
			t.Errorf("%q has the text %q", reason, have)
		}
	}
}
