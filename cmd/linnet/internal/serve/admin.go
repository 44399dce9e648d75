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

	"github.com/linnetmq/linnet/cmd/linnet/internal/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/adminauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/logfile"
	"github.com/linnetmq/linnet/cmd/linnet/internal/stores"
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
	handler     *rest.Handler
	page        *dashboard.Handler // serves the dashboard, and the API behind it
	audit       *logfile.File
	url         string
	dataDir     string
	secret      string
	secretIsNew bool // the secret was just generated
}

// managed is a component that the management API exposes.
type managed interface {
	// Manage adds the component to the API's options.
	Manage(o *rest.Options)
}

// openAdminAuth sets up the logins of the management API.
func (in *instance) openAdminAuth() (err error) {
	settings := &in.config.Admin
	if settings.Address == "" {
		settings = &config.Admin{} // without the API, no file is read and no provider is polled
	}
	if in.broker.adminAuth, err = adminauth.New(settings, in.log.Logger); err == nil {
		in.stopOnClose(in.broker.adminAuth.Start())
	}
	return err
}

// startAdmin adds the management API to a broker that is not serving yet. The process must hold the lock on
// the data directory.
func startAdmin(cfg *config.Config, b *broker, log *logs, r *reloader, alarms *alarms.List) (*admin, error) {
	srv := b.Server
	a := &admin{dataDir: cfg.DataDir}
	if cfg.Admin.Address == "" {
		return nil, datadir.Forget(cfg.DataDir)
	}
	secret, made, keys, err := openLogins(cfg.DataDir)
	if err != nil { // MQTT clients are still served
		log.Error("management api disabled; fix its credential files and restart the broker", "err", err)
		b.shared.Handler = http.NotFoundHandler()
		return nil, datadir.Forget(cfg.DataDir)
	}
	refused := bridges.Refused{Bridges: b.bridges, Rules: b.rules, Webhooks: b.webhooks}
	collectors := append(stores.Collectors(srv.Options().Store), r.metrics.total, r.metrics.last, b.webhooks, b.bridges, b.rules, b.sources, b.births, refused, b.certs, alarms)
	collectors = append(collectors, b.access.Collectors()...)
	collectors = append(collectors, b.adminAuth.Collectors()...)
	if b.members != nil {
		collectors = append(collectors, b.members)
	}
	collectors = append(collectors, &b.handshakes, b.backups, b.acme, stores.Disk(cfg.DataDir))
	if r.process != nil {
		collectors = append(collectors, r.process.starts)
		if r.process.replica != nil {
			collectors = append(collectors, r.process.replica)
		}
	}
	page, err := metrics.Handler(srv, cli.Release(), append(collectors, b.tracing.collectors()...)...)
	if err != nil {
		return nil, err
	}
	if m := r.replica(); m != nil && m.SecretIsNew() {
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
		Version: cli.Release(), Metrics: r.replica().WithNodeMetrics(page), Profiles: profiles(), Connect: own.Dial,
		Audit:  slog.New(slog.NewJSONHandler(cli.PlainJSON(a.audit), cli.LogOptions(slog.LevelInfo))),
		Alarms: alarms, Payloads: &b.payloads, AuditFile: filepath.Join(cfg.DataDir, datadir.AuditFile),
	}
	b.adminAuth.Manage(&options)
	rules := &listFile{reloader: r, bridges: b.bridges}
	for _, part := range []managed{log, b.access, b.certs, b.bridges, b.rules, b.sources, refused, stores.Managed(cfg, srv.Options().Store), b.backups, b.files, r, rules, b.members} {
		part.Manage(&options)
	}
	if a.handler, err = rest.New(options); err != nil {
		return nil, errors.Join(err, a.audit.Close())
	}
	b.members.SetAPI(a.handler)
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
	for _, name := range []string{datadir.SecretFile, datadir.KeysFile} {
		if err := datadir.OwnedByUs(filepath.Join(dir, name)); err != nil {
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
	options, err := b.listenerConfig(own)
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

// EndStreams ends streaming responses, which would delay a shutdown. The API keeps answering until the server
// has closed its listeners.
func (a *admin) EndStreams() {
	if a != nil {
		a.handler.Close()
	}
}

// Close ends the API, after the server has closed its listeners.
func (a *admin) Close() error {
	if a == nil {
		return nil
	}
	a.handler.Close()
	if a.page != nil {
		a.page.Close()
	}
	return errors.Join(datadir.Forget(a.dataDir), a.audit.Close())
}

// line returns the banner line about the API. A new secret is shown only this once, and only on a terminal,
// never in a log.
func (a *admin) line(dataDir string, terminal bool) string {
	secret := "password"
	switch {
	case a.secretIsNew && terminal:
		secret = "new password " + a.secret
	case a.secretIsNew:
		secret = "new password"
	}
	return a.url + "   (user admin, " + secret + " in " + filepath.Join(dataDir, datadir.SecretFile) + ")"
}
