package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/duration"
)

const durationPattern = `^([0-9]+(\.[0-9]+)?(d|h|m|s|ms|us|ns))+$`

// ParseSize reads a number of bytes with an optional unit: 512, 64KiB, 512M, 1.5 GB.
func ParseSize(text string) (int64, error) {
	n, ok := bytesize.Parse(text)
	if !ok {
		return 0, fmt.Errorf("%q is not a valid size; use a value such as 64KiB or 1.5GB", text)
	}
	return n, nil
}

// formatSize writes a size with the largest binary unit that loses nothing.
func formatSize(n int64) string {
	for i, name := range []string{"GiB", "MiB", "KiB"} {
		if unit := int64(1) << (30 - 10*i); n != 0 && n%unit == 0 {
			return strconv.FormatInt(n/unit, 10) + name
		}
	}
	return strconv.FormatInt(n, 10) + "B"
}

const day = duration.Day

// parseDuration reads Go's notation, and days: 10s, 1h30m, 7d, 1d12h. A number
// alone has no unit and is refused, except for 0.
func parseDuration(text string) (time.Duration, error) {
	d, ok := duration.Parse(text)
	if !ok || strings.ContainsAny(text, "+-") {
		return 0, fmt.Errorf("%q is not a valid duration; use a value such as 30s or 7d", text)
	}
	return d, nil
}

// formatDuration writes a duration so that parseDuration reads it, without
// units that are zero: 10s, 1h30m, 7d.
func formatDuration(d time.Duration) string {
	var b strings.Builder
	if d >= day {
		b.WriteString(strconv.FormatInt(int64(d/day), 10) + "d")
		d %= day
	}
	if d > 0 || b.Len() == 0 {
		s := d.String()
		if strings.HasSuffix(s, "m0s") {
			s = strings.TrimSuffix(s, "0s")
		}
		if strings.HasSuffix(s, "h0m") {
			s = strings.TrimSuffix(s, "0m")
		}
		b.WriteString(strings.ReplaceAll(s, "µ", "u"))
	}
	return b.String()
}
