package apitypes

import "time"

// ClusterState is the state of the cluster as seen by the responding node.
type ClusterState struct {
	Clustered bool             `json:"clustered" doc:"Whether the broker is in a cluster. If not, the other fields do not apply."`
	Machine   string           `json:"machine,omitzero" doc:"The address of the responding node. This is the leader, if there is one."`
	Leader    string           `json:"leader,omitzero" doc:"The address of the leader, which serves all clients. Omitted if no leader is known."`
	Spare     int              `json:"spare" doc:"How many more nodes can fail before the cluster loses quorum."`
	Machines  []ClusterMachine `json:"machines" nullable:"false"`
	Problems  []string         `json:"problems" nullable:"false" doc:"Cluster-wide problems and how to fix them."`

	ID              string   `json:"id,omitzero" doc:"The cluster ID, which is new after a restore. Omitted until the node has data."`
	RestartBlockers []string `json:"restart_blockers,omitempty" doc:"Why it is not safe to restart a data node now, in addition to the cluster-wide problems. Omitted if there is no such reason."`

	Edges    []ClusterEdge `json:"edges,omitempty" doc:"The edge nodes that are connected to the responding node. Omitted if there are none."`
	Revoked  []string      `json:"revoked,omitempty" doc:"The names of the revoked edge certificates. Omitted if there are none."`
	Shedding bool          `json:"shedding,omitzero" doc:"Whether the leader is asking load balancers to send it no clients."`
}

// ClusterLoad is how busy a node is.
type ClusterLoad struct {
	Clients int     `json:"clients" doc:"The number of MQTT connections that the node has accepted."`
	CPU     float64 `json:"cpu_used_cores" doc:"The number of CPU cores in use, averaged over a few seconds."`
	Cores   int     `json:"cpu_available_cores" doc:"The number of CPU cores that the node may use."`
	Memory  uint64  `json:"memory_bytes" doc:"The memory that the node's Go runtime holds."`
}

// ClusterEdge is an edge node, which serves clients and stores nothing.
type ClusterEdge struct {
	Name        string       `json:"name" doc:"The node's host name or address, and the port of its first listener. A repeated name gets a suffix such as #2."`
	State       string       `json:"state" enum:"serving,draining" doc:"draining: the node is shutting down."`
	Address     string       `json:"address" doc:"The address that the node connects from."`
	Certificate string       `json:"certificate,omitzero" doc:"The name in the node's certificate, by which it can be revoked."`
	Release     string       `json:"release,omitzero"`
	Joined      time.Time    `json:"joined" doc:"When the node connected."`
	Heard       time.Time    `json:"heard" doc:"When the node last reported."`
	Load        *ClusterLoad `json:"load,omitempty"`
	Problems    []string     `json:"problems" nullable:"false" doc:"Detected problems and how to fix them."`
}

// ClusterMachine is a data node of a cluster.
type ClusterMachine struct {
	Address string    `json:"address"`
	State   string    `json:"state" enum:"leads,follows,joining,silent,outside" doc:"joining: the node is catching up and does not count toward the quorum yet. outside: the node is not part of the cluster."`
	Release string    `json:"release,omitzero"`
	Heard   time.Time `json:"heard,omitzero" doc:"When the node last responded. Omitted if it never has."`
	Behind  uint64    `json:"behind_entries" doc:"The number of Raft log entries that the node is behind."`
	Free    uint64    `json:"free_bytes" doc:"Free disk space on the node."`
	Ahead   float64   `json:"clock_ahead_seconds" doc:"How far the node's clock is ahead of the responding node's clock."`

	Load *ClusterLoad `json:"load,omitempty" doc:"Omitted if the node is unreachable, or runs a release that does not report it."`

	Problems []string `json:"problems" nullable:"false" doc:"Detected problems and how to fix them."`
}

// ClusterSuccessor identifies the next leader.
type ClusterSuccessor struct {
	Machine string `json:"machine" doc:"The next leader. The transfer is complete when getCluster reports this node as the leader."`
}
