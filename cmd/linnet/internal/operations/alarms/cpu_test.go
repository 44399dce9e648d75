package alarms

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestCPUShortage(t *testing.T) {
	var c CPU
	for _, step := range []struct {
		name    string
		delay   time.Duration
		samples int
		want    int
	}{
		{"a suspended process", time.Hour, 1, 0},
		{"a busy host", 10 * time.Millisecond, 100, 0},
		{"a tight limit", 80 * time.Millisecond, 16, 1},
		{"its end", 0, 17, 0},
	} {
		for range step.samples {
			c.record(step.delay)
		}
		if got := c.Alarms(); len(got) != step.want {
			t.Errorf("%s: %v", step.name, got)
		}
	}
}

func TestLongPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c CPU
		c.record(29 * time.Second)
		expect(t, c.PauseAlarms, 0, "")
		c.record(130 * time.Second)
		c.record(0)
		if got := c.PauseAlarms(); len(got) != 1 || !strings.Contains(got[0].Text, "2m10s until 2000-01-01 00:00:00 UTC") {
			t.Errorf("alarms: %+v", got)
		}
		expect(t, c.PauseAlarms, 4*time.Minute, "host_paused")
		expect(t, c.PauseAlarms, time.Minute, "")
	})
}

// A CPU limit can delay every timer except those on the shared tick.
func TestCPUShortageBesideTheTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c CPU
		for range 200 {
			<-time.After(c.nextPause())
			if time.Now().Nanosecond() == 0 {
				c.record(0)
			} else {
				c.record(2 * lateTimer)
			}
		}
		if got := c.Alarms(); len(got) != 1 {
			t.Errorf("the alarms are %v", got)
		}
	})
}
