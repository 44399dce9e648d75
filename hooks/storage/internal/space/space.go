// Package space keeps a store from filling its disk, which no engine handles well:
// below a reserve it refuses what would need more. For engines only.
package space

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/retry"
)

// The free space is rechecked after this many bytes or this much time.
const (
	checkBytes    = 1 << 20
	checkInterval = 250 * time.Millisecond
)

// Disk is an engine's description of its files.
type Disk struct {
	Store string // its name, for errors

	// Free returns the bytes that can still be stored. An error that matches
	// errors.ErrUnsupported means that this is unknown; a full disk then shows only
	// when a write fails.
	Free func() (uint64, error)

	// Reserve returns the free bytes below which batches that store anything are
	// refused, and those below which even removals are, although only they free space.
	Reserve func() (store, remove uint64)

	// Hold makes the engine reserve space for removals, if it has not yet. Release frees that space, and
	// reports whether there was any. Both are nil for an engine that cannot do this.
	Hold    func()
	Release func() bool

	Copies  uint64        // how many copies of a batch exist until all but one are dropped; 0 means 1
	Maximum uint64        // limit on Used; 0: none
	Used    func() uint64 // bytes of the store; needed with Maximum
}

// Guard decides whether a batch may be written. It is protected by the engine's write lock.
type Guard struct {
	disk          Disk
	unknown       bool // the free space is unknown
	free, used    uint64
	store, remove uint64 // the reserve
	checkedAt     time.Time
	since         int  // bytes applied since the last check
	removed       bool // something was removed since Reclaim last ran

	left atomic.Int64 // see Left; negative if unknown

	full chan struct{} // signals Reclaim; capacity 1
}

// NewGuard returns a Guard for a disk.
func NewGuard(d Disk) *Guard {
	g := &Guard{disk: d, full: make(chan struct{}, 1)}
	g.left.Store(math.MaxInt64)
	return g
}

// Left implements kv.SpaceReporter with the result of the last check, and needs no lock. Before the first
// batch there has been none, and the space counts as unlimited.
func (g *Guard) Left() (bytes int64, known bool) {
	left := g.left.Load()
	return left, left >= 0
}

// updateLeft sets the result of Left after a check.
func (g *Guard) updateLeft() {
	if g.unknown && g.disk.Maximum == 0 {
		g.left.Store(-1)
		return
	}
	left := uint64(math.MaxInt64)
	if !g.unknown {
		left = min(left, g.free-min(g.free, g.store))
	}
	if g.disk.Maximum > 0 {
		left = min(left, g.disk.Maximum-min(g.used, g.disk.Maximum))
	}
	g.left.Store(int64(left))
}

// Refuse returns kv.ErrNoSpace if b must not be written now.
func (g *Guard) Refuse(b *kv.Batch) error {
	if err := g.refresh(b.Size()); err != nil {
		return err
	}
	err := g.checkSpace(b.Grows(), b.Size())
	if err != nil && !b.Grows() && g.disk.Release != nil && g.disk.Release() {
		if err = g.refresh(0); err == nil {
			err = g.checkSpace(false, b.Size())
		}
	}
	if err != nil {
		g.requestReclaim()
		return err
	}
	g.removed = g.removed || b.Removes()
	return nil
}

// Applied is for a replica, which has written b without calling Refuse. Nothing is ever refused on a
// follower, so this is what triggers Reclaim when it is full.
func (g *Guard) Applied(b *kv.Batch) {
	g.removed = g.removed || b.Removes()
	if g.removed && g.refresh(0) == nil && g.checkSpace(true, 0) != nil {
		g.requestReclaim()
	}
}

func (g *Guard) checkSpace(grows bool, size int) error {
	if g.disk.Maximum > 0 && g.used+uint64(g.since) > g.disk.Maximum && grows {
		// %.0w omits the text of kv.ErrNoSpace, which is about the disk's reserve.
		return fmt.Errorf("store %s uses %d bytes, which exceeds the maximum of %d; let clients drain their queues, delete unused sessions, or raise the maximum%.0w",
			g.disk.Store, g.used, g.disk.Maximum, kv.ErrNoSpace)
	}
	reserve := g.store
	if !grows {
		reserve = g.remove
	}
	if !g.unknown && reserve > 0 && g.free < reserve+uint64(size)*max(1, g.disk.Copies) {
		return fmt.Errorf("store %s: %d bytes are free and %d are reserved; free up disk space: %w",
			g.disk.Store, g.free, g.store, kv.ErrNoSpace)
	}
	return nil
}

// refresh updates the free space if the value is old, or on every batch if little was free.
func (g *Guard) refresh(size int) error {
	g.since += size
	now := time.Now()
	if g.since < checkBytes && now.Sub(g.checkedAt) < checkInterval && (g.unknown || g.store == 0 || g.free > 2*g.store) {
		return nil
	}
	if g.disk.Maximum > 0 {
		g.used = g.disk.Used()
	}
	if g.store, g.remove = g.disk.Reserve(); !g.unknown {
		free, err := g.disk.Free()
		g.unknown = errors.Is(err, errors.ErrUnsupported) || err != nil && g.store == 0 // without a reserve, no write depends on it
		if err != nil && !g.unknown {
			return fmt.Errorf("free space of %s: %w", g.disk.Store, err)
		}
		if g.free = free; g.disk.Hold != nil && g.store > 0 && free > 2*g.store {
			g.disk.Hold()
		}
	}
	g.checkedAt, g.since = now, 0
	g.updateLeft()
	return nil
}

// requestReclaim triggers Reclaim if anything was removed since the last time.
func (g *Guard) requestReclaim() {
	if !g.removed {
		return
	}
	select {
	case g.full <- struct{}{}:
		g.removed = false
	default:
	}
}

// CheckFree returns kv.ErrNoSpace if the disk of a directory has fewer free bytes than needed.
func CheckFree(dir string, needed uint64) error {
	free, err := Free(dir)
	if err != nil || free >= needed {
		return nil // no directory yet, or free space unknown: leave it to the writes to fail
	}
	return fmt.Errorf("%d bytes are free for %s, but %d are needed; no data is lost; free up disk space: %w", free, dir, needed, kv.ErrNoSpace)
}

// Used returns the disk space used by the files in a directory whose names end with suffix.
func Used(dir, suffix string) (bytes uint64) {
	entries, _ := os.ReadDir(dir) // a missing directory has no files
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) {
			bytes += allocated(info)
		}
	}
	return bytes
}

// reclaimShare is the pause between two rounds of Reclaim, as a multiple of the time a round took.
const reclaimShare = 10

// Reclaim calls compact whenever a full store requests it, until ctx is done. Engines normally drop deleted
// data only as more is written, and a full store rejects writes.
func (g *Guard) Reclaim(ctx context.Context, compact func(context.Context)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.full:
		}
		began := time.Now()
		compact(ctx)
		retry.Wait(ctx.Done(), reclaimShare*time.Since(began))
	}
}
