package replica

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/adminauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/rest"
)

// followerAPI is the management API of a follower. It relays connections to the leader. If no leader is
// reachable, it answers health and cluster requests itself and without delay, so that load balancers and
// operators learn what is wrong.
type followerAPI struct {
	gateway *gateway
	member  *Replica // nil on an edge node, which has no secret and no API keys
	config  *config.Config
	log     *slog.Logger
	acme    *acme.Manager
	conns   *Endpoints
	api     atomic.Pointer[localAPI]
	stalled atomic.Bool // the last connection to the leader has timed out

	mu        sync.Mutex
	ended     bool
	admin     config.Admin       // the current logins
	outdated  bool               // api has earlier ones
	server    *http.Server       // nil: not needed yet
	logins    *filewatch.Watcher // watches the files that api was created from; nil forces a rebuild
	announced bool               // the API's address was written to the data directory
}

// leaderDialTimeout is how long a request may wait for a connection to the leader.
const leaderDialTimeout = time.Second

func newFollowerAPI(g *gateway, m *Replica, o *Listeners) *followerAPI {
	never := make(chan struct{})
	return &followerAPI{gateway: g, member: m, config: o.Config, admin: o.Config.Admin, log: o.Log, acme: o.ACME, conns: newEndpoints(func() (bool, <-chan struct{}) { return false, never })}
}

// update applies changed accounts to later requests, and ends the sessions of the local API.
func (s *followerAPI) update(cfg *config.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !reflect.DeepEqual(s.admin, cfg.Admin) {
		s.admin, s.outdated = cfg.Admin, true
	}
}

// handle serves one connection.
func (s *followerAPI) handle(conn net.Conn) error {
	probe, client := s.gateway.peekProbe(new(s.config.Admin.Listener()), conn)
	if probe != nil { // on this port, it only checks that the process is alive
		return errors.Join(writeResponse(client, probe, http.StatusOK, "ok\n"), client.Close())
	}
	if s.member != nil && !awaitOwnTerm(s.gateway.relay.ctx, s.member.isUnconfirmedLeader) {
		return s.serveLocally(client)
	}
	ctx, cancel := context.WithTimeout(s.gateway.relay.ctx, leaderDialTimeout)
	node, leader, err := s.gateway.relay.dialLeader(ctx)
	cancel()
	if stalled := errors.Is(err, context.DeadlineExceeded); !s.stalled.Swap(stalled) && stalled {
		s.log.Warn("cluster leader is not responding; management api requests that need it will fail", "timeout", leaderDialTimeout.String())
	}
	if err == nil {
		return s.gateway.relay.connect(config.AdminID, client, node, leader)
	}
	return s.serveLocally(client)
}

// awaitOwnTerm waits while this node is elected but cannot serve yet, and returns false if that takes too long. If it
// lost its quorum instead, a request that it had relayed to itself would never get a response.
func awaitOwnTerm(ctx context.Context, unconfirmed func() (bool, <-chan struct{})) bool {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()
	for waits, changed := unconfirmed(); waits; waits, changed = unconfirmed() {
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (s *followerAPI) serveLocally(client net.Conn) error {
	if err := s.ensureLocalAPI(); err != nil {
		s.log.Error("cannot start local management api to report that the cluster has no leader", "err", err)
		return errors.Join(err, client.Close())
	}
	if !s.conns.deliver(config.AdminID, client) {
		return client.Close()
	}
	return nil
}

// announce writes the API's address to the data directory, where local commands look for it.
func (s *followerAPI) announce(address string) {
	if s.member == nil {
		return
	}
	s.announced = true
	url, err := datadir.Announce(s.config.DataDir, address, acme.AdminCertificateFile(s.config))
	if err == nil {
		var made bool
		_, made, err = datadir.Secret(s.config.DataDir) // commands recognize the directory by it; the cluster's secret may replace it
		if made {
			s.member.secretCreated.Store(true)
		}
	}
	if err != nil {
		s.log.Warn("commands cannot locate the management api through the data directory; pass --api", "url", url, "err", err)
	}
}

// ensureLocalAPI makes sure that a local API is running with the current secret and keys. The cluster's may
// have arrived since the last request.
func (s *followerAPI) ensureLocalAPI() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return net.ErrClosed
	}
	if s.server == nil {
		if err := s.serveLocked(); err != nil {
			return err
		}
	}
	if s.member == nil && (s.api.Load() == nil || s.outdated) {
		return s.openLocked(rand.Text(), nil) // nobody knows it, so only admin.users can log in
	}
	if s.member == nil || !s.outdated && s.logins != nil && !s.logins.CheckNow() {
		return nil
	}
	s.logins = nil
	in := func(name string) string { return filepath.Join(s.config.DataDir, name) }
	logins := filewatch.New(0, in(datadir.SecretFile), in(datadir.KeysFile))
	secret, _, err := datadir.Secret(s.config.DataDir)
	if err != nil {
		return err
	}
	keys, err := rest.ReadKeys(in(datadir.KeysFile))
	if err != nil {
		return err
	}
	if err := s.openLocked(secret, keys); err != nil {
		return err
	}
	s.logins = logins
	return nil
}

