package alarms

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/test/need"
)

// releasedState has the format of 0.7.0: an active alarm, a past one, a mute, and a notification that the rate limit has held back.
const releasedState = `{"at":"2000-01-01T00:00:00Z","alarms":[
{"name":"disk","critical":false,"text":"full","help":"h","since":"1999-12-31T23:00:00Z"},
{"name":"rule_alarm","subject":"r: t","critical":false,"text":"hot","help":"h","since":"1999-12-31T23:10:00Z","ended":"1999-12-31T23:20:00Z","end_reason":"resolved","over":true}],
"outboxes":{"pager":{"waiting":[{"name":"disk","critical":false,"text":"full","help":"h","since":"1999-12-31T23:00:00Z"}],"sent":["1999-12-31T23:59:00Z"]}},
"mutes":[{"name":"bridge","until":"2000-02-01T00:00:00Z"}]}`

// The state of 0.7.0 is used as it is, even next to the records that a later release left before a downgrade.
func TestStateOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n, began := &night{book: mqtt.New(nil).Notebook("alarms")}, time.Now()
		stale := mqtt.Note{Key: entryKey("", 7), Value: []byte(`{"name":"stale","since":"1999-01-01T00:00:00Z"}`)}
		if err := n.book.Write(t.Context(), mqtt.Note{Key: stateKey, Value: []byte(releasedState)}, stale); err != nil {
			t.Fatal(err)
		}
		n.wrong = []apitypes.Alarm{{Name: "disk"}, {Name: "bridge"}}
		n.start()
		<-time.After(2 * time.Minute)
		n.stop()
		if have := fmt.Sprint(n.notices, told(withoutMuted(n.list.Active()), began), "; ", told(n.list.Past(), began)); !strings.HasPrefix(have, "[+disk]disk -1h0m0s") || !strings.HasSuffix(have, "; rule_alarm r: t -50m0s--40m0s") {
			t.Error(have)
		}
		var inline struct{ Alarms []apitypes.Alarm } // few alarms need no records of their own
		text, _ := n.book.Get(stateKey)
		if left, _ := n.book.Get(stale.Key); json.Unmarshal(text, &inline) != nil || len(inline.Alarms) < 3 || left != nil {
			t.Errorf("the store has %s and %s", text, left)
		}
	})
}

// Topics that never repeat, and a receiver that never works, use bounded memory.
func TestClearedAlarmsAndQueuesAreBounded(t *testing.T) {
	t.Parallel()
	need.NoRace(t)
	synctest.Test(t, func(t *testing.T) {
		const perPoll = maxEnded / 4
		next := 0
		l := New(Options{Log: slog.New(slog.DiscardHandler), Channels: []Channel{{Name: "pager"}}}, func() []apitypes.Alarm {
			all := make([]apitypes.Alarm, perPoll)
			for i := range all {
				next++
				all[i] = apitypes.Alarm{Name: "rule_alarm", Subject: fmt.Sprint(next), EndReason: "resolved", Ended: time.Now()}
			}
			return all
		})
		for range 8 {
			<-time.After(clearDelay)
			l.poll()
		}
		if all, queued := len(l.All), len(l.Outboxes["pager"].Waiting); all != maxEnded+perPoll || queued != 2*all {
			t.Errorf("%d alarms, and %d queued changes", all, queued)
		}
	})
}
