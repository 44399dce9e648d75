//go:build !linux

package socket

import "time"

// Unserved is a stub on this system, which has no Poller to detect what clients send.
type Unserved struct{}

// NewUnserved returns nil.
func NewUnserved() *Unserved { return nil }

// Keep reports false.
func (*Unserved) Keep(Transport, []byte) bool { return false }

// Len returns 0.
func (*Unserved) Len() int { return 0 }

// End has nothing to close.
func (*Unserved) End(time.Duration) {}