// serveLocked starts the HTTP server. s.mu must be held.
func (s *followerAPI) serveLocked() error {
	own := s.config.Admin.Listener()
	if shared := s.config.AdminAt(); shared != nil {
		own.ProxyTrusted = shared.ProxyTrusted
	}
	var secure *tls.Config
	if own.Secure() {
		certs, err := certificates.NewWithTickets(s.config, &own, nil, s.acme, func() {}, s.log)
		if err != nil {
			return err
		}
		secure = certs.Config()
	}
	trusted, err := own.TrustedProxies()
	if err != nil {
		return err
	}
	s.server = &http.Server{
		Handler: http.HandlerFunc(s.answer), ReadHeaderTimeout: 10 * time.Second, ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug),
		ConnContext: listeners.ConnContext(trusted...),
	}
	s.server.SetKeepAlivesEnabled(false) // the next request may be for the leader
	listener := s.conns.Open(config.AdminID)
	if secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	server := s.server
	s.gateway.wg.Go(func() { _ = server.Serve(listener) }) // ends with close
	return nil
}

// answer responds to a request that is not relayed.
func (s *followerAPI) answer(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/healthz" && s.config.AdminAt() != nil:
		if !s.gateway.passesHealthCheck(r) {
			writeProblem(w, http.StatusServiceUnavailable, s.gateway.whyUnavailable())
		}
	case isFromDashboard(r): // as plain text, which the page treats like a proxy's error: it waits, and keeps its login
		http.Error(w, "this node cannot reach a cluster leader", http.StatusServiceUnavailable)
	case s.member != nil:
		s.api.Load().ServeHTTP(w, r)
	case isAboutNode(r):
		serveEdgeLogin(s.api.Load(), w, r)
	case r.URL.Path != "/healthz":
		writeProblem(w, http.StatusServiceUnavailable, s.gateway.whyUnavailable())
	}
}

// isFromDashboard reports whether a request needs the dashboard's logins, which only the leader can verify.
func isFromDashboard(r *http.Request) bool {
	return r.URL.Path == "/login" || strings.HasPrefix(r.URL.Path, "/api/") && strings.Contains(r.Header.Get("Cookie"), "linnet_")
}

// openLocked creates the API, replacing any previous one. s.mu must be held.
func (s *followerAPI) openLocked(secret string, keys *rest.Keys) error {
	settings := s.admin
	settings.OIDC = config.OIDC{} // only the leader contacts the identity provider
	logins, err := adminauth.New(&settings, s.log)
	if err != nil {
		return err
	}
	options := rest.Options{
		Logger: s.log, Secret: secret, Local: access.LocalRequests(s.log), From: listeners.ClientOf, Keys: keys, Version: cli.Release(),
		Cluster: s.member.ClusterAPI(nil), Metrics: s.gateway.metrics,
	}
	s.gateway.manageNode(&options)
	logins.Manage(&options)
	api, err := newLocalAPI(&options)
	if err != nil {
		return err
	}
	s.api.Swap(api).close()
	s.outdated = false
	return nil
}

// responseGrace is how long close waits for responses, such as that to the reload which has caused it.
const responseGrace = 250 * time.Millisecond

// close ends what begin started.
func (s *followerAPI) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	close(s.conns.ended)
	if s.server != nil {
		ctx, cancel := context.WithTimeout(context.Background(), responseGrace)
		defer cancel()
		_ = s.server.Shutdown(ctx) // Close handles the rest
		_ = s.server.Close()       // it closes the connections
	}
	s.api.Load().close()
	if s.announced {
		_ = datadir.Forget(s.config.DataDir) // the leader writes it again
	}
}
