package config

import (
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/duration"
)

// sizeUnits are the units of sizes. As in Kubernetes, the units with an i are powers of 1024 and the others
// are powers of 1000. Lowercase m and g are left out, because Docker and Kubernetes disagree about them.
var sizeUnits = map[string]int64{
	"": 1, "B": 1,
	"k": 1e3, "K": 1e3, "kB": 1e3, "KB": 1e3, "Ki": 1 << 10, "KiB": 1 << 10,
	"M": 1e6, "MB": 1e6, "Mi": 1 << 20, "MiB": 1 << 20,
	"G": 1e9, "GB": 1e9, "Gi": 1 << 30, "GiB": 1 << 30,
	"T": 1e12, "TB": 1e12, "Ti": 1 << 40, "TiB": 1 << 40,
}

const (
	sizePattern     = `^[0-9]+( ?B)?$|^[0-9]+(\.[0-9]+)? ?(k|[KMGT]i?)B?$`
	durationPattern = `^([0-9]+(\.[0-9]+)?(d|h|m|s|ms|us|ns))+$`
)

var sizeSyntax = regexp.MustCompile(sizePattern)

// ParseSize reads a number of bytes with an optional unit: 512, 64KiB, 512M, 1.5 GB. A fraction of a byte is
// dropped.
func ParseSize(text string) (int64, error) {
	if sizeSyntax.MatchString(text) {
		number := strings.TrimRight(text, " kKMGTiB")
		if size, ok := new(big.Rat).SetString(number); ok {
			size.Mul(size, big.NewRat(sizeUnits[strings.TrimSpace(text[len(number):])], 1))
			if n := new(big.Int).Quo(size.Num(), size.Denom()); n.IsInt64() {
				return n.Int64(), nil
			}
		}
	}
	return 0, fmt.Errorf("%q is not a valid size; use a value such as 64KiB or 1.5GB", text)
}

// formatSize writes a size with the largest binary unit that loses nothing.
func formatSize(n int64) string {
	for _, name := range []string{"GiB", "MiB", "KiB"} {
		if unit := sizeUnits[name]; n != 0 && n%unit == 0 {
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
