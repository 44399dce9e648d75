// Package timetext reads and prints the times that people type and see, in the commands and the management API.
// Everything that it prints can be read again.
package timetext

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/duration"
)

// Forms describes what Past and Future accept.
const Forms = `a duration such as 1h or 7d, or a time such as "2027-01-04 22:00" or 2027-01-04T22:00:00Z`

// parts splits a time into the date, the time of day and the zone.
var parts = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)(?:[Tt ]| at )(\d\d?:\d\d(?::\d\d(?:\.\d+)?)?) ?(.*)$`)

// Parse reads a date with a time of day, and optionally seconds and a zone. Without a zone, it is in loc. A date alone is
// midnight in UTC, as in a request for history over MQTT.
func Parse(text string, loc *time.Location) (t time.Time, ok bool) {
	text = strings.TrimSpace(text)
	found := parts.FindStringSubmatch(text)
	if found == nil {
		t, err := time.Parse(time.DateOnly, text)
		return t, err == nil
	}
	clock, zone := found[1]+" "+found[2], strings.ToUpper(found[3])
	if strings.Count(clock, ":") == 1 {
		clock += ":00"
	}
	switch {
	case zone == "":
	case zone == "UTC":
		loc, zone = time.UTC, ""
	case zone[0] >= '0' && zone[0] <= '9' && strings.HasSuffix(text, " "+zone): // a URL has turned the + into a space
		zone = "+" + zone
	}
	for _, layout := range []string{"", "Z07:00", "Z0700", "Z07"} {
		if t, err := time.ParseInLocation(time.DateTime+layout, clock+zone, loc); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// Past reads a time in the zone of now, or a duration before now.
func Past(text string, now time.Time) (time.Time, error) { return relative(text, now, -1) }

// Future reads a time in the zone of now, or a duration after now.
func Future(text string, now time.Time) (time.Time, error) { return relative(text, now, 1) }

func relative(text string, now time.Time, sign time.Duration) (time.Time, error) {
	if d, ok := duration.Parse(text); ok {
		return now.Add(sign * d), nil
	}
	if t, ok := Parse(text, now.Location()); ok {
		return t, nil
	}
	return time.Time{}, fmt.Errorf("%.60q is not a valid time; use %s", text, Forms)
}

// Portable converts a local time to RFC 3339 in UTC, for a host in another zone. It returns any other text unchanged.
func Portable(text string) string {
	if t, ok := Parse(text, time.Local); ok {
		return t.UTC().Format(time.RFC3339Nano)
	}
	return text
}

// Format prints a time in the local zone.
func Format(t time.Time) string { return t.Local().Format(time.DateTime) }

// stamp matches a word in the format of RFC 3339.
var stamp = regexp.MustCompile(`(^| )\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)`)

// Localize applies Format to the RFC 3339 times in a sentence.
func Localize(text string) string {
	return stamp.ReplaceAllStringFunc(text, func(word string) string {
		t, ok := Parse(word, time.UTC)
		if !ok {
			return word
		}
		return strings.TrimSuffix(word, strings.TrimSpace(word)) + Format(t)
	})
}
