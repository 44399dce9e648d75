package rules

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// A clock that is set makes no topic silent.
func TestSilenceWhenTheClockIsSet(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, _ := New(Options{})
		s := newSilence(&HookOptions{Silence: time.Minute}, r)
		if err := s.record(&bridge.Message{Topic: "t", At: time.Now().AddDate(-1, 0, 0)}, nil); err != nil {
			t.Fatal(err)
		}
		if silent, next := s.takeSilent(); len(silent) != 0 || next != time.Minute {
			t.Errorf("%d topics are silent, the next after %s", len(silent), next)
		}
		<-time.After(time.Minute)
		if silent, _ := s.takeSilent(); len(silent) != 1 {
			t.Errorf("%d topics are silent after a minute", len(silent))
		}
	})
}
