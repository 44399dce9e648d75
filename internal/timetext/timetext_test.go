package timetext

import (
	"testing"
	"time"
)

func TestPast(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 5, 0, 0, 0, 0, time.FixedZone("CET", 3600))
	want := now.Add(-2 * time.Hour)
	for _, text := range []string{
		"2h", "2027-01-04 22:00", "2027-01-04T22:00", " 2027-01-04 22:00:00 ", "2027-01-04T21:00:00.000000Z", "2027-01-04T22:00:00+01:00", "2027-01-04T22:00:00 01:00",
		"2027-01-04T16:00:00-0500", "2027-01-04 21:00:00 UTC", "2027-01-04 at 21:00 UTC", "2027-01-04 23:00 +02",
		"2h ago", "120 min ago", "2 h 0 min ago", "0 d 2 h ago", "7200 s",
	} {
		if got, err := Past(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "5", "-1h", "yesterday", "2027-02-30 10:00", "2027-01-04 24:00", "2027-01-04 22:00 EST", "2027-01-04 22:0001", "04.01.2027", "24:00", " ago", "1 5 min", "1,5 h", "in 2 h ago", "2 months ago"} {
		if got, err := Past(text, now); err == nil {
			t.Errorf("%q is accepted as %v", text, got)
		}
	}
	if got, _ := Past("2027-01-05", now); !got.Equal(now.Add(time.Hour)) {
		t.Errorf("a date is %v, want midnight in UTC", got)
	}
	if got, _ := Future("1d", now); !got.Equal(now.AddDate(0, 0, 1)) {
		t.Errorf("a day from now is %v", got)
	}
}

func TestPrintedTimesAreAccepted(t *testing.T) {
	t.Parallel()
	at := time.Date(2027, 1, 4, 22, 0, 5, 0, time.UTC)
	if got := Portable(Format(at)); got != "2027-01-04T22:00:05Z" {
		t.Errorf("got %s", got)
	}
	if got, want := Localize(`"2027-01-04T22:00:05Z" at 2027-01-04T22:00:05Z, ok`), `"2027-01-04T22:00:05Z" at `+Format(at)+", ok"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRelativeTimes(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 5, 0, 30, 0, 0, time.FixedZone("CET", 3600)) // it is still January 4 in UTC
	for text, want := range map[string]time.Duration{
		"now": 0, "2 min ago": -2 * time.Minute, "1.5 s ago": -1500 * time.Millisecond, "1,200 d 3 h ago": -(1200*24 + 3) * time.Hour, "in 5 min": 5 * time.Minute,
		"00:10": -20 * time.Minute, "9:30:05": 9*time.Hour + 5*time.Second,
	} {
		for _, parse := range []func(string, time.Time) (time.Time, error){Past, Future} {
			if got, err := parse(text, now); err != nil || got.Sub(now) != want {
				t.Errorf("%q: got %v, %v", text, got, err)
			}
		}
	}
	for text, want := range map[string]string{"2 min ago": "2m0s", "7d": "7d", "0": "0", "25": "25", "": ""} {
		if got := Portable(text); got != want {
			t.Errorf("%q becomes %q, want %q", text, got, want)
		}
	}
	if got, err := time.Parse(time.RFC3339, Portable("12:00")); err != nil || got.Local().Hour() != 12 {
		t.Errorf("12:00 becomes %v, %v", got, err)
	}
}
