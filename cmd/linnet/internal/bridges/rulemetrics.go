package bridges

import "github.com/prometheus/client_golang/prometheus"

var (
	ruleMatched   = prometheus.NewDesc("linnet_rule_matched_total", "Messages that a rule was asked about.", []string{"rule"}, nil)
	rulePassed    = prometheus.NewDesc("linnet_rule_passed_total", "Messages that a rule let pass.", []string{"rule"}, nil)
	ruleFailed    = prometheus.NewDesc("linnet_rule_failed_total", "Messages with which the expressions of a rule could not work.", []string{"rule"}, nil)
	ruleLimited   = prometheus.NewDesc("linnet_rule_limited_total", "Messages that reached a limit of a rule.", []string{"rule"}, nil)
	ruleKeys      = prometheus.NewDesc("linnet_rule_state_keys", "Keys that a rule has state for.", []string{"rule"}, nil)
	ruleBytes     = prometheus.NewDesc("linnet_rule_state_bytes", "Estimated memory of the state of a rule.", []string{"rule"}, nil)
	ruleExpired   = prometheus.NewDesc("linnet_rule_expired_keys_total", "Idle keys that a rule deleted to make room for new ones.", []string{"rule"}, nil)
	ruleForwarded = prometheus.NewDesc("linnet_rule_forwarded_total", "Messages of a rule that its targets have.", []string{"rule"}, nil)
	ruleWaiting   = prometheus.NewDesc("linnet_rule_waiting_messages", "Messages of a rule that its targets do not have yet.", []string{"rule"}, nil)
	ruleDropped   = prometheus.NewDesc("linnet_rule_dropped_total", "Messages of a rule that its targets will never get, by reason.", []string{"rule", "reason"}, nil)
)

// Describe sends the descriptions of the metrics.
func (rs *Rules) Describe(c chan<- *prometheus.Desc) {
	rs.tables.Describe(c)
	for _, d := range []*prometheus.Desc{ruleMatched, rulePassed, ruleFailed, ruleLimited, ruleKeys, ruleBytes, ruleExpired, ruleForwarded, ruleWaiting, ruleDropped} {
		c <- d
	}
}

// Collect sends the current metrics.
func (rs *Rules) Collect(c chan<- prometheus.Metric) {
	rs.tables.Collect(c)
	for _, r := range rs.running() {
		decided, sent, name := r.hook.Stats(), r.hook.Status(), r.name
		for d, n := range map[*prometheus.Desc]int64{
			ruleMatched: decided.Matched, rulePassed: decided.Passed, ruleFailed: decided.Failed, ruleForwarded: sent.Forwarded,
			ruleLimited: decided.Limited, ruleExpired: decided.ExpiredKeys,
		} {
			c <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), name)
		}
		for d, n := range map[*prometheus.Desc]int64{ruleWaiting: int64(sent.Waiting), ruleKeys: decided.Keys, ruleBytes: decided.StateBytes} {
			c <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n), name)
		}
		for reason, n := range sent.Dropped {
			c <- prometheus.MustNewConstMetric(ruleDropped, prometheus.CounterValue, float64(n), name, reason)
		}
	}
}

var _ prometheus.Collector = (*Rules)(nil)
