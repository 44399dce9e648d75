package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/quote"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// ErrNoBridge is returned for the name of a bridge that does not exist.
var ErrNoBridge = errors.New("no bridge with this name")

// Bridges manages the bridges of a broker. It is safe for concurrent use. Methods that take a name
// return ErrNoBridge if there is no such bridge.
type Bridges interface {
	// List returns all bridges, in configuration order.
	List() []apitypes.Bridge
	// Pause stops forwarding until Resume is called. Messages are queued in the meantime.
	Pause(name string) error
	Resume(name string) error
	// Try reconnects to the target unless it is already connected, and returns the result before ctx is done.
	Try(ctx context.Context, name string) (apitypes.BridgeAttempt, error)
}

type bridgeList struct {
	Bridges []apitypes.Bridge `json:"bridges" nullable:"false" doc:"In configuration order."`

	Webhooks []apitypes.Bridge `json:"webhooks,omitempty" nullable:"false" doc:"The webhooks, which cannot be paused or tested. Without a store, connected means that events have been accepted and none is queued."`
}

type bridgeInput struct {
	Name string `path:"name" maxLength:"1000"`
}

// bridgeTryTimeout limits a connection attempt.
const bridgeTryTimeout = 20 * time.Second

// bridgeAPI implements the operations for bridges, their dead-letter queues, and sources.
type bridgeAPI struct {
	bridges  Bridges
	refused  Refused
	webhooks func() []apitypes.Bridge // may be nil
	sources  Sources
}

func (api *bridgeAPI) register(a huma.API) {
	api.bridgeOperations(a)
	api.refusedOperations(a)
	api.sourceOperations(a)
}

func (api *bridgeAPI) bridgeOperations(a huma.API) {
	register(a, operation{
		id: "listBridges", method: http.MethodGet, path: "/bridges", scope: apitypes.ScopeInspect, tag: "bridges", summary: "List bridges to other systems",
	}, func(ctx context.Context, _ *struct{}) (*body[bridgeList], error) {
		list := bridgeList{Bridges: []apitypes.Bridge{}}
		if api.bridges != nil {
			list.Bridges = append(list.Bridges, api.bridges.List()...)
		}
		if api.webhooks != nil {
			list.Webhooks = api.webhooks()
		}
		if !identityOf(ctx).may(apitypes.ScopeRead) {
			for i := range list.Webhooks {
				list.Webhooks[i].LastError = quote.Omit(list.Webhooks[i].LastError)
			}
			for i := range list.Bridges {
				list.Bridges[i].LastError = quote.Omit(list.Bridges[i].LastError)
			}
		}
		return respond(list), nil
	})
	register(a, operation{
		id: "pauseBridge", method: http.MethodPost, path: "/bridges/{name}/pause", scope: apitypes.ScopeAdmin, tag: "bridges",
		summary: "Pause forwarding until the bridge is resumed", description: "Messages are queued while the bridge is paused. The pause is stored, and survives a restart.",
		status: http.StatusNoContent, errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *bridgeInput) (*apitypes.Warnings, error) {
		if err := api.withBridge(ctx, in, Bridges.Pause); err != nil {
			return nil, err
		}
		return Warn(inflightWarnings(api.bridges.List(), in.Name)), nil
	})
	register(a, operation{
		id: "resumeBridge", method: http.MethodPost, path: "/bridges/{name}/resume", scope: apitypes.ScopeAdmin, tag: "bridges", asks: true,
		summary: "Resume forwarding", status: http.StatusNoContent, errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *bridgeInput) (*struct{}, error) {
		return nil, api.withBridge(ctx, in, func(all Bridges, name string) error {
			if err := Confirm(ctx, resumeEffect(all.List(), name)); err != nil {
				return err
			}
			return all.Resume(name)
		})
	})
	register(a, operation{
		id: "tryBridge", method: http.MethodPost, path: "/bridges/{name}/try", scope: apitypes.ScopeAdmin, tag: "bridges",
		summary:     "Test the connection to the target",
		description: "If the target responds, the bridge stays connected.",
		errors:      []int{http.StatusNotFound},
	}, func(ctx context.Context, in *bridgeInput) (*body[apitypes.BridgeAttempt], error) {
		var result apitypes.BridgeAttempt
		err := api.withBridge(ctx, in, func(all Bridges, name string) (err error) {
			ctx, cancel := context.WithTimeout(ctx, bridgeTryTimeout)
			defer cancel()
			result, err = all.Try(ctx, name)
			return err
		})
		return respond(result), err
	})
}

// withBridge calls f for the bridge that a request names.
func (api *bridgeAPI) withBridge(ctx context.Context, in *bridgeInput, f func(Bridges, string) error) error {
	addAudit(ctx, slog.String("bridge", in.Name))
	if api.bridges == nil {
		return problemOf(ErrNoBridge)
	}
	return problemOf(f(api.bridges, in.Name))
}

// resumeEffect counts the backlog of a paused bridge, including its priority queue.
func resumeEffect(all []apitypes.Bridge, name string) apitypes.Effect {
	var queued int64
	for i := range all {
		if b := &all[i]; b.Paused && isQueueOf(b, name) {
			queued += int64(b.Waiting)
		}
	}
	return apitypes.BridgeResumed.Counting(queued, name)
}

// isQueueOf reports whether an entry of the list is a bridge, or its priority queue.
func isQueueOf(b *apitypes.Bridge, name string) bool { return strings.HasPrefix(b.Name+"~", name+"~") }

// inflightWarnings reports what a pause does not hold back.
func inflightWarnings(all []apitypes.Bridge, name string) []string {
	var inflight int64
	for i := range all {
		if isQueueOf(&all[i], name) {
			inflight += int64(all[i].Inflight)
		}
	}
	if inflight == 0 {
		return nil
	}
	return []string{name + " is paused, but still tries to deliver " + apitypes.Quantity(inflight, "message") + " in flight"}
}
