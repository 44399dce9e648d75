package rest

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// healthView reports whether the broker is ready for clients.
type healthView struct {
	Ready   bool     `json:"ready"`
	Reasons []string `json:"reasons" nullable:"false" doc:"Why the node is not ready."`
	// Warnings do not affect readiness.
	Warnings []string `json:"warnings" nullable:"false" doc:"Problems that do not affect readiness, such as an unreachable user database."`
	Alarms   []string `json:"alarms" nullable:"false" doc:"The names of the active alarms, most severe first. See listAlarms for details."`
}

// levelSetting is the log level.
type levelSetting struct {
	Level string `json:"level" enum:"debug,info,warn,error"`
}

type levelInput struct{ Body levelSetting }

// configView is the active configuration, without secrets.
type configView struct {
	Config any `json:"config"`
}

// nodeAPI implements the operations for this node: health, configuration, restarts and backups.
type nodeAPI struct {
	server  *mqtt.Server
	options *Options
	done    <-chan struct{} // closed when the Handler closes
}

func (api *nodeAPI) register(a huma.API) {
	register(a, operation{
		id: "getNode", method: http.MethodGet, path: "/node", scope: apitypes.ScopeInspect, tag: "node", summary: "Get information about this node",
	}, api.getNode)
	register(a, operation{
		id: "getHealth", method: http.MethodGet, path: "/health", scope: apitypes.ScopeMetrics, tag: "node",
		summary: "Check whether the node is ready, and if not, why",
	}, func(ctx context.Context, _ *struct{}) (*body[healthView], error) {
		return respond(api.health(ctx)), nil
	})
	register(a, operation{
		id: "getConfig", method: http.MethodGet, path: "/config", scope: apitypes.ScopeAdmin, tag: "node",
		summary: "Get the active configuration", description: "Secrets are omitted.",
	}, func(context.Context, *struct{}) (*body[configView], error) {
		if api.options.Config != nil {
			return respond(configView{api.options.Config()}), nil
		}
		return respond(configView{api.server.Options()}), nil
	})
	register(a, operation{
		id: "reload", method: http.MethodPost, path: "/reload", scope: apitypes.ScopeAdmin, tag: "node", asks: true,
		summary: "Reload the configuration", description: "If the reload fails, the active configuration is unchanged.", errors: []int{http.StatusConflict, http.StatusNotImplemented},
	}, api.reload)
	api.alarmOperations(a)
	api.restartOperations(a)
	api.levelOperations(a)
	api.backupOperations(a)
	api.backupFileOperations(a)
	api.storeOperations(a)
}

func (api *nodeAPI) levelOperations(a huma.API) {
	setting := &editable{version: func(huma.Context) (string, error) {
		if api.options.LogLevel == nil {
			return "", nil
		}
		return api.options.LogLevel.Level().String(), nil
	}}
	register(a, operation{
		id: "getLogLevel", method: http.MethodGet, path: "/log-level", scope: apitypes.ScopeInspect, tag: "node",
		summary: "Get the log level", errors: []int{http.StatusNotImplemented}, edits: setting,
	}, func(context.Context, *struct{}) (*body[levelSetting], error) {
		if api.options.LogLevel == nil {
			return nil, huma.Error501NotImplemented("this server's log level cannot be changed")
		}
		return respond(levelSetting{strings.ToLower(api.options.LogLevel.Level().String())}), nil
	})
	register(a, operation{
		id: "setLogLevel", method: http.MethodPut, path: "/log-level", scope: apitypes.ScopeAdmin, tag: "node",
		summary: "Set the log level until the next reload or restart", errors: []int{http.StatusNotImplemented}, edits: setting,
	}, func(ctx context.Context, in *levelInput) (*body[levelSetting], error) {
		if api.options.LogLevel == nil {
			return nil, huma.Error501NotImplemented("this server's log level cannot be changed")
		}
		addAudit(ctx, slog.String("level", in.Body.Level))
		var level slog.Level
		if err := level.UnmarshalText([]byte(in.Body.Level)); err != nil {
			return nil, huma.Error422UnprocessableEntity(err.Error())
		}
		api.options.LogLevel.Set(level)
		return respond(in.Body), nil
	})
}

