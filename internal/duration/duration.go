// Package duration parses Go's duration syntax extended with days, as used in the configuration and
// in history queries. Callers add their own restrictions and error messages.
package duration

import (
	"cmp"
	"math"
	"strconv"
	"strings"
	"time"
)

// Day is 24 hours, regardless of daylight saving time.
const Day = 24 * time.Hour

// Parse parses a duration such as 10s, 1h30m, 7d or 1d12h: optional whole days, followed by what
// time.ParseDuration accepts. ok is false if text is invalid, negative or out of range.
func Parse(text string) (d time.Duration, ok bool) {
	var days uint64
	if digits, rest, found := strings.Cut(text, "d"); found {
		var err error
		if days, err = strconv.ParseUint(digits, 10, 64); err != nil || days > uint64(math.MaxInt64/Day) {
			return 0, false
		}
		text = cmp.Or(rest, "0")
	}
	rest, err := time.ParseDuration(text)
	d = time.Duration(days)*Day + rest
	if err != nil || rest < 0 || d < 0 {
		return 0, false
	}
	return d, true
}
