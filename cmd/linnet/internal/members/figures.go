package members

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/rest"
)

// figure is one of the figures that members report, as metrics. Every member has these for all, so their names
// differ from those of its own.
type figure struct {
	each *prometheus.Desc
	// all is the sum; nil for a counter, whose sum would fall when a member is away, and be taken for a restart.
	all  *prometheus.Desc
	kind prometheus.ValueType
	of   func(*rest.MemberFigures) int64
}

func newFigure(name, help string, kind prometheus.ValueType, of func(*rest.MemberFigures) int64) figure {
	f := figure{each: prometheus.NewDesc("linnet_each_member_"+name, help+", as the member last reported.", []string{"member"}, nil), kind: kind, of: of}
	if kind == prometheus.GaugeValue {
		f.all = prometheus.NewDesc("linnet_all_members_"+name, help+", summed over the members that report.", nil, nil)
	}
	return f
}

var (
	reportedFigures = []figure{
		newFigure("clients_connected", "Connected clients", prometheus.GaugeValue, func(f *rest.MemberFigures) int64 { return f.Connected }),
		newFigure("sessions_offline", "Sessions without a connection", prometheus.GaugeValue, func(f *rest.MemberFigures) int64 { return f.Disconnected }),
		newFigure("subscriptions", "Subscriptions", prometheus.GaugeValue, func(f *rest.MemberFigures) int64 { return f.Subscriptions }),
		newFigure("queued_messages", "Messages that wait in queues", prometheus.GaugeValue, func(f *rest.MemberFigures) int64 { return f.Queued }),
		newFigure("memory_bytes", "Memory in use", prometheus.GaugeValue, func(f *rest.MemberFigures) int64 { return f.Memory }),
		newFigure("messages_received_total", "Messages received", prometheus.CounterValue, func(f *rest.MemberFigures) int64 { return f.Received }),
		newFigure("messages_sent_total", "Messages sent", prometheus.CounterValue, func(f *rest.MemberFigures) int64 { return f.Sent }),
		newFigure("messages_dropped_total", "Messages dropped", prometheus.CounterValue, func(f *rest.MemberFigures) int64 { return f.Dropped }),
	}
	membersMissing = prometheus.NewDesc("linnet_all_members_missing", "Members that do not report, and are missing in the sums.", nil, nil)
)

// collectFigures sends the figures of each member that reports, and their sums.
func (s *Set) collectFigures(to chan<- prometheus.Metric) {
	state, missing := s.State(), 0
	for i := range state.Members {
		m := &state.Members[i]
		if m.Figures == nil {
			missing++
			continue
		}
		for _, f := range reportedFigures {
			to <- prometheus.MustNewConstMetric(f.each, f.kind, float64(f.of(m.Figures)), m.Name)
		}
	}
	for _, f := range reportedFigures {
		if f.all != nil {
			to <- prometheus.MustNewConstMetric(f.all, f.kind, float64(f.of(&state.Totals)))
		}
	}
	to <- prometheus.MustNewConstMetric(membersMissing, prometheus.GaugeValue, float64(missing))
}
