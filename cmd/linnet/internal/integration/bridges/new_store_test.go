package bridges

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLossOnANewStoreRaisesAnAlarm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		set := New(nil, nil, slog.New(slog.DiscardHandler))
		link := &watchedLink{target: &watchedTarget{newStore: &set.newStore}}
		for _, want := range []string{"(1 so far)", "(2 so far)"} {
			if all := set.Alarms(); len(all) > 0 {
				t.Errorf("without a recent loss: %+v", all)
			}
			link.ReportNoSubscriber()
			if all := set.Alarms(); len(all) != 1 || !strings.Contains(all[0].Text, want) {
				t.Errorf("got %+v, want %s", all, want)
			}
			<-time.After(lossAlarmTime)
		}
	})
}