type reloadInput struct {
	Override bool `query:"override" doc:"Use the files that a reload refuses as they are, or else those that it reports as outdated. This reverts the changes that they have missed."`
}

func (api *nodeAPI) reload(ctx context.Context, in *reloadInput) (*body[apitypes.Reloaded], error) {
	if api.options.Reload == nil {
		return nil, huma.Error501NotImplemented("this server cannot reload its configuration; restart it instead")
	}
	done, err := api.options.Reload(WithOverride(ctx, in.Override))
	if err != nil {
		return nil, reloadProblem(err)
	}
	return respond(done), nil
}

type nodeInput struct {
	Scope string `query:"scope" enum:"leader,node" default:"leader" doc:"In a cluster, whether to describe the leader, or the node that you are connected to. Only the leader lists listeners."`
}

func (api *nodeAPI) getNode(ctx context.Context, in *nodeInput) (*body[apitypes.Node], error) {
	if gateway := api.options.GatewayNode; gateway != nil && in.Scope == "node" {
		switch node, err := gateway(ctx); {
		case err != nil:
			return nil, huma.Error503ServiceUnavailable(err.Error())
		case node != nil:
			return respond(*node), nil
		}
	}
	return respond(api.node()), nil
}

func (api *nodeAPI) node() apitypes.Node {
	v := DescribeProcess(api.options.Version, api.server.Stats().Started)
	v.Store = api.options.StoreOrigin
	for _, l := range api.server.Listeners() {
		view := apitypes.Listener{ID: l.ID(), Protocol: l.Protocol(), Address: l.Address()}
		if api.options.Expires != nil {
			view.CertificateExpires = api.options.Expires(l.ID())
		}
		v.Listeners = append(v.Listeners, view)
	}
	return v
}

// notReady returns the reasons why the broker is not ready for clients.
func (api *nodeAPI) notReady() []string {
	reasons := []string{}
	select {
	case <-api.done:
		reasons = append(reasons, "the server is shutting down")
	default:
	}
	if api.options.Away != "" {
		reasons = append(reasons, api.options.Away)
	}
	if err := api.server.Crowded(); err != nil {
		reasons = append(reasons, "new clients are refused: "+err.Error())
	}
	if api.options.NotReady != nil {
		reasons = append(reasons, api.options.NotReady()...)
	}
	return reasons
}

// healthz is the liveness probe.
func (api *nodeAPI) healthz(w http.ResponseWriter, _ *http.Request) {
	writeText(w, http.StatusOK, "ok\n")
}

// readyz is the readiness probe. It needs no login, so it gives no reasons; getHealth does.
func (api *nodeAPI) readyz(w http.ResponseWriter, r *http.Request) {
	if leader, ok := api.options.Cluster.(ClusterShedder); ok && leader.Sheds(r.Context()) || len(api.notReady()) > 0 {
		writeText(w, http.StatusServiceUnavailable, "not ready\n")
		return
	}
	writeText(w, http.StatusOK, "ready\n")
}

// reloadProblem is the response if the configuration on disk cannot be applied. The request itself is valid.
func reloadProblem(err error) error {
	if question, ok := errors.AsType[*Unconfirmed](err); ok {
		return question
	}
	if errors.Is(err, ErrNotReplicated) {
		return problemOf(err)
	}
	return huma.Error409Conflict(err.Error())
}

// DescribeProcess returns the information about this process, without its listeners.
func DescribeProcess(version string, started time.Time) apitypes.Node {
	v := apitypes.Node{
		Version: version, GoVersion: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		PID: os.Getpid(), CPUs: runtime.GOMAXPROCS(0), Started: started, Listeners: []apitypes.Listener{},
	}
	v.Hostname, _ = os.Hostname() // "" on error
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				v.Revision = s.Value
			}
		}
	}
	return v
}

type overrideKey struct{}

// WithOverride returns the context for a reload. With override, a cluster node commits its whole files, and not only their edits.
func WithOverride(ctx context.Context, override bool) context.Context {
	return context.WithValue(ctx, overrideKey{}, override)
}

// Overrides returns the argument of WithOverride, or false.
func Overrides(ctx context.Context) bool { return ctx.Value(overrideKey{}) == true }
