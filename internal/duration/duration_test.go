package duration

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "+1h": time.Hour, "7d": 7 * Day, "1d12h": 36 * time.Hour, "106751d": 106751 * Day,
	} {
		if got, ok := Parse(text); got != want || !ok {
			t.Errorf("%q: %v, %t; want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "5", "d", "-1s", "-1d", "1d-1h", "1.5d", "1h1d", "1d1d", "106752d", "106751d24h"} {
		if got, ok := Parse(text); ok {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
}
