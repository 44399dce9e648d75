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
	} {
		if got, err := Past(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "5", "-1h", "yesterday", "2027-02-30 10:00", "2027-01-04 24:00", "2027-01-04 22:00 EST", "2027-01-04 22:0001", "04.01.2027"} {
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
