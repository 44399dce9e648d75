package backups

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// maximumAge returns 0 if the age of backups is not monitored.
func maximumAge(c *config.Backups) time.Duration { return cmp.Or(c.MaximumAge, 2*c.Interval) }

// trackSettings updates the alarm's state after a reload, and reports whether the alarm is enabled.
func (m *Manager) trackSettings(c *config.Backups) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.Interval == 0 {
		m.failure = nil
	}
	if maximumAge(c) == 0 {
		m.since = time.Time{}
	} else if m.since.IsZero() {
		m.since = time.Now()
	}
	return !m.since.IsZero()
}

// slowBackup is how long a scheduled backup may run without an alarm.
const slowBackup = time.Hour

func (m *Manager) setStarted(t time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.started = t
}

// Alarms reports a failed, slow, misplaced or overdue backup. It does not access the disk.
func (m *Manager) Alarms() []apitypes.Alarm {
	c := m.config().Backups
	m.mu.Lock()
	defer m.mu.Unlock()
	limit, last := maximumAge(&c), "there is no good backup"
	if !m.lastGood.IsZero() {
		last = "the last good backup is from " + m.lastGood.Format(time.RFC3339)
	}
	catchingUp := c.Interval > 0 && time.Since(m.since) <= limit // after a start, the schedule makes the missed backup
	switch {
	case m.failure != nil:
		return []apitypes.Alarm{{Name: "backup", Text: "the scheduled backup failed, and " + last, Help: m.failure.Error()}}
	case m.scans.IsSlow(), !m.started.IsZero() && time.Since(m.started) > slowBackup:
		return []apitypes.Alarm{{Name: "backup", Text: "the backup directory is slow or not responding, and " + last, Help: "check the disk or file server of backups.directory"}}
	case m.misplaced:
		return []apitypes.Alarm{m.misplacedAlarm()}
	case limit > 0 && !m.since.IsZero() && !catchingUp && time.Since(m.lastGood) > limit:
		return []apitypes.Alarm{{Name: "backup", Text: last, Help: "run linnet backup, and check backups.interval and backups.maximum_age"}}
	}
	return nil
}

var (
	lastGoodDesc = prometheus.NewDesc("linnet_backup_last_success_timestamp_seconds", "Unix time of the last good backup, or 0 if there is none.", nil, nil)
	sizeDesc     = prometheus.NewDesc("linnet_disk_backup_bytes", "Size of the backups in the backup directory.", nil, nil)
	failuresDesc = prometheus.NewDesc("linnet_backup_failures_total", "Scheduled backups that failed.", nil, nil)
)

// Describe implements prometheus.Collector.
func (m *Manager) Describe(c chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, c) }

// Collect implements prometheus.Collector.
func (m *Manager) Collect(c chan<- prometheus.Metric) {
	c <- prometheus.MustNewConstMetric(sizeDesc, prometheus.GaugeValue, float64(m.size()))
	m.mu.Lock()
	defer m.mu.Unlock()
	c <- prometheus.MustNewConstMetric(lastGoodDesc, prometheus.GaugeValue, float64(max(0, m.lastGood.Unix())))
	c <- prometheus.MustNewConstMetric(failuresDesc, prometheus.CounterValue, float64(m.failures))
}
