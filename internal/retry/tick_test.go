package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTickEndsOnAWholeSecond(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, tt := range []struct{ start, period, want time.Duration }{
		{0, time.Second, time.Second},
		{3 * ms, time.Second, time.Second},
		{700 * ms, time.Second, 2 * time.Second},
		{300 * ms, 5 * time.Second, 5 * time.Second},
		{300 * ms, 100 * ms, 400 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			if !Wait(nil, tt.start) || !Tick(nil, tt.period) || time.Since(began) != tt.want {
				t.Errorf("%+v: it ended at %v", tt, time.Since(began))
			}
		})
	}
}
