//go:build !unix

package loadgen

import "time"

// clientTime is not measured here.
func clientTime() time.Duration { return 0 }
