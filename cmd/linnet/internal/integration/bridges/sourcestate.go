package bridges

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// List implements rest.Sources.
func (ss *Sources) List() (list []apitypes.Source) {
	for _, running := range ss.running() {
		s := running.hook.Status()
		list = append(list, apitypes.Source{
			Name: s.Name, Kind: running.config.Kind(), Connected: s.Connected, Since: s.Since, Blocked: s.Blocked, Behind: s.Behind,
			Received: s.Received, Repeated: s.Repeated, Refused: s.Refused, Expired: s.Expired, Denied: s.Denied,
			LastError: s.LastError, LastErrorAt: s.LastErrorAt,
		})
	}
	return list
}

// Manage adds the sources to the management API's options.
func (ss *Sources) Manage(o *rest.Options) { o.Sources = ss }

// Alarms reports sources that are not taking in messages.
func (ss *Sources) Alarms() (all []apitypes.Alarm) {
	for _, s := range ss.List() {
		if !s.Connected && s.LastError != "" {
			all = append(all, apitypes.Alarm{
				Name: "source", Subject: s.Name, Text: fmt.Sprintf("source %s is not receiving records: %s", s.Name, quote.Omit(s.LastError)),
				Help: "the source resumes automatically when the cause is fixed; linnet sources shows its lag",
			})
		}
	}
	return all
}

var (
	sourceConnected = prometheus.NewDesc("linnet_source_connected", "Whether a source is receiving records.", []string{"source", "kind"}, nil)
	sourceBehind    = prometheus.NewDesc("linnet_source_behind_records", "Kafka records that a source has not read yet (consumer lag).", []string{"source"}, nil)
	sourceRecords   = prometheus.NewDesc("linnet_source_records_total",
		"Records and HTTP requests by outcome: received (published as a message), repeated, refused, expired (before being read) or denied (authentication failed).",
		[]string{"source", "outcome"}, nil)
)

// Describe sends the descriptions of the metrics.
func (*Sources) Describe(c chan<- *prometheus.Desc) {
	c <- sourceConnected
	c <- sourceBehind
	c <- sourceRecords
}

// Collect sends the current metrics.
func (ss *Sources) Collect(c chan<- prometheus.Metric) {
	for _, s := range ss.List() {
		connected := 0.0
		if s.Connected {
			connected = 1
		}
		c <- prometheus.MustNewConstMetric(sourceConnected, prometheus.GaugeValue, connected, s.Name, s.Kind)
		c <- prometheus.MustNewConstMetric(sourceBehind, prometheus.GaugeValue, float64(s.Behind), s.Name)
		for outcome, n := range map[string]int64{"received": s.Received, "repeated": s.Repeated, "refused": s.Refused, "expired": s.Expired, "denied": s.Denied} {
			c <- prometheus.MustNewConstMetric(sourceRecords, prometheus.CounterValue, float64(n), s.Name, outcome)
		}
	}
}

var (
	_ rest.Sources         = (*Sources)(nil)
	_ prometheus.Collector = (*Sources)(nil)
)
