package serve

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

// reloadMetrics count the outcomes of configuration reloads.
type reloadMetrics struct {
	total *prometheus.CounterVec // by outcome
	last  prometheus.Gauge

	reloads atomic.Int64
	failed  atomic.Bool
}

func newReloadMetrics() *reloadMetrics {
	m := &reloadMetrics{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "linnet_config_reloads_total", Help: "Configuration reloads, by outcome.",
		}, []string{"outcome"}),
		last: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "linnet_config_last_reload_successful", Help: "Whether the last configuration reload, or the initial load, succeeded.",
		}),
	}
	for _, outcome := range []string{"success", "failure"} {
		m.total.WithLabelValues(outcome)
	}
	m.last.Set(1)
	return m
}

// count records the outcome of a reload.
func (m *reloadMetrics) count(err error) {
	outcome, last := "success", 1.0
	if err != nil {
		outcome, last = "failure", 0
	}
	m.total.WithLabelValues(outcome).Inc()
	m.last.Set(last)
	m.failed.Store(err != nil)
	m.reloads.Add(1)
}

// outcome returns the number of reloads, and whether the last one failed.
func (m *reloadMetrics) outcome() (count int64, failed bool) {
	return m.reloads.Load(), m.failed.Load()
}
