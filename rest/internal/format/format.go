// Package format converts values to the form in which the management API shows them. It is shared
// by package rest and the packages under it, so that all responses agree.
package format

import (
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/packets"
)

// Protocol returns the name of an MQTT version, or "" if the version is unknown.
func Protocol(v packets.Version) string {
	switch v {
	case packets.V31:
		return "3.1"
	case packets.V311:
		return "3.1.1"
	case packets.V5:
		return "5.0"
	}
	return ""
}

// OptionalTime returns a pointer to t, or nil if t is zero.
func OptionalTime(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// Truncate limits the length of a string that an unauthenticated client can make the broker store.
func Truncate(s string) string { return textfile.Excerpt(s, 1024) }

// PerSecond returns a rate, rounded to one decimal place.
func PerSecond(took time.Duration, n int64) float64 {
	return OneDecimal(float64(n) / max(took.Seconds(), 1e-3))
}

// OneDecimal rounds a non-negative number to one decimal place.
func OneDecimal(f float64) float64 { return float64(int64(f*10+0.5)) / 10 }
