package alarms

import (
	"fmt"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/rest/apitypes"
)

const diskRemedy = "free up disk space, delete old backups, or lower the retention of message histories; when the disk is full, the broker refuses everything that it would have to store"

// Disk warns if the disk of a directory is nearly full, or will be full within a day.
func Disk(dir string) Source { return diskAlarms(dir, vfs.Default.GetDiskUsage) }

func diskAlarms(dir string, usage func(dir string) (vfs.DiskUsage, error)) Source {
	const lowest, highest = 96 << 20, 2 << 30 // thresholds; the store refuses writes at 64 MiB
	var trend diskTrend
	filling := false
	return func() []apitypes.Alarm {
		disk, err := usage(dir)
		if err != nil {
			return nil
		}
		hours := trend.hoursLeft(disk.AvailBytes, time.Now())
		filling = hours < 24 || filling && hours < 36 // so that the alarm does not flap
		switch {
		case disk.AvailBytes < max(lowest, min(highest, disk.TotalBytes/10)):
			return []apitypes.Alarm{{
				Name: "disk_space", Subject: dir, Help: diskRemedy,
				Text: fmt.Sprintf("only %s of %s is free on the disk that contains %s", size(disk.AvailBytes), size(disk.TotalBytes), dir),
			}}
		case filling:
			return []apitypes.Alarm{{
				Name: "disk_filling", Subject: dir, Help: diskRemedy,
				Text: fmt.Sprintf("the disk that contains %s will be full in about %.0f h at the current rate; %s is free", dir, math.Ceil(hours), size(disk.AvailBytes)),
			}}
		}
		return nil
	}
}

const trendPeriod = 15 * time.Minute

// diskTrend extrapolates the free space. It keeps the highest value of each period, which ignores the
// temporary files of compactions, and uses the smallest decline between periods, which ignores a single
// large file such as a backup.
type diskTrend struct {
	peaks [4]float64 // of the last complete periods, oldest first; zero before the first
	peak  float64    // of the current period
	began time.Time
}

// hoursLeft adds a measurement, and returns the time until the disk is full. That is infinite without a
// steady decline.
func (t *diskTrend) hoursLeft(free uint64, now time.Time) float64 {
	if now.Sub(t.began) >= trendPeriod {
		copy(t.peaks[:], t.peaks[1:])
		t.peaks[len(t.peaks)-1], t.peak, t.began = t.peak, 0, now
	}
	t.peak = max(t.peak, float64(free))
	decline := math.Inf(1)
	for i, next := range t.peaks[1:] {
		decline = min(decline, t.peaks[i]-next)
	}
	if decline <= 0 {
		return math.Inf(1)
	}
	return float64(free) / decline * trendPeriod.Hours()
}
