package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/logfile"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/adminauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/dashboard"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/metrics"
	"github.com/linnetmq/linnet/rest"
)

// auditLimits keep the audit log from filling the disk.
var auditLimits = logfile.Options{MaximumSize: 64 << 20, MaximumBackups: 10, Compress: true}

// admin is the management API of a broker; nil where it is off.
type admin struct {
	serving     chan struct{} // closed when the server serves
	handler     *rest.Handler
	page        *dashboard.Handler // serves the dashboard, and the API behind it
	audit       *logfile.File
	url         string
	dataDir     string
	secret      string
	secretIsNew bool // the secret was just generated
}

// prepareAdminAuth is the component of the management API's accounts and single sign-on.
func prepareAdminAuth(p *plan) startFunc {
	settings := &p.config.Admin
	if settings.Address == "" {
		return nil
	}
	a, err := adminauth.New(settings, p.log.Logger)
	if err != nil {
		p.report(err)
		return nil
	}
	p.warnings = append(p.warnings, a.Warnings(settings)...)
	return func() (running, error) {
		live, provider := adminauth.StartLive(a), p.config.Fingerprint("admin.oidc")
		p.broker.adminAuth = live
		reload := func(next *config.Config) (change, error) {
			if p.api == nil { // its credential files are damaged
				return change{}, nil
			}
			wanted := next.Fingerprint("admin.oidc")
			apply, err := live.Prepare(&next.Admin, wanted == provider, p.log.Logger)
			return change{commit: func() error { provider = wanted; return apply(p.api.handler) }}, err
		}
		return running{reload: reload, stop: neverFails(live.Stop), alarms: []alarms.Source{live.Alarms}, metrics: []prometheus.Collector{live}, manage: live.Manage}, nil
	}
}

// prepareAdmin is the component of the management API and the dashboard.
func prepareAdmin(p *plan) startFunc {
	cfg := p.config
	if cfg.Admin.Address == "" {
		return nil
	}
	p.inspect(func() {
		if a := cfg.Admin.Address; a != config.DefaultAdmin && cfg.AdminAt() == nil && !p.inUse {
			p.fail("admin.address", probePort(a))
		}
		for f := range datadir.Entries(datadir.Login) {
			p.fail("data_dir", f.Validate(f.Path(cfg.DataDir)))
		}
	})
	return func() (_ running, err error) {
		if p.api, err = p.startAdmin(); p.api == nil {
			return running{}, err
		}
		serve := func() func() { close(p.api.serving); return func() {} }
		// Streaming responses would delay a shutdown. Other requests are answered until the server closes its listeners.
		return running{serve: serve, quiesce: p.api.handler.Close, stop: p.api.Close}, nil
	}
}

