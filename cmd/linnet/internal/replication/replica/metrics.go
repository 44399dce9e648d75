package replica

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/rest/apitypes"
)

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

	machineDiverged = machineGauge("data_differs", "1 if the node's replica differs from those of other nodes, otherwise 0.")
	machineCompared = machineGauge("compared_timestamp_seconds", "When a checksum of the node's replica was last compared, or 0.")
	machineFailing  = machineGauge("connection_problems", "Number of reasons why the node's next cluster connections would fail.")
)

func nodeGauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("linnet_cluster_node_"+name, help, []string{"node", "kind"}, nil)
}

// Metrics about the load of data nodes and edge nodes, and about the whole cluster.
var (
	nodeClients = nodeGauge("clients", "Number of MQTT connections that the node has accepted.")
	nodeCPU     = nodeGauge("cpu_used_cores", "Number of CPU cores that the node is using.")
	nodeCores   = nodeGauge("cpu_available_cores", "Number of CPU cores that the node may use.")
	nodeMemory  = nodeGauge("memory_bytes", "Memory that the node's Go runtime holds.")

	configVersion = prometheus.NewDesc("linnet_cluster_config_version", "Version of the committed configuration that this node has.", nil, nil)
	edgeNodes     = prometheus.NewDesc("linnet_cluster_edge_nodes", "Number of edge nodes that are connected to the leader.", nil, nil)
	leaderShed    = prometheus.NewDesc("linnet_cluster_shedding", "1 if the leader is asking load balancers to send it no clients, otherwise 0.", nil, nil)
	linkStalls    = prometheus.NewDesc("linnet_cluster_link_stalls_total",
		"Number of times that one client's packet briefly delayed the other clients of its node, for example in a slow hook.", nil, nil)
)

// Describe implements prometheus.Collector.
func (m *Replica) Describe(to chan<- *prometheus.Desc) {
	prometheus.DescribeByCollect(m, to)
	for _, desc := range []*prometheus.Desc{nodeClients, nodeCPU, nodeCores, nodeMemory} { // no node may have reported yet
		to <- desc
	}
}

func collectLoad(to chan<- prometheus.Metric, l *apitypes.ClusterLoad, node, kind string) {
	if l == nil {
		return
	}
	for desc, value := range map[*prometheus.Desc]float64{
		nodeClients: float64(l.Clients), nodeCPU: l.CPU, nodeCores: float64(l.Cores), nodeMemory: float64(l.Memory),
	} {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, node, kind)
	}
}

// Collect implements prometheus.Collector.
func (m *Replica) Collect(to chan<- prometheus.Metric) {
	one := map[bool]float64{true: 1}
	s := m.Status()
	to <- prometheus.MustNewConstMetric(edgeNodes, prometheus.GaugeValue, float64(len(s.Edges)))
	to <- prometheus.MustNewConstMetric(leaderShed, prometheus.GaugeValue, one[m.shedding.Load()])
	to <- prometheus.MustNewConstMetric(linkStalls, prometheus.CounterValue, float64(m.downlinks.stalls()))
	to <- prometheus.MustNewConstMetric(configVersion, prometheus.GaugeValue, float64(m.Committed.version.Load()))
	edges := edgeStates(s.Edges)
	for i := range edges {
		collectLoad(to, edges[i].Load, edges[i].Name, "edge")
	}
	for i := range s.Machines {
		node := &s.Machines[i]
		if isReachable(node) {
			collectLoad(to, restLoad(node.Load), node.Address, "data")
		}
		for desc, value := range map[*prometheus.Desc]float64{
			machineUp: one[isReachable(node)], machineVote: one[node.Vote && !node.Filling],
			machineBehind: float64(node.Behind), machineLags: node.Lags.Seconds(), machineFree: float64(node.Free), machineAhead: node.Ahead.Seconds(),
			machineDiffer: float64(len(node.Differs)), machineHangs: one[node.Hangs],
			machineDiverged: one[node.Diverged], machineCompared: float64(max(node.Compared.Unix(), 0)), machineFailing: float64(len(node.Connections)),
		} {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, node.Address)
		}
	}
}
