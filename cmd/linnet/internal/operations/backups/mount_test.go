package backups

import (
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

const (
	systemDevice = iota
	dataDevice
	backupDevice
	otherDevice
)

const missingDisk = "no longer on a separate disk"

// fakeMounts returns a function that puts the backup directory on an empty disk.
func (f *fixture) fakeMounts() (mount func(device int64)) {
	var current atomic.Int64
	f.deviceOf = func(path string) (int64, error) {
		return map[string]int64{"/": systemDevice, f.dataDir: dataDevice, f.dir: current.Load()}[path], nil
	}
	return func(device int64) {
		os.RemoveAll(f.dir)
		current.Store(device)
	}
}

func TestBackupDiskAcrossARestart(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name          string
		before, after int64
		suffix, want  string
	}{
		{"not mounted", backupDevice, systemDevice, "", missingDisk},
		{"not mounted on the data disk", backupDevice, dataDevice, "", missingDisk},
		{"backups moved away", backupDevice, backupDevice, "", ""},
		{"replaced or renumbered", backupDevice, otherDevice, "", ""},
		{"another directory", backupDevice, systemDevice, "-new", ""},
		{"never separate", systemDevice, systemDevice, "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			withFixture(t, config.Backups{Interval: time.Hour, Keep: 1}, func(f *fixture) {
				mount := f.fakeMounts()
				mount(tt.before)
				stop := f.Start()
				f.after(1, "00:00", "")
				stop()
				f.dir += tt.suffix
				mount(tt.after)
				defer f.Start()()
				f.after(1, "00:01", tt.want)
			})
		})
	}
}

func TestAlarmOfAMissingDiskEnds(t *testing.T) {
	withFixture(t, config.Backups{}, func(f *fixture) {
		mount := f.fakeMounts()
		mount(backupDevice)
		defer f.Start()()
		f.after(1, "", "")
		mount(systemDevice)
		f.rescan()
		f.after(0, "", "")
		f.createManual(t.Context(), "monday")
		f.after(1, "00:01", missingDisk)
		mount(otherDevice)
		f.after(1, "", "")

		mount(systemDevice)
		f.createManual(t.Context(), "tuesday")
		f.after(1, "00:03", "delete "+f.diskFile())
		os.Remove(f.diskFile())
		f.after(1, "00:03", "")
	})
}

func TestRecordOfTheDiskStaysOnItsHost(t *testing.T) {
	t.Parallel()
	if e, _ := datadir.Lookup(datadir.BackupDiskFile); e.Flags != datadir.Preserved {
		t.Errorf("flags %b; a restore or a failover must neither copy nor delete it", e.Flags)
	}
}
