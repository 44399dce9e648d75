package retry

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var steps []any
		r := Recovery{Report: func(err error) { steps = append(steps, err) }, Discard: func() { steps = append(steps, "discard") }}
		expect := func(delay time.Duration, pause string) {
			t.Helper()
			began := time.Now()
			steps = nil
			due := r.FailedFor(nil, errors.New("down"), delay)
			if got := fmt.Sprint(steps, due, time.Since(began)); got != "[down discard] true "+pause {
				t.Errorf("got %s, want a pause of %s", got, pause)
			}
		}
		for _, pause := range []string{"100ms", "200ms", "400ms", "800ms", "1.6s", "3.2s", "5s", "5s"} {
			expect(0, pause)
		}
		r.Succeeded()
		expect(0, "100ms")
		expect(time.Minute, "1m0s")
	})
}
