package rest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
)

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

// ErrNoMachine is returned for the address of a node that is not in the cluster.
var ErrNoMachine = errors.New("the cluster has no node with this address")

// Cluster is the high-availability cluster that the broker belongs to. It is safe for concurrent use. Methods
// that take an address return ErrNoMachine if no node has it.
type Cluster interface {
	State() ClusterState
	// Add adds a node, which must be running with an empty data directory.
	Add(ctx context.Context, address string) error
	// Remove removes a node permanently.
	Remove(ctx context.Context, address string) error
	// Transfer transfers leadership to the given node, or to any node if address is empty, and returns the
	// new leader. It returns before the server shuts down.
	Transfer(ctx context.Context, address string) (successor string, err error)
}

// ClusterRevoker is implemented by a Cluster that has edge nodes.
type ClusterRevoker interface {
	// SetRevoked revokes the edge certificates that have a name, or accepts them again.
	SetRevoked(ctx context.Context, name string, revoked bool) error
}

// ClusterShedder is implemented by a Cluster whose leader can ask load balancers to send it no clients.
type ClusterShedder interface {
	// Sheds reports whether the request to /readyz that has this context must fail for that reason.
	Sheds(ctx context.Context) bool
}

// ClusterSuccessor identifies the next leader.
type ClusterSuccessor struct {
	Machine string `json:"machine" doc:"The next leader. The transfer is complete when getCluster reports this node as the leader."`
}

type newMachine struct {
	Address string `json:"address" minLength:"3" maxLength:"300" doc:"The node's cluster.address, as host:port." example:"d.example:7401"`
}

type addMachineInput struct{ Body newMachine }

type machineInput struct {
	Address string `path:"address" maxLength:"300"`
}

type revokedInput struct {
	Name string `path:"name" maxLength:"300" doc:"The common name in the certificate."`
}

type transferInput struct {
	Machine string `query:"machine" maxLength:"300" doc:"The address of the new leader. Default: any eligible node."`
}

// clusterAPI implements the operations for the cluster.
type clusterAPI struct {
	cluster Cluster
}

func (api *clusterAPI) register(a huma.API) {
	api.clusterOperations(a)
	api.revocationOperations(a)
}

func (api *clusterAPI) clusterOperations(a huma.API) {
	register(a, operation{
		id: "getCluster", method: http.MethodGet, path: "/cluster", scope: ScopeInspect, tag: "cluster",
		summary: "Get the status and problems of the cluster's nodes",
	}, func(context.Context, *struct{}) (*body[ClusterState], error) {
		if api.cluster == nil {
			return respond(ClusterState{Machines: []ClusterMachine{}, Problems: []string{}}), nil
		}
		return respond(api.cluster.State()), nil
	})
	register(a, operation{
		id: "addMachine", method: http.MethodPost, path: "/cluster/machines", scope: ScopeAdmin, tag: "cluster",
		summary: "Add a node to the cluster", description: "The node must be running with an empty data directory. It counts toward the quorum once it has caught up.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict},
	}, func(ctx context.Context, in *addMachineInput) (*struct{}, error) {
		if _, _, err := net.SplitHostPort(in.Body.Address); err != nil {
			return nil, huma.Error422UnprocessableEntity("the address must be host:port: " + err.Error())
		}
		return nil, api.withCluster(ctx, in.Body.Address, Cluster.Add)
	})
	register(a, operation{
		id: "removeMachine", method: http.MethodDelete, path: "/cluster/machines/{address}", scope: ScopeAdmin, tag: "cluster",
		summary: "Permanently remove a node from the cluster", description: "The node can rejoin only with an empty data directory.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict, http.StatusNotFound},
	}, func(ctx context.Context, in *machineInput) (*struct{}, error) {
		return nil, api.withCluster(ctx, in.Address, Cluster.Remove)
	})
	register(a, operation{
		id: "transferCluster", method: http.MethodPost, path: "/cluster/transfer", scope: ScopeAdmin, tag: "cluster",
		summary: "Transfer leadership to another node", description: "Clients are disconnected, unless another node keeps their connections. New connections wait until the transfer completes, which takes well under a second.",
		errors: []int{http.StatusConflict, http.StatusNotFound},
	}, func(ctx context.Context, in *transferInput) (*body[ClusterSuccessor], error) {
		var next ClusterSuccessor
		err := api.withCluster(ctx, in.Machine, func(c Cluster, ctx context.Context, address string) (err error) {
			next.Machine, err = c.Transfer(ctx, address)
			return err
		})
		return respond(next), err
	})
}

func (api *clusterAPI) revocationOperations(a huma.API) {
	register(a, operation{
		id: "revokeEdgeCertificate", method: http.MethodPut, path: "/cluster/revoked/{name}", scope: ScopeAdmin, tag: "cluster",
		summary: "Revoke the certificate of edge nodes", description: "All edge nodes whose certificate has this name are disconnected, and cannot join again.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict},
	}, func(ctx context.Context, in *revokedInput) (*struct{}, error) {
		return nil, api.setRevoked(ctx, in.Name, true)
	})
	register(a, operation{
		id: "restoreEdgeCertificate", method: http.MethodDelete, path: "/cluster/revoked/{name}", scope: ScopeAdmin, tag: "cluster",
		summary: "Accept a revoked certificate of edge nodes again",
		status:  http.StatusNoContent, errors: []int{http.StatusConflict},
	}, func(ctx context.Context, in *revokedInput) (*struct{}, error) {
		return nil, api.setRevoked(ctx, in.Name, false)
	})
}

func (api *clusterAPI) setRevoked(ctx context.Context, name string, revoked bool) error {
	addAudit(ctx, slog.String("certificate", name))
	err := errNoCluster
	if r, ok := api.cluster.(ClusterRevoker); ok {
		err = r.SetRevoked(ctx, name, revoked)
	} else if api.cluster != nil {
		err = errors.New("this cluster does not support edge nodes")
	}
	if err != nil {
		return huma.Error409Conflict(err.Error())
	}
	return nil
}

var errNoCluster = errors.New("this broker is not part of a cluster: cluster.address is not set")

// withCluster calls f for a node, and converts its error to a response.
func (api *clusterAPI) withCluster(ctx context.Context, machine string, f func(Cluster, context.Context, string) error) error {
	addAudit(ctx, slog.String("machine", machine))
	err := errNoCluster
	if api.cluster != nil {
		err = f(api.cluster, ctx, machine)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNoMachine):
		return huma.Error404NotFound(err.Error())
	}
	return huma.Error409Conflict(err.Error()) // the request itself is valid
}