// startAdmin adds the management API to a broker that is not serving yet. The process must hold the lock on
// the data directory.
func (in *instance) startAdmin() (*admin, error) {
	cfg, b, log, r := in.config, in.broker, in.log, in.reload
	srv := b.Server
	a := &admin{dataDir: cfg.DataDir, serving: make(chan struct{})}
	secret, made, keys, err := openLogins(cfg.DataDir)
	if err != nil { // MQTT clients are still served
		log.Error("management api disabled; fix its credential files and restart the broker", "err", err)
		b.shared.Handler = http.NotFoundHandler()
		return nil, datadir.Forget(cfg.DataDir)
	}
	var collectors []prometheus.Collector
	for _, c := range in.running {
		collectors = append(collectors, c.metrics...)
	}
	page, err := metrics.Handler(srv, cli.Release(), collectors...)
	if err != nil {
		return nil, err
	}
	if m := r.process.replica; m != nil && m.SecretIsNew() {
		made = true
	}
	a.secret, a.secretIsNew = secret, made
	if a.audit, err = logfile.Open(filepath.Join(cfg.DataDir, datadir.AuditFile), auditLimits); err != nil {
		return nil, err
	}
	own := listeners.NewMemory(config.TryID)
	if err := srv.AddListener(own); err != nil {
		return nil, errors.Join(err, a.audit.Close())
	}
	options := rest.Options{
		Server: srv, Secret: secret, Local: access.LocalRequests(log.Logger), From: listeners.ClientOf, Keys: keys,
		Version: cli.Release(), Metrics: r.process.replica.WithNodeMetrics(page), Profiles: profiles(), Connect: own.Dial,
		Audit:     slog.New(slog.NewJSONHandler(cli.PlainJSON(auditWriter{a.audit, log}), cli.LogOptions(slog.LevelInfo))),
		AuditFile: filepath.Join(cfg.DataDir, datadir.AuditFile),
	}
	options.Serving = a.serving
	for _, c := range in.running {
		if c.manage != nil {
			c.manage(&options)
		}
	}
	if a.handler, err = rest.New(options); err != nil {
		return nil, errors.Join(err, a.audit.Close())
	}
	if a.page, err = dashboard.New(dashboard.Options{API: a.handler, OIDC: b.adminAuth.OIDC(), Name: brokerName(cfg), Notebook: srv.Notebook(stores.LoginsNotebook)}); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	if err := a.listen(cfg, b); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// openLogins opens the API's secret and key files in the data directory.
func openLogins(dir string) (secret string, made bool, keys *rest.Keys, err error) {
	for f := range datadir.Entries(datadir.Login) {
		if err := datadir.OwnedByUs(f.Path(dir)); err != nil {
			return "", false, nil, err
		}
	}
	if secret, made, err = datadir.Secret(dir); err != nil {
		return "", false, nil, err
	}
	keys, err = rest.OpenKeys(filepath.Join(dir, datadir.KeysFile))
	return secret, made, keys, err
}

// brokerName distinguishes this broker from others. It is the same after a restart, and on all nodes
// of a cluster.
func brokerName(cfg *config.Config) string {
	if cfg.Cluster.Address != "" {
		return strings.Join(slices.Sorted(slices.Values(cfg.Cluster.Machines)), " ")
	}
	host, _ := os.Hostname() // "" if unknown
	path, err := filepath.Abs(cfg.DataDir)
	if err != nil {
		path = cfg.DataDir
	}
	return host + ":" + path
}

// listen binds the address, or shares that of a WebSocket listener. If the address is the default and is
// in use by another program, any free port will do: the commands find it through the data directory.
func (a *admin) listen(cfg *config.Config, b *broker) error {
	own := cfg.Admin.Listener()
	address, err := a.serve(cfg, &own, b)
	if err != nil {
		return fmt.Errorf("management API: %w; choose another address with --admin, or disable it with --admin off", err)
	}
	a.url, err = datadir.Announce(cfg.DataDir, address, acme.AdminCertificateFile(cfg))
	if host, _, err := net.SplitHostPort(address); !own.Secure() && (err != nil || !loopback.Host(host)) {
		b.log.Warn("management api is reachable from the network without encryption", "address", address, "key", "admin.tls")
	}
	if err != nil { // for example on a full disk; clients are still served
		b.log.Warn("commands cannot locate the management api through the data directory; pass --api", "url", a.url, "err", errors.Join(err, datadir.Forget(cfg.DataDir)))
	}
	return nil
}

// serve gives the handler a listener, and returns its address.
func (a *admin) serve(cfg *config.Config, own *config.Listener, b *broker) (address string, err error) {
	if shared := cfg.AdminAt(); shared != nil {
		b.shared.Handler = a.page
		for _, l := range b.Listeners() {
			if l.ID() == shared.ID {
				return l.Address(), nil
			}
		}
	}
	options, err := b.listenerConfig(cfg, own)
	if err != nil {
		return "", err
	}
	l := listeners.NewHTTP(config.AdminID, own.Address, options, a.page)
	err = b.AddListener(l)
	if err != nil && own.Address == config.DefaultAdmin {
		b.log.Warn("management api address is in use, using a free port instead", "address", own.Address, "err", err)
		l = listeners.NewHTTP(config.AdminID, freeLoopback, options, a.page)
		err = b.AddListener(l)
	}
	return l.Address(), err
}

const freeLoopback = "127.0.0.1:0"

// Close ends the API, after the server has closed its listeners.
func (a *admin) Close() error {
	a.handler.Close()
	if a.page != nil {
		a.page.Close()
	}
	return errors.Join(datadir.Forget(a.dataDir), a.audit.Close())
}

// line returns the banner line about the API. A new secret is shown only this once, and only on a terminal,
// never in a log. A container's terminal is also its log, so it gets a one-time password.
func (a *admin) line(dataDir string, terminal, inContainer bool) string {
	secret := "password"
	switch {
	case a.secretIsNew && terminal && inContainer:
		secret = "one-time password " + a.page.OneTimePassword(rest.AdminUser, a.secret, time.Hour) + " for the next hour, permanent one"
	case a.secretIsNew && terminal:
		secret = "new password " + a.secret
	case a.secretIsNew:
		secret = "new password"
	}
	return a.url + "   (user admin, " + secret + " in " + filepath.Join(dataDir, datadir.SecretFile) + ")"
}
