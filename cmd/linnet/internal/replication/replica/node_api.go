package replica

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Reloads, restarts, upgrades and requests with scope=node are about the node that receives them. The node cannot pick them out of
// a connection that it relays, which may be encrypted. So the leader authenticates and audits them like any request,
// and passes them back, as HTTP over cluster.CallBack. Without a leader, followerAPI answers them.

// ReloadRequest asks a follower or an edge node to reload. The receiver must call Reply once.
type ReloadRequest struct {
	Override bool // see rest.WithOverride
	Reset    bool // see Configuration.ResetProposal
	// Compared, if set, asks only for the differences from the node's files. A data node calls it before Reply.
	Compared func(config.Drift)
	// Proposed, if set, asks only for what a reload would propose. A data node with valid files calls it before Reply.
	Proposed func(Proposal)
	Reply    func(apitypes.Reloaded, error)
}

// Reloads delivers the reload requests of the management API.
func (g *gateway) Reloads() <-chan ReloadRequest { return g.reloads }

// reloadWait is how long a reload request waits for an earlier reload to finish.
const reloadWait = 10 * time.Second

// reload implements rest.Options.Reload.
func (g *gateway) reload(ctx context.Context) (apitypes.Reloaded, error) {
	return g.request(ctx, ReloadRequest{Override: rest.Overrides(ctx)})
}

func (g *gateway) resetToFiles(ctx context.Context) (apitypes.Reloaded, error) {
	return g.request(ctx, ReloadRequest{Reset: true})
}

func (g *gateway) differences(ctx context.Context) (d *config.Drift, err error) {
	_, err = g.request(ctx, ReloadRequest{Compared: func(found config.Drift) { d = &found }})
	return d, err
}

func (g *gateway) proposal(ctx context.Context) (p *Proposal, err error) {
	_, err = g.request(ctx, ReloadRequest{Override: rest.Overrides(ctx), Proposed: func(found Proposal) { p = &found }})
	return p, err
}

// RelayedProposal returns what a reload of the follower that has relayed a request would propose. It is nil if no data node
// has relayed it, or if that node's files are invalid.
func RelayedProposal(ctx context.Context) (*Proposal, error) {
	return passBack(http.MethodGet, "/proposal", func(context.Context) (*Proposal, error) { return nil, nil })(ctx)
}

// RelayedDifferences returns the differences from the files of the follower that has relayed a request, or nil if none has.
func RelayedDifferences(ctx context.Context) (*config.Drift, error) {
	return passBack(http.MethodGet, "/differences", func(context.Context) (*config.Drift, error) { return nil, nil })(ctx)
}

// PassBackReset is like PassBackRelayed for a reset to the deployed files.
func PassBackReset(local func(context.Context) (apitypes.Reloaded, error)) func(context.Context) (apitypes.Reloaded, error) {
	return passBack(http.MethodPost, "/reset", local)
}

// request delivers a request, and waits for the reply.
func (g *gateway) request(ctx context.Context, r ReloadRequest) (done apitypes.Reloaded, err error) {
	ctx, cancel := context.WithTimeout(ctx, reloadWait)
	defer cancel()
	finished := make(chan struct{})
	r.Reply = func(result apitypes.Reloaded, e error) { done, err = result, e; close(finished) }
	select {
	case g.reloads <- r:
		<-finished
		return done, err
	case <-ctx.Done():
		return done, ErrChangingRole
	}
}

// serveCallbacks answers the requests that the leader passes back, until the node is closed.
func (g *gateway) serveCallbacks(from net.Listener, metrics http.Handler) {
	g.reloads, g.metrics = make(chan ReloadRequest), metrics
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", metrics)
	mux.HandleFunc("GET "+refusalPath, g.answerRefusal)
	mux.Handle("GET /node", callbackHandler(g.describeNode))
	mux.Handle("POST /reload", callbackHandler(g.reload))
	mux.Handle("GET /differences", callbackHandler(g.differences))
	mux.Handle("GET /proposal", callbackHandler(g.proposal))
	mux.Handle("POST /reset", callbackHandler(g.resetToFiles))
	mux.Handle("POST /restart", callbackHandler(g.restart))
	mux.Handle("POST /upgrade", callbackHandler(g.upgrade))
	server := &http.Server{Handler: mux, ReadHeaderTimeout: relayTimeout, ErrorLog: slog.NewLogLogger(&switchingHandler{to: &g.log}, slog.LevelDebug)}
	g.wg.Go(func() {
		_ = server.Serve(from) // ends with the node
		_ = server.Close()
	})
}

// isRelayed reports whether another node has relayed the request that has this context.
func isRelayed(ctx context.Context) bool {
	_, relayed := ctx.Value(http.LocalAddrContextKey).(relayedAddr)
	return relayed
}

const (
	callbackTimeout  = time.Minute
	maxCallbackBytes = 16 << 20
)

var errNoCallback = errors.New("the node's release does not support this request")

// callBack sends a request to the node that has relayed the request with this context, and returns the response's body.
func callBack(ctx context.Context, method, path string) ([]byte, error) {
	from, _ := ctx.Value(http.LocalAddrContextKey).(relayedAddr)
	if from.via == nil {
		return nil, errors.New("no node has relayed this request")
	}
	ctx, cancel := context.WithTimeout(ctx, callbackTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "http://node.invalid"+path, nil)
	if err != nil {
		return nil, err
	}
	if rest.Overrides(ctx) {
		request.URL.RawQuery = "override"
	}
	conn, err := cluster.CallBack(from.via)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if err := request.Write(conn); err != nil {
		return nil, fmt.Errorf("pass the request to the node: %w", err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	if err != nil {
		return nil, fmt.Errorf("read the node's response: %w", err)
	}
	defer response.Body.Close() //nolint:errcheck // read-only, so the error does not matter
	body, err := io.ReadAll(io.LimitReader(response.Body, maxCallbackBytes))
	if err == nil && response.StatusCode == http.StatusServiceUnavailable {
		err = unavailableError(strings.TrimSpace(string(body)))
	}
	if err == nil && response.StatusCode == http.StatusNotFound {
		err = errNoCallback
	}
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New(strings.TrimSpace(string(body)))
	}
	return body, err
}

// RelayedByFollower reports whether a request about the node that receives it is about another node than this one.
func RelayedByFollower(ctx context.Context) bool {
	from, relayed := ctx.Value(http.LocalAddrContextKey).(relayedAddr)
	return relayed && !from.own
}

// passBack returns an operation that runs on the node that has relayed a request, and otherwise calls local. A new
// leader relays to itself until its broker listens, and those connections outlast its role as a follower.
func passBack[T any](method, path string, local func(context.Context) (T, error)) func(context.Context) (T, error) {
	return func(ctx context.Context) (result T, err error) {
		if !RelayedByFollower(ctx) {
			return local(ctx)
		}
		body, err := callBack(ctx, method, path)
		if err == nil {
			err = json.Unmarshal(body, &result)
		}
		return result, err
	}
}

// callbackHandler answers the requests of passBack.
func callbackHandler[T any](operation func(context.Context) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch result, err := operation(rest.WithOverride(r.Context(), r.URL.Query().Has("override"))); {
		case errors.Is(err, rest.ErrNotReplicated):
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case err != nil:
			http.Error(w, err.Error(), http.StatusConflict)
		default:
			_ = json.NewEncoder(w).Encode(result) // the leader may have gone
		}
	}
}
