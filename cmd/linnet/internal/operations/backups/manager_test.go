package backups

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// fixture is a Manager whose backups are only manifests. The scripts of package serve make real ones.
type fixture struct {
	*Manager
	t             *testing.T
	free, damaged atomic.Int64
}

// withFixture runs a test in fake time, which starts at midnight.
func withFixture(t *testing.T, settings config.Backups, test func(f *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg, log := config.Default(), slog.New(slog.DiscardHandler)
		cfg.DataDir, cfg.Store.Engine, cfg.Backups = t.TempDir(), "bolt", settings
		store, err := stores.Open(cfg, log)
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		f := &fixture{Manager: New(func() *config.Config { return cfg }, store, log), t: t}
		f.disk, f.copy = fakeDisk{free: &f.free}, f.write
		f.free.Store(1 << 40)
		test(f)
	})
}

type fakeDisk struct {
	vfs.FS
	free *atomic.Int64
}

func (d fakeDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: uint64(d.free.Load())}, nil
}

func (f *fixture) write(_ context.Context, name, _ string) (apitypes.Backup, error) {
	dir, m := filepath.Join(f.dir, name), &storage.Manifest{Format: 1, Made: time.Now().UTC()}
	m.Inventory.Damaged = f.damaged.Load()
	text, err := json.Marshal(m)
	return stores.Summarize(dir, m), errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "backup.json"), text, 0o600))
}

// after waits, and then checks the times of the backups and the alarm.
func (f *fixture) after(minutes time.Duration, wantTimes, wantAlarm string) {
	f.t.Helper()
	<-time.After(minutes * time.Minute)
	synctest.Wait()
	all, err := f.List()
	var times []string
	for _, b := range all {
		times = append(times, b.Created.Format("15:04"))
	}
	alarm := ""
	if alarms := f.Alarms(); alarms != nil {
		alarm = alarms[0].Text + ": " + alarms[0].Help
	}
	if got := strings.Join(times, " "); err != nil || got != wantTimes || !strings.Contains(alarm, wantAlarm) || wantAlarm == "" && alarm != "" {
		f.t.Errorf("backups %q, alarm %q, error %v; want %q and %q", got, alarm, err, wantTimes, wantAlarm)
	}
}

func TestScheduleAcrossRestarts(t *testing.T) {
	withFixture(t, config.Backups{Interval: 10 * time.Minute, Offset: 3 * time.Minute, Keep: 2}, func(f *fixture) {
		stop := f.Start()
		f.after(4, "00:03 00:00", "")
		stop()
		stop = f.Start()
		f.after(10, "00:13 00:03", "")
		stop()
		f.after(11, "00:13 00:03", "")
		defer f.Start()()
		f.after(1, "00:25 00:13", "")
	})
}

func TestRetentionDeletesOnlyItsOwnBackups(t *testing.T) {
	withFixture(t, config.Backups{Interval: time.Minute, Keep: 1}, func(f *fixture) {
		for _, name := range []string{"monday", "scheduled-by-hand", nameFor("0123abcd"), "../outside"} {
			f.write(t.Context(), name, "")
		}
		os.Mkdir(filepath.Join(f.dir, "notes"), 0o700)
		defer f.Start()()
		f.after(3, "00:03 00:00 00:00 00:00", "")
		if _, err := f.createManual(t.Context(), nameFor(f.readID())); err == nil {
			t.Error("a manual backup has a name that the retention would delete")
		}
		for _, name := range []string{"notes", "..", ".", "../outside"} {
			if err := f.Delete(name); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("delete %s: %v", name, err)
			}
		}
	})
}

func TestFailuresKeepTheGoodBackups(t *testing.T) {
	withFixture(t, config.Backups{Interval: 10 * time.Minute, Keep: 1}, func(f *fixture) {
		defer f.Start()()
		f.after(1, "00:00", "")
		f.free.Store(100 << 20)
		f.after(10, "00:00", "100.0 MiB of free space")
		f.free.Store(1 << 40)
		f.after(5, "00:15", "")
		f.damaged.Store(3)
		f.after(15, "00:30 00:15", "3 damaged records")
		f.damaged.Store(0)
		f.after(10, "00:40", "")
	})
}

func TestBackupThatHangsIsReportedAfterAnHour(t *testing.T) {
	withFixture(t, config.Backups{Interval: 24 * time.Hour, Keep: 1}, func(f *fixture) {
		f.copy = func(ctx context.Context, name, other string) (apitypes.Backup, error) {
			<-time.After(90 * time.Minute)
			return f.write(ctx, name, other)
		}
		defer f.Start()()
		f.after(59, "", "")
		f.after(3, "", "the backup directory is slow or not responding, and there is no good backup")
		f.after(30, "01:30", "")
	})
}

func TestMaximumAge(t *testing.T) {
	withFixture(t, config.Backups{MaximumAge: 5 * time.Minute}, func(f *fixture) {
		defer f.Start()()
		f.after(1, "", "no good backup")
		f.createManual(t.Context(), "monday")
		f.after(4, "00:01", "")
		f.after(2, "00:01", "is from 2000-01-01T00:01:00Z")
		os.RemoveAll(f.dir)
		f.after(1, "", "no good backup")
	})
}

func TestSizeCountsOnlyBackupsInTheConfiguredDirectory(t *testing.T) {
	dir := t.TempDir()
	withFixture(t, config.Backups{Directory: dir}, func(f *fixture) {
		o := rest.Options{Store: func() apitypes.StoreState { return apitypes.StoreState{} }}
		f.Manage(&o)
		_, errBackup := o.Backup(f.t.Context(), "monday")
		want, errSize := stores.DirSize(dir)
		err := errors.Join(errBackup, errSize, os.WriteFile(filepath.Join(dir, "notes.txt"), []byte("not a backup"), 0o600))
		if got := o.Store().BackupBytes; err != nil || got != want || got == 0 {
			f.t.Errorf("backups use %d bytes, want %d: %v", got, want, err)
		}
	})
}

func TestReloadStartsAScheduleWithinASecond(t *testing.T) {
	withFixture(t, config.Backups{}, func(f *fixture) {
		defer f.Start()()
		f.after(1, "", "")
		f.config().Backups = config.Backups{Interval: time.Hour, Keep: 1}
		f.Reload()
		<-time.After(time.Second)
		f.after(0, "00:01", "")
	})
}
