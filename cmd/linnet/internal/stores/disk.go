package stores

import (
	"io/fs"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
)

// Disk is the path of a data directory. It exports the usage of its disk to Prometheus.
type Disk string

var (
	diskFreeDesc   = prometheus.NewDesc("linnet_disk_free_bytes", "Free space on the disk that holds the data directory.", nil, nil)
	diskSizeDesc   = prometheus.NewDesc("linnet_disk_size_bytes", "Size of the disk that holds the data directory.", nil, nil)
	diskBackupDesc = prometheus.NewDesc("linnet_disk_backup_bytes", "Size of the backups in the data directory.", nil, nil)
)

// Describe implements prometheus.Collector.
func (Disk) Describe(out chan<- *prometheus.Desc) {
	out <- diskFreeDesc
	out <- diskSizeDesc
	out <- diskBackupDesc
}

// Collect implements prometheus.Collector.
func (d Disk) Collect(out chan<- prometheus.Metric) {
	if usage, err := vfs.Default.GetDiskUsage(string(d)); err == nil {
		out <- prometheus.MustNewConstMetric(diskFreeDesc, prometheus.GaugeValue, float64(usage.AvailBytes))
		out <- prometheus.MustNewConstMetric(diskSizeDesc, prometheus.GaugeValue, float64(usage.TotalBytes))
	}
	out <- prometheus.MustNewConstMetric(diskBackupDesc, prometheus.GaugeValue, float64(d.backupBytes()))
}

func (d Disk) free() int64 {
	usage, _ := vfs.Default.GetDiskUsage(string(d)) // zero if unknown
	return int64(usage.AvailBytes)
}

func (d Disk) backupBytes() (sum int64) {
	_ = filepath.Walk(filepath.Join(string(d), datadir.BackupDir), func(_ string, info fs.FileInfo, err error) error { // unreadable files are skipped
		if err == nil && info.Mode().IsRegular() {
			sum += info.Size()
		}
		return nil
	})
	return sum
}
