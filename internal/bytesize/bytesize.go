// Package bytesize parses and formats sizes in bytes, such as 64KiB.
package bytesize

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// units are the suffixes of a size. As in Kubernetes, those with an i are powers of 1024 and the others are
// powers of 1000. Lowercase m and g are left out, because Docker and Kubernetes disagree about them.
var units = map[string]int64{
	"": 1, "B": 1,
	"k": 1e3, "K": 1e3, "kB": 1e3, "KB": 1e3, "Ki": 1 << 10, "KiB": 1 << 10,
	"M": 1e6, "MB": 1e6, "Mi": 1 << 20, "MiB": 1 << 20,
	"G": 1e9, "GB": 1e9, "Gi": 1 << 30, "GiB": 1 << 30,
	"T": 1e12, "TB": 1e12, "Ti": 1 << 40, "TiB": 1 << 40,
}

// Pattern is the regular expression for a size. It is part of the JSON Schema, so alternatives may be added but
// not changed.
const Pattern = `^[0-9]+(B|kB|MB|GB|KiB|MiB|GiB)?$|^[0-9]+ B$|^[0-9]+(\.[0-9]+)? ?(k|[KMGT]i?)B?$`

var syntax = regexp.MustCompile(Pattern)

// Parse parses a number of bytes with an optional unit: 512, 64KiB, 512M, 1.5 GB. A fraction of a byte is
// dropped. ok is false if text is invalid, negative or out of range.
func Parse(text string) (size int64, ok bool) {
	if !syntax.MatchString(text) {
		return 0, false
	}
	number := strings.TrimRight(text, " kKMGTiB")
	exact, ok := new(big.Rat).SetString(number)
	if !ok {
		return 0, false
	}
	exact.Mul(exact, big.NewRat(units[strings.TrimSpace(text[len(number):])], 1))
	n := new(big.Int).Quo(exact.Num(), exact.Denom())
	if !n.IsInt64() {
		return 0, false
	}
	return n.Int64(), true
}

// Format rounds a size for display: 512 B, 1.5 MiB.
func Format(n int64) string {
	f, names := float64(n), []string{"B", "KiB", "MiB", "GiB", "TiB"}
	i := 0
	for f >= 1024 && i < len(names)-1 {
		f /= 1024
		i++
	}
	if i == 0 {
		return strconv.FormatInt(n, 10) + " B"
	}
	return strconv.FormatFloat(f, 'f', 1, 64) + " " + names[i]
}

// Flag is a command-line flag that accepts what Parse does. It works with both flag and pflag.
type Flag int

// Set parses the value.
func (f *Flag) Set(text string) error {
	n, ok := Parse(text)
	if !ok || n > math.MaxInt {
		return errors.New("use a size such as 512, 64KiB or 1MB")
	}
	*f = Flag(n)
	return nil
}

// String formats the value as a number of bytes.
func (f *Flag) String() string { return strconv.Itoa(int(*f)) }

// Type returns the name of the underlying type.
func (*Flag) Type() string { return "int" }
