package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/mqtt"
)

// Metrics for message histories and delayed messages.
var (
	historyMessages  = describe("history_messages", "Messages stored in a message history.", "history")
	historyBytes     = describe("history_bytes", "Size of a message history before compression.", "history")
	historyAppended  = describe("history_messages_kept_total", "Messages written to a message history.", "history")
	historyRefused   = describe("history_requests_refused_total", "Requests for the last messages of each topic that were refused because too many topics matched.")
	delayedPostponed = describe("delayed_postponed_messages", "Delayed messages that are due but cannot be published yet.")
	delayedMessages  = describe("delayed_messages", "Pending delayed messages.")
	delayedBytes     = describe("delayed_bytes", "Size of the pending delayed messages.")
	delayedOutcomes  = describe("delayed_outcomes_total", "Delayed messages that were published, dropped when due, or refused because a limit was reached.", "outcome")
)

func describeHistory(ch chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{historyMessages, historyBytes, historyAppended, historyRefused, delayedPostponed, delayedMessages, delayedBytes, delayedOutcomes} {
		ch <- desc
	}
}

func collectHistory(ch chan<- prometheus.Metric, s *mqtt.Server) {
	send := func(desc *prometheus.Desc, kind prometheus.ValueType, n int64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(desc, kind, float64(n), labels...)
	}
	for _, h := range s.MessageHistories() {
		send(historyMessages, prometheus.GaugeValue, h.Messages, h.Name)
		send(historyBytes, prometheus.GaugeValue, h.Bytes, h.Name)
		send(historyAppended, prometheus.CounterValue, h.Kept, h.Name)
	}
	send(historyRefused, prometheus.CounterValue, s.MessageHistoryStats().Refused)
	delayed := s.DelayedStats()
	send(delayedPostponed, prometheus.GaugeValue, delayed.Postponed)
	send(delayedMessages, prometheus.GaugeValue, delayed.Messages)
	send(delayedBytes, prometheus.GaugeValue, delayed.Bytes)
	send(delayedOutcomes, prometheus.CounterValue, delayed.Published, "published")
	send(delayedOutcomes, prometheus.CounterValue, delayed.Dropped, "dropped")
	send(delayedOutcomes, prometheus.CounterValue, delayed.Refused, "refused")
}
