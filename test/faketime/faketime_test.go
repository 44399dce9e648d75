package faketime

import (
	"testing"
	"time"
)

func TestGoroutinesMayBeAbandoned(t *testing.T) {
	Test(t, func(t *testing.T) {
		go func() { select {} }()
		before := BootTime()
		Wait(time.Hour)
		if passed := BootTime() - before; passed != time.Hour {
			t.Errorf("%v have passed, want an hour", passed)
		}
	})
}
