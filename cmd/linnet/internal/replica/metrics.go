package replica

import "github.com/prometheus/client_golang/prometheus"

func machineGauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("linnet_cluster_machine_"+name, help, []string{"machine"}, nil)
}

// Metrics about each node, as seen by the leader.
var (
	machineUp     = machineGauge("up", "1 if the node is reachable, otherwise 0.")
	machineVote   = machineGauge("vote", "1 if the node has caught up and counts toward the quorum, otherwise 0.")
	machineBehind = machineGauge("behind_entries", "Number of Raft log entries that the node is behind.")
	machineLags   = machineGauge("behind_seconds", "How long the node has been lagging, or 0 if it is up to date.")
	machineFree   = machineGauge("free_bytes", "Free space on the node's disk.")
	machineHangs  = machineGauge("disk_hangs", "1 if writes to the node's disk are stalled, otherwise 0.")
	machineDiffer = machineGauge("settings_differ", "Number of configuration sections that differ between the node and the leader.")
	machineAhead  = machineGauge("clock_ahead_seconds", "How far the node's clock is ahead of the leader's.")
)

// Describe implements prometheus.Collector.
func (m *Replica) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, to) }

// Collect implements prometheus.Collector.
func (m *Replica) Collect(to chan<- prometheus.Metric) {
	one := map[bool]float64{true: 1}
	for _, node := range m.Status().Machines {
		for desc, value := range map[*prometheus.Desc]float64{
			machineUp: one[node.Err == nil && !node.Heard.IsZero()], machineVote: one[node.Vote && !node.Filling],
			machineBehind: float64(node.Behind), machineLags: node.Lags.Seconds(), machineFree: float64(node.Free), machineAhead: node.Ahead.Seconds(),
			machineDiffer: float64(len(node.Differs)), machineHangs: one[node.Hangs],
		} {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, node.Address)
		}
	}
}
