package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/mqtt"
)

var (
	handOver = describe("publish_handover_seconds",
		"Time from the arrival of a PUBLISH until it is written to a connected subscriber's socket (sampled).")
	acknowledgement = describe("publish_acknowledgement_seconds",
		"Time from the arrival of a PUBLISH until a subscriber acknowledges it (sampled).")
	hookDuration = describe("hook_duration_seconds",
		"Total time spent in the hooks of an event. Per-message events are sampled.", "event")
	decisions = describe("auth_decisions_total", "Authentication and authorization decisions.", "action", "decision")
)

func describeTimings(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{handOver, acknowledgement, hookDuration, decisions} {
		ch <- desc
	}
}

func collectTimings(ch chan<- prometheus.Metric, t *mqtt.Timings) {
	ch <- histogram(handOver, &t.HandOver)
	ch <- histogram(acknowledgement, &t.Acknowledgement)
	for event, h := range t.Hooks {
		ch <- histogram(hookDuration, &h, event)
	}
}

func collectDecisions(ch chan<- prometheus.Metric, st *mqtt.Stats) {
	for decision, counts := range map[string]map[string]int64{"allow": st.Allowed, "deny": st.Denied} {
		for action, n := range counts {
			ch <- prometheus.MustNewConstMetric(decisions, prometheus.CounterValue, float64(n), action, decision)
		}
	}
}

// histogram converts h to a Prometheus histogram. The last bucket of h also counts all longer durations, so
// it becomes +Inf.
func histogram(desc *prometheus.Desc, h *mqtt.Histogram, labels ...string) prometheus.Metric {
	buckets, total := make(map[float64]uint64, len(h.Counts)), uint64(0)
	for i, n := range h.Counts {
		total += n
		if i < len(h.Counts)-1 {
			buckets[h.Upper(i).Seconds()] = total
		}
	}
	return prometheus.MustNewConstHistogram(desc, total, h.Sum.Seconds(), buckets, labels...)
}
