package socket

import (
	"os"
	"sync/atomic"
	"time"
)

// Batching decides when work for quiet clients is done in batches. A client is quiet if it sends after a silence, so
// it is not waiting for one reply after another, and a short delay does not lower its throughput. Batching is active
// only while such clients send so often that a short delay collects several packets.
//
// All times must come from one monotonic clock. The zero value is inactive.
type Batching struct {
	Mode BatchingMode // for tests; it is set before the first use

	window      atomic.Int64 // the number of the current batchingWindow
	count       atomic.Int32 // packets in that window
	confirmedIn atomic.Int64 // the window after the last one that had enough packets; 0 if none had
	activeUntil atomic.Int64
}

const (
	// quietSilence is how long a client must have been silent to be quiet.
	quietSilence = 50 * time.Millisecond
	// Batching is active for batchingTime after two consecutive windows at batchingRate. One would let a
	// single burst activate it, as when all the devices of a home answer a command.
	batchingWindow = 100 * time.Millisecond
	batchingTime   = 500 * time.Millisecond
	// batchingRate is the number of packets per second from which a delay of a few milliseconds collects several.
	batchingRate = 800
)

// BatchingMode overrides the measurement of the load. If it is not empty, every client counts as quiet.
type BatchingMode string

const (
	// BatchingAlways keeps batching active.
	BatchingAlways BatchingMode = "always"
	// BatchingAlternating switches it on and off every few milliseconds.
	BatchingAlternating BatchingMode = "alternating"
	// BatchingNever keeps it inactive. A broker then holds commits only for sole receivers, and takes all of them for quick.
	BatchingNever BatchingMode = "never"

	alternationTime = 7 * time.Millisecond
)

// BatchingVariable is the environment variable with which tests set the mode for a whole process.
const BatchingVariable = "LINNET_TEST_BATCHING"

// ForcedBatching returns the mode in BatchingVariable.
func ForcedBatching() BatchingMode {
	if mode := BatchingMode(os.Getenv(BatchingVariable)); mode == BatchingAlways || mode == BatchingAlternating || mode == BatchingNever {
		return mode
	}
	return ""
}

// IsQuiet reports whether a client that sends after the given silence is quiet.
func (b *Batching) IsQuiet(silence time.Duration) bool {
	return silence >= quietSilence || b.Mode != ""
}

// Count counts a packet of a quiet client. Concurrent calls may lose a few counts.
func (b *Batching) Count(now time.Duration) {
	window := int64(now/batchingWindow) + 1
	if b.window.Load() < window {
		b.window.Store(window)
		b.count.Store(0)
	}
	const enough = int32(batchingRate * batchingWindow / time.Second)
	if b.count.Load() < enough && b.count.Add(1) == enough && b.confirmedIn.Swap(window+1) == window {
		b.activeUntil.Store(int64(now + batchingTime))
	}
}

// Active reports whether work is batched.
func (b *Batching) Active(now time.Duration) bool {
	if b.Mode != "" {
		return b.Mode == BatchingAlways || (b.Mode == BatchingAlternating && now/alternationTime%2 == 0)
	}
	return int64(now) < b.activeUntil.Load()
}
