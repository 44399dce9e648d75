package pebble

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// events is Pebble's logger and listener. No event exits the process.
type events struct {
	log   *slog.Logger
	fence *fence

	corruptions, background atomic.Uint64
	flushed                 atomic.Bool // a flush has ended since the last Apply
	outgrown                atomic.Bool // see releaseOutgrownBuffers

	mu         sync.Mutex
	last       time.Time // when repeats were last logged
	suppressed int       // repeats not logged since
}

// Infof drops Pebble's chatter.
func (*events) Infof(string, ...any) {}

// Errorf passes errors on.
func (e *events) Errorf(format string, args ...any) {
	if notLogged, ok := e.due(); ok {
		e.log.Error("storage engine error", "err", fmt.Errorf(format, args...), "not_logged", notLogged)
	}
}

// Fatalf fails the handle and returns: the caller's own write can no longer get through the fence.
func (e *events) Fatalf(format string, args ...any) {
	err := fmt.Errorf(format, args...)
	e.log.Error("fatal storage engine error", "err", err)
	e.fence.fail(err)
}

func (e *events) listener() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			if errors.Is(err, pebble.ErrCancelledCompaction) || errors.Is(err, errNoRoom) {
				return
			}
			e.background.Add(1)
			if notLogged, ok := e.due(); ok {
				e.log.Error("store background work failed", "err", err, "not_logged", notLogged)
			}
		},
		FlushEnd: func(info pebble.FlushInfo) {
			if info.Input >= outgrownBuffers {
				e.outgrown.Store(true)
			}
			e.flushed.Store(true)
		},
		CompactionEnd: func(info pebble.CompactionInfo) {
			if noRoom := errors.Is(info.Err, errNoRoom); noRoom || info.Err == nil {
				e.fence.compactions.ended(!noRoom)
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			e.corruptions.Add(1)
			if notLogged, ok := e.due(); ok {
				e.log.Error("store file is damaged", "err", fmt.Errorf("%s: %w", info.Path, info.Details), "not_logged", notLogged)
			}
		},
	}
}

// due reports whether to log a repeating event now (at most every ten seconds,
// because Pebble retries immediately), and how many were suppressed since the last
// time.
func (e *events) due() (notLogged int, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Now()
	if now.Sub(e.last) < 10*time.Second {
		e.suppressed++
		return 0, false
	}
	notLogged = e.suppressed
	e.last, e.suppressed = now, 0
	return notLogged, true
}
