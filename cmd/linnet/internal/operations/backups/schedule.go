package backups

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const (
	retryInterval  = 5 * time.Minute
	rescanInterval = time.Minute // to notice backups that were moved away
)

// The name of a scheduled backup ends with a random ID of the data directory. Retention therefore leaves manual
// backups, renamed ones and those of other brokers alone.
var scheduledName = regexp.MustCompile(`^scheduled-\d{8}T\d{6}Z-([0-9a-f]{8})$`)

func nameFor(id string) string {
	return "scheduled-" + time.Now().UTC().Format("20060102T150405Z") + "-" + id
}

// ownerOf returns the ID in the name of a scheduled backup, and "" for other names.
func ownerOf(name string) string {
	if match := scheduledName.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	return ""
}

func (m *Manager) idFile() string { return filepath.Join(m.dataDir, datadir.BackupIDFile) }

// readID returns "" if the data directory has no valid ID yet.
func (m *Manager) readID() string {
	text, _ := os.ReadFile(m.idFile())
	return ownerOf(nameFor(string(text)))
}

// Start runs the schedule until stop is called, which cancels a backup in progress and waits for it.
func (m *Manager) Start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { m.run(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Reload makes the schedule read the configuration again in a second. Without an interval, it otherwise does so only
// once a minute.
func (m *Manager) Reload() {
	select {
	case m.reloaded <- struct{}{}:
	default:
	}
}

// run polls, because the wall clock can change.
func (m *Manager) run(ctx context.Context) {
	var completed, failed time.Time
	if own := m.rescan(); len(own) > 0 && own[0].Damaged == 0 {
		completed = own[0].Created
	}
	scanned, eachSecond := time.Now(), time.Tick(time.Second)
	for ctx.Err() == nil {
		c := m.config().Backups
		isMonitored := m.trackSettings(&c) || m.hasMisplacedBackups()
		if isMonitored && time.Since(scanned) >= rescanInterval {
			m.rescan()
			scanned = time.Now()
		}
		if c.Interval > 0 && !period(&c, completed).Equal(period(&c, time.Now())) && time.Since(failed) >= min(c.Interval, retryInterval) {
			if m.runScheduled(ctx, c.Keep) {
				completed = time.Now()
			} else {
				failed = time.Now()
			}
		}
		tick, reloaded := eachSecond, (<-chan struct{})(nil)
		if c.Interval == 0 { // spares an idle broker the wake-ups
			tick, reloaded = time.After(rescanInterval), m.reloaded
		}
		select {
		case <-ctx.Done():
		case <-reloaded:
			retry.Wait(ctx.Done(), time.Second) // reading the configuration blocks until the reload has ended
		case <-tick:
		}
	}
}

// period identifies the interval that contains t. Each interval gets one backup.
func period(c *config.Backups, t time.Time) time.Time { return t.Add(-c.Offset).Truncate(c.Interval) }

// runScheduled makes a backup and applies the retention. It returns false if the backup should be retried.
func (m *Manager) runScheduled(ctx context.Context, keep int) (written bool) {
	began := time.Now()
	m.setStarted(began)
	defer m.setStarted(time.Time{})
	b, err := m.createScheduled(ctx)
	if written = err == nil; written {
		m.log.Info("scheduled backup written", "directory", b.Directory, "records", b.Records, "duration", time.Since(began).Round(time.Millisecond).String())
		if err = m.prune(keep); b.Damaged > 0 {
			err = fmt.Errorf(`the store has %d damaged records; stop the broker and run "linnet store check"`, b.Damaged)
		}
	}
	if ctx.Err() != nil {
		return written
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failure = err; err != nil {
		m.failures++
		m.log.Error("scheduled backup failed", "err", err)
	}
	return written
}

// createScheduled requires room for a full copy. Pebble's backups start as hard links, but grow to that size
// as the store changes, and the schedule must not fill the store's disk.
func (m *Manager) createScheduled(ctx context.Context) (apitypes.Backup, error) {
	store, ok := m.store.(*storage.Store)
	if !ok || m.copy == nil || stores.WriteProblems(store) != nil {
		return apitypes.Backup{}, errors.New("the store is not available")
	}
	id := m.readID()
	if id == "" {
		id = fmt.Sprintf("%08x", rand.Uint32())
		if err := wholefile.Replace(m.idFile(), []byte(id), wholefile.Own); err != nil {
			return apitypes.Backup{}, err
		}
	}
	if m.config().Backups.Archive {
		return m.saveArchive(ctx, nameFor(id))
	}
	return m.create(ctx, nameFor(id), m.storeBytes()+2*minFreeBytes)
}

// prune keeps the newest backup, and the newest keep good ones. Damaged backups never displace good ones.
func (m *Manager) prune(keep int) (failure error) {
	for i, b := range m.rescan() {
		if b.Damaged == 0 {
			keep--
		}
		if i == 0 || b.Damaged == 0 && keep >= 0 {
			continue
		}
		if err := m.remove(&b); err != nil {
			failure = fmt.Errorf("cannot delete the old backup %s: %w", b.Name, err)
		} else {
			m.log.Info("old scheduled backup deleted", "directory", b.Directory)
		}
	}
	return failure
}
