// Package timetext reads and prints the times that people type and see, in the commands and the management API.
// Everything that it prints can be read again.
package timetext

import (
	"cmp"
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

// Past reads a time in the zone of now, or a duration before now. A time without a date is today.
func Past(text string, now time.Time) (time.Time, error) { return relative(text, now, -1) }

// Future is like Past, but a duration is after now unless it ends with "ago".
func Future(text string, now time.Time) (time.Time, error) { return relative(text, now, 1) }

func relative(text string, now time.Time, sign time.Duration) (time.Time, error) {
	if d, stated, ok := parseSpan(text); ok {
		return now.Add(cmp.Or(stated, sign) * d), nil
	}
	if t, ok := parseOn(text, now); ok {
		return t, nil
	}
	return time.Time{}, fmt.Errorf("%.60q is not a valid time; use %s", text, Forms)
}

// parseOn is like Parse in the zone of day, whose date it adds to a time that has none.
func parseOn(text string, day time.Time) (t time.Time, ok bool) {
	if t, ok = Parse(text, day.Location()); ok || !strings.Contains(text, ":") {
		return t, ok
	}
	return Parse(day.Format(time.DateOnly)+" "+strings.TrimSpace(text), day.Location())
}

// spaced matches a duration as the dashboard prints it, such as "1,200 d 3 h".
var spaced = regexp.MustCompile(`^(\d{1,3}(,\d{3})+ ?d ?)?([\d.]+ ?[a-zµ]+ ?)*$`)

// compact turns such a duration into one that package duration reads.
var compact = strings.NewReplacer(" ", "", ",", "", "min", "m")

// parseSpan reads "now", or a duration. sign is -1 for "2 min ago", 1 for "in 2 min", and 0 if the text has no direction.
func parseSpan(text string) (d, sign time.Duration, ok bool) {
	if text = strings.TrimSpace(text); text == "now" {
		return 0, 0, true
	}
	if rest, found := strings.CutSuffix(text, " ago"); found {
		text, sign = rest, -1
	} else if rest, found := strings.CutPrefix(text, "in "); found {
		text, sign = rest, 1
	}
	if spaced.MatchString(text) {
		text = compact.Replace(text)
	}
	d, ok = duration.Parse(text)
	return d, sign, ok
}

// Portable converts what Past accepts for a host in another zone: to a plain duration, which that host subtracts from its
// own clock, or to RFC 3339 in UTC. It returns any other text unchanged.
func Portable(text string) string {
	if _, isPlain := duration.Parse(text); isPlain {
		return text
	}
	if d, sign, ok := parseSpan(text); ok && d > 0 && sign <= 0 {
		return d.String()
	}
	if t, err := Past(text, time.Now()); err == nil {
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
