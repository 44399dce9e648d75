package members

import "github.com/prometheus/client_golang/prometheus"

func memberMetric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("linnet_member_"+name, help, []string{"member"}, nil)
}

// Metrics about each peer, as seen by this member.
var (
	memberUp         = memberMetric("up", "1 if there is a link with the member, else 0.")
	memberKnown      = memberMetric("known", "1 if the member's filters are known, 0 if it gets every message.")
	memberStalled    = memberMetric("stalled", "1 if the member is linked, but takes no messages, else 0.")
	memberFilters    = memberMetric("filters", "Filters that the member's clients have.")
	memberWaiting    = memberMetric("waiting_messages", "Messages that are stored here for the member.")
	memberBytes      = memberMetric("waiting_bytes", "Size of the messages that are stored here for the member.")
	memberUnanswered = memberMetric("unanswered_messages", "Messages that were sent to the member, and not yet acknowledged.")
	memberRoundTrip  = memberMetric("round_trip_seconds", "How long the member took to answer the last ping.")
	memberDiffers    = memberMetric("settings_differ", "Sections of the configuration, and lists, in which the member differs from this one.")
	memberSent       = memberMetric("sent_messages_total", "Messages sent to the member.")
	memberReceived   = memberMetric("received_messages_total", "Messages received from the member.")
	memberDropped    = memberMetric("dropped_messages_total", "Messages for the member that were dropped, except those that expired and those of QoS 0 while it was away.")
	memberProxied    = memberMetric("handed_on_clients", "Clients of this machine that the member serves, since it has their sessions.")

	ingestLeaderDesc = prometheus.NewDesc("linnet_members_intake", "1 if this member is the one that fetches from Kafka and other brokers, else 0.", nil, nil)
)

// Describe implements prometheus.Collector.
func (s *Set) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(s, to) }

// Collect implements prometheus.Collector.
func (s *Set) Collect(to chan<- prometheus.Metric) {
	one := map[bool]float64{true: 1}
	to <- prometheus.MustNewConstMetric(ingestLeaderDesc, prometheus.GaugeValue, one[s.IsIngestLeader()])
	s.collectReported(to)
	own, _ := s.latest()
	links := s.links()
	for _, o := range s.peers() {
		n, l := o.snapshot(), links[o.name]
		for desc, value := range map[*prometheus.Desc]float64{
			memberUp: one[l.Linked], memberKnown: one[l.Known], memberStalled: one[l.Stalled], memberFilters: float64(l.Filters),
			memberWaiting: float64(l.Waiting), memberBytes: float64(l.WaitingBytes), memberUnanswered: float64(l.Unanswered),
			memberRoundTrip: l.RoundTrip.Seconds(), memberDiffers: float64(len(differing(&own, &n.report))), memberProxied: float64(o.proxied.Load()),
		} {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, o.name)
		}
		for desc, value := range map[*prometheus.Desc]int64{memberSent: l.Sent, memberReceived: l.Received, memberDropped: l.Dropped} {
			to <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(value), o.name)
		}
	}
}
