package rest

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// ErrNoMachine is returned for the address of a node that is not in the cluster.
var ErrNoMachine = errors.New("the cluster has no node with this address")

// Cluster is the high-availability cluster that the broker belongs to. It is safe for concurrent use. Methods
// that take an address return ErrNoMachine if no node has it.
type Cluster interface {
	State() apitypes.ClusterState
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
		id: "getCluster", method: http.MethodGet, path: "/cluster", scope: apitypes.ScopeInspect, tag: "cluster",
		summary: "Get the status and problems of the cluster's nodes",
	}, func(context.Context, *struct{}) (*body[apitypes.ClusterState], error) {
		if api.cluster == nil {
			return respond(apitypes.ClusterState{Machines: []apitypes.ClusterMachine{}, Problems: []string{}}), nil
		}
		return respond(api.cluster.State()), nil
	})
	register(a, operation{
		id: "addMachine", method: http.MethodPost, path: "/cluster/machines", scope: apitypes.ScopeAdmin, tag: "cluster",
		summary: "Add a node to the cluster", description: "The node must be running with an empty data directory. It counts toward the quorum once it has caught up.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict},
	}, func(ctx context.Context, in *addMachineInput) (*struct{}, error) {
		if _, _, err := net.SplitHostPort(in.Body.Address); err != nil {
			return nil, huma.Error422UnprocessableEntity("the address must be host:port: " + err.Error())
		}
		return nil, api.withCluster(ctx, in.Body.Address, Cluster.Add)
	})
	register(a, operation{
		id: "removeMachine", method: http.MethodDelete, path: "/cluster/machines/{address}", scope: apitypes.ScopeAdmin, tag: "cluster",
		summary: "Permanently remove a node from the cluster", description: "The node can rejoin only with an empty data directory.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict, http.StatusNotFound},
	}, func(ctx context.Context, in *machineInput) (*struct{}, error) {
		return nil, api.withCluster(ctx, in.Address, Cluster.Remove)
	})
	register(a, operation{
		id: "transferCluster", method: http.MethodPost, path: "/cluster/transfer", scope: apitypes.ScopeAdmin, tag: "cluster",
		summary: "Transfer leadership to another node", description: "Clients are disconnected, unless another node keeps their connections. New connections wait until the transfer completes, which takes well under a second.",
		errors: []int{http.StatusConflict, http.StatusNotFound},
	}, func(ctx context.Context, in *transferInput) (*body[apitypes.ClusterSuccessor], error) {
		var next apitypes.ClusterSuccessor
		err := api.withCluster(ctx, in.Machine, func(c Cluster, ctx context.Context, address string) (err error) {
			next.Machine, err = c.Transfer(ctx, address)
			return err
		})
		return respond(next), err
	})
}

func (api *clusterAPI) revocationOperations(a huma.API) {
	register(a, operation{
		id: "revokeEdgeCertificate", method: http.MethodPut, path: "/cluster/revoked/{name}", scope: apitypes.ScopeAdmin, tag: "cluster",
		summary: "Revoke the certificate of edge nodes", description: "All edge nodes whose certificate has this name are disconnected, and cannot join again.",
		status: http.StatusNoContent, errors: []int{http.StatusConflict},
	}, func(ctx context.Context, in *revokedInput) (*struct{}, error) {
		return nil, api.setRevoked(ctx, in.Name, true)
	})
	register(a, operation{
		id: "restoreEdgeCertificate", method: http.MethodDelete, path: "/cluster/revoked/{name}", scope: apitypes.ScopeAdmin, tag: "cluster",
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
