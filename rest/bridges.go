package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/quote"
)

// Bridge is the status of a bridge to another system.
type Bridge struct {
	Name      string    `json:"name"`
	Target    string    `json:"target" doc:"The kind of system it forwards to; custom: a target of a program that embeds the broker." enum:"mqtt,kafka,rabbitmq,rocketmq,http,sql,file,custom"`
	Connected bool      `json:"connected" doc:"Whether the target answers."`
	Since     time.Time `json:"since,omitzero" doc:"When connected last changed; missing: the target has not answered since the start."`
	Refusing  bool      `json:"refusing,omitempty" doc:"Whether the target refuses every message; last_error has its answer."`
	Paused    bool      `json:"paused" doc:"Whether forwarding is paused until the bridge is resumed."`

	Waiting             int       `json:"waiting" doc:"Messages that the target does not have yet."`
	WaitingMaximum      int       `json:"waiting_maximum"`
	WaitingBytes        int64     `json:"waiting_bytes" doc:"Their size, without those in flight."`
	WaitingBytesMaximum int64     `json:"waiting_bytes_maximum"`
	Inflight            int       `json:"inflight" doc:"Waiting messages that were sent but not yet acknowledged."`
	Oldest              time.Time `json:"oldest,omitzero" doc:"When the oldest waiting message arrived; missing: none is waiting, or the time is unknown."`

	Forwarded int64            `json:"forwarded" doc:"Messages and events that the target has acknowledged."`
	Received  int64            `json:"received" doc:"Messages that came from the target."`
	Dropped   map[string]int64 `json:"dropped" nullable:"false" doc:"Messages that did not reach the target, by reason."`
	Refused   int              `json:"refused" doc:"Refused messages that were put aside and are still kept."`

	LastError   string    `json:"last_error,omitempty" doc:"The last error, and how to fix it."`
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
}

// BridgeAttempt is the result of connecting to the target of a bridge.
type BridgeAttempt struct {
	Connected bool    `json:"connected"`
	Seconds   float64 `json:"seconds" doc:"How long it took."`
	Error     string  `json:"error,omitempty" doc:"Why the target cannot be reached, and how to fix it."`
}

// ErrNoBridge is returned for the name of a bridge that does not exist.
var ErrNoBridge = errors.New("there is no bridge with this name")

// Bridges manages the bridges of a broker. It is safe for concurrent use. Methods that take a name
// return ErrNoBridge if there is no such bridge.
type Bridges interface {
	// List returns all bridges, in configuration order.
	List() []Bridge
	// Pause stops forwarding until Resume is called. Messages are queued in the meantime.
	Pause(name string) error
	Resume(name string) error
	// Try reconnects to the target unless it is already connected, and returns the result before ctx is done.
	Try(ctx context.Context, name string) (BridgeAttempt, error)
}

type bridgeList struct {
	Bridges []Bridge `json:"bridges" nullable:"false" doc:"In the order of the configuration."`
}

type bridgeInput struct {
	Name string `path:"name" maxLength:"1000"`
}

// bridgeTryTimeout limits a connection attempt.
const bridgeTryTimeout = 20 * time.Second

// bridgeAPI implements the operations for bridges, their dead-letter queues, and sources.
type bridgeAPI struct {
	bridges Bridges
	refused Refused
	sources Sources
}

func (api *bridgeAPI) register(a huma.API) {
	api.bridgeOperations(a)
	api.refusedOperations(a)
	api.sourceOperations(a)
}

func (api *bridgeAPI) bridgeOperations(a huma.API) {
	register(a, operation{
		id: "listBridges", method: http.MethodGet, path: "/bridges", scope: ScopeInspect, tag: "bridges", summary: "List bridges to other systems",
	}, func(ctx context.Context, _ *struct{}) (*body[bridgeList], error) {
		list := bridgeList{Bridges: []Bridge{}}
		if api.bridges != nil {
			list.Bridges = append(list.Bridges, api.bridges.List()...)
		}
		if !identityOf(ctx).may(ScopeRead) {
			for i := range list.Bridges {
				list.Bridges[i].LastError = quote.Omit(list.Bridges[i].LastError)
			}
		}
		return respond(list), nil
	})
	register(a, operation{
		id: "pauseBridge", method: http.MethodPost, path: "/bridges/{name}/pause", scope: ScopeAdmin, tag: "bridges",
		summary: "Pause forwarding until the bridge is resumed", description: "Messages wait meanwhile. The pause ends when the broker stops.",
		status: http.StatusNoContent, errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *bridgeInput) (*struct{}, error) {
		return nil, api.withBridge(ctx, in, Bridges.Pause)
	})
	register(a, operation{
		id: "resumeBridge", method: http.MethodPost, path: "/bridges/{name}/resume", scope: ScopeAdmin, tag: "bridges",
		summary: "Resume forwarding", status: http.StatusNoContent, errors: []int{http.StatusNotFound},
	}, func(ctx context.Context, in *bridgeInput) (*struct{}, error) {
		return nil, api.withBridge(ctx, in, Bridges.Resume)
	})
	register(a, operation{
		id: "tryBridge", method: http.MethodPost, path: "/bridges/{name}/try", scope: ScopeAdmin, tag: "bridges",
		summary:     "Connect to the target now, and report the result",
		description: "A bridge whose target answers stays connected.",
		errors:      []int{http.StatusNotFound},
	}, func(ctx context.Context, in *bridgeInput) (*body[BridgeAttempt], error) {
		var result BridgeAttempt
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
