package storage

import (
	"log/slog"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Options configures a Store. The zero value is valid.
type Options struct {
	// Name identifies the store in messages: engine and location. "store" if empty.
	Name string
	// Logger logs damage and the state of the engine; nil discards.
	Logger *slog.Logger
	// Commit tunes the group committer. Its OnState is called in addition to the store's.
	Commit kv.Options
	// SweepAfter is the delay from New to the first sweep, the garbage collection of unreferenced message
	// bodies. It is also the minimum time between two sweeps, unless the store is full. Default 1 min.
	SweepAfter time.Duration
	// TrackedReferences limits how many references to shared bodies are counted in memory, so that a body can
	// be deleted with its last reference; the sweep finds the others. Default 262,144, at most about 16 MiB.
	TrackedReferences int
}

func (o Options) fill() Options {
	if o.Name == "" {
		o.Name = "store"
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.SweepAfter <= 0 {
		o.SweepAfter = time.Minute
	}
	if o.TrackedReferences <= 0 {
		o.TrackedReferences = 1 << 18
	}
	return o
}
