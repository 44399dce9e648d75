package source

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// dedup deduplicates requests by the IDs seen today and yesterday, in UTC. Each ID is a record
// id/DAY/SOURCE/HASH, so that a day's records are removed together, even those of deleted sources.
type dedup struct {
	limit     int          // the maximum number of IDs per day
	prunedDay atomic.Int64 // the day on which old records were last removed

	counting sync.Mutex // held while a day's records are counted
	day      int64
	stored   int // on that day

	mu      sync.Mutex
	claimed map[string]bool // the IDs that are being stored
}

var (
	errRepeated = errors.New("duplicate request")
	errBusy     = errors.New("the request cannot be accepted right now")
)

func dayKey(day int64) string { return fmt.Sprintf("id/%06d/", day) }

// claim reserves a new ID until release is called, and returns the record that stores it. It returns no
// record if today's limit has been reached.
func (rc *dedup) claim(ctx context.Context, in *Intake, id string) (records []mqtt.Note, release func(stored bool), err error) {
	hash := sha256.Sum256([]byte(id))
	key := fmt.Sprintf("%s/%x", in.Name(), hash[:16])
	if !rc.mark(key, true) { // the first request may still fail, so this one must be retried
		return nil, nil, errBusy
	}
	today := time.Now().Unix() / (24 * 60 * 60) //arch:ok it is stored
	room := false
	if err = rc.check(ctx, in, key, today); err == nil {
		room, err = rc.hasRoom(in, today)
	}
	if err != nil {
		rc.mark(key, false)
		return nil, nil, err
	}
	if room {
		records = []mqtt.Note{{Key: dayKey(today) + key, Value: []byte{1}}}
	}
	return records, func(stored bool) {
		if stored && room && rc.count() == rc.limit {
			in.dedupLimitReached(rc.limit)
		}
		rc.mark(key, false)
	}, nil
}

// hasRoom reports whether today's IDs are below the limit. IDs that are still being stored do not count.
func (rc *dedup) hasRoom(in *Intake, today int64) (bool, error) {
	rc.counting.Lock()
	defer rc.counting.Unlock()
	if rc.day != today {
		stored, prefix := 0, dayKey(today)+in.Name()+"/"
		if err := in.notebook.Range(prefix, prefix+"\xff", func(string, []byte) bool { stored++; return true }); err != nil {
			return false, err
		}
		rc.day, rc.stored = today, stored
	}
	return rc.stored < rc.limit, nil
}

// count counts a stored ID, and returns today's total.
func (rc *dedup) count() int {
	rc.counting.Lock()
	defer rc.counting.Unlock()
	rc.stored++
	return rc.stored
}

// mark sets whether a key is claimed, and reports whether that is a change.
func (rc *dedup) mark(key string, claimed bool) (changed bool) {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if rc.claimed == nil {
		rc.claimed = map[string]bool{}
	}
	changed = rc.claimed[key] != claimed
	if rc.claimed[key] = true; !claimed {
		delete(rc.claimed, key)
	}
	return changed
}

// check returns errRepeated if a key is already stored. Once a day it also removes old records.
func (rc *dedup) check(ctx context.Context, in *Intake, key string, today int64) error {
	notebook, err := in.Notebook(ctx)
	if err != nil {
		return err
	}
	if before := rc.prunedDay.Swap(today); before != today {
		if err := notebook.DeleteRange(ctx, dayKey(0), dayKey(today-1)); err != nil {
			rc.prunedDay.Store(before)
			return err
		}
	}
	for day := today - 1; day <= today+1; day++ { // the clock of the last leader of a cluster may have been ahead
		switch had, err := notebook.Get(dayKey(day) + key); {
		case err != nil:
			return err
		case had != nil:
			return errRepeated
		}
	}
	return nil
}
