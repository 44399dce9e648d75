package access

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/guard"
)

// Collectors returns the metrics of logins and user databases.
func (a *Access) Collectors() []prometheus.Collector {
	all := []prometheus.Collector{databaseMetrics(a.databases)}
	if a.guard != nil {
		all = append(all, loginMetrics{a.guard}, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "linnet_logins_waiting", Help: "Logins queued for password hashing or a database query.",
		}, a.queuedLogins))
	}
	return all
}

// queuedLogins returns how many logins are waiting for a password hash or a database query.
func (a *Access) queuedLogins() float64 {
	n := a.guard.Stats().Waiting
	for _, d := range a.databases {
		n += d.Stats().Waiting
	}
	return float64(n)
}

// loginMetrics exports the outcomes of password logins to Prometheus.
type loginMetrics struct{ guard *guard.Guard }

var logins = prometheus.NewDesc("linnet_logins_total",
	"Password logins by outcome. Accepted by the password file: remembered (cached), verified (hashed). Refused: wrong, limited (too many failed attempts), busy, failed.",
	[]string{"outcome"}, nil)

// Describe sends the description.
func (loginMetrics) Describe(c chan<- *prometheus.Desc) { c <- logins }

// Collect sends the metrics.
func (m loginMetrics) Collect(c chan<- prometheus.Metric) {
	s := m.guard.Stats()
	for outcome, n := range map[string]uint64{
		"remembered": s.Remembered, "verified": s.Verified, "wrong": s.Wrong, "limited": s.Limited, "busy": s.Busy, "failed": s.Failed,
	} {
		c <- prometheus.MustNewConstMetric(logins, prometheus.CounterValue, float64(n), outcome)
	}
}

var _ prometheus.Collector = loginMetrics{}

// databaseMetrics exports metrics of the user databases to Prometheus.
type databaseMetrics []*directory.Source

var (
	databaseUp = prometheus.NewDesc("linnet_access_source_up",
		"Whether an authentication database is reachable.", []string{"source"}, nil)
	databaseQueries = prometheus.NewDesc("linnet_access_source_questions_total",
		"Queries to an authentication database, by outcome: answered or failed.", []string{"source", "outcome"}, nil)
	databaseUsers = prometheus.NewDesc("linnet_access_source_users",
		"Cached users of an authentication database.", []string{"source"}, nil)
)

// Describe sends the descriptions.
func (databaseMetrics) Describe(c chan<- *prometheus.Desc) {
	c <- databaseUp
	c <- databaseQueries
	c <- databaseUsers
}

// Collect sends the metrics.
func (all databaseMetrics) Collect(c chan<- prometheus.Metric) {
	for _, d := range all {
		s, up := d.Stats(), 1.0
		if s.Err != nil {
			up = 0
		}
		c <- prometheus.MustNewConstMetric(databaseUp, prometheus.GaugeValue, up, d.Name())
		c <- prometheus.MustNewConstMetric(databaseQueries, prometheus.CounterValue, float64(s.Questions-s.Failures), d.Name(), "answered")
		c <- prometheus.MustNewConstMetric(databaseQueries, prometheus.CounterValue, float64(s.Failures), d.Name(), "failed")
		c <- prometheus.MustNewConstMetric(databaseUsers, prometheus.GaugeValue, float64(s.Users), d.Name())
	}
}

var _ prometheus.Collector = databaseMetrics(nil)
