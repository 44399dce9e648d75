package serve

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/adminauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/members"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/cmd/linnet/internal/stores"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// checker collects errors and warnings about the files, ports and certificates that a configuration refers
// to.
type checker struct {
	cfg            *config.Config
	errs, warnings []string
	notes          []string // printed if the configuration is valid
	now            time.Time
}

// CheckConfig checks a configuration and prints the result. Warnings alone do not cause an error.
func CheckConfig(std cli.Streams, name string, environ []string) error {
	if name == "" {
		cli.Eprintf(std.Err, "%s\n", describeSource(migrate.FileVariable(environ)))
	}
	cfg, err := migrate.LoadAndValidate(name, environ)
	if err != nil {
		return err
	}
	c := &checker{cfg: cfg, now: time.Now(), warnings: cfg.Warnings()}
	for _, name := range config.IgnoredPorts(environ) {
		c.warn(name, "this variable has no effect; set the port as part of an address, as in LINNET_LISTENERS_0_ADDRESS=:1884")
	}
	c.examine(cfg)
	if im := cfg.Imported; im != nil {
		c.warnings = append(c.warnings, im.StartupWarnings(cfg)...)
		if stores.Imports(cfg) {
			c.warnings = append(c.warnings, im.Unstored...)
		}
		for _, text := range im.Lost {
			cli.Eprintf(std.Err, "no equivalent: %s\n", text)
		}
	}
	tables, ambiguous := bridges.DescribeTables(cfg)
	c.warnings = append(c.warnings, ambiguous...)
	for _, w := range c.warnings {
		cli.Eprintf(std.Err, "warning: %s\n", w)
	}
	if err := c.err(); err != nil {
		return err
	}
	return std.Print(strings.Join(append(slices.Concat(tables, c.notes), "the configuration is valid\n"), "\n"))
}

// describeSource describes what is checked when no file is given, and suggests a file that may have been
// meant.
func describeSource(variable string) string {
	if variable != "" {
		return "checked: " + variable + " (from LINNET_CONFIG)"
	}
	text := "checked: the defaults and the environment, because no file was given"
	for _, name := range []string{"linnet.yaml", "linnet.yml", "/etc/linnet/linnet.yaml"} {
		if _, err := os.Stat(name); err == nil {
			return text + "; to check the existing file, run: linnet config check " + name
		}
	}
	return text
}

// CheckFiles examines the files that a configuration names.
func CheckFiles(cfg *config.Config) error {
	c := checker{cfg: cfg}
	c.files(cfg)
	return c.err()
}

// err returns all errors as one, or nil.
func (c *checker) err() error {
	if len(c.errs) == 0 {
		return nil
	}
	return c.cfg.WithPathHint(errors.New(strings.Join(c.errs, "\n  ")))
}

// fail records an error. Each of its lines becomes a separate entry.
func (c *checker) fail(key string, err error) {
	for line := range strings.SplitSeq(err.Error(), "\n") {
		c.errs = append(c.errs, c.cfg.KeyError(key, errors.New(line)).Error())
	}
}

func (c *checker) warn(key, format string, args ...any) {
	c.warnings = append(c.warnings, key+": "+fmt.Sprintf(format, args...))
}

func (c *checker) examine(cfg *config.Config) {
	running := c.dataDir(cfg.DataDir)
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		key := fmt.Sprintf("listeners[%d]", i)
		if l.Secure() {
			c.certificates(key+".tls", l)
		}
		if !running {
			c.address(key+".address", l)
		}
		if l.ForClients() && cfg.AnonymousAt(l) == config.Everybody {
			c.warn(key, "anyone can connect without credentials")
		}
	}
	if admin := cfg.Admin.Listener(); admin.Secure() {
		c.certificates("admin.tls", &admin)
	}
	c.acme(cfg, running)
	c.names(cfg)
	if err := access.CheckInitialUsers(cfg); err != nil {
		c.warn("access.initial_users_file", "the broker will not start with a new user database; fix the file, or remove this setting: %v", err)
	}
	if err := access.CheckDynamicSecurity(cfg); err != nil {
		c.warn("access.dynamic_security.import", "the broker will not start unless it has imported this file before: %v", err)
	}
	c.webhooks(cfg)
	c.files(cfg)
	if a := cfg.Admin.Address; a != "" && a != config.DefaultAdmin && cfg.AdminAt() == nil && !running {
		c.port("admin.address", a)
	}
	if _, err := limits.OpenBans(filepath.Join(cfg.DataDir, datadir.BansFile)); err != nil {
		c.fail("data_dir", err)
	}
	if cfg.Log.Output != "off" && cfg.Imported == nil { // openLogs can do without another broker's log file
		c.writable("log.file", cfg.Log.File)
	}
	if dir := cfg.Backups.Directory; dir != "" {
		c.writable("backups.directory", filepath.Join(dir, "NAME"))
	}
	c.writable("profile.cpu_file", cfg.Profile.CPUFile)
	c.writable("profile.memory_file", cfg.Profile.MemoryFile)
}

// webhooks looks for webhooks that are meant to post messages, and never do.
func (c *checker) webhooks(cfg *config.Config) {
	for i := range cfg.Webhooks {
		w, key := &cfg.Webhooks[i], config.Element("webhooks", i)
		switch published := slices.Contains(w.Events, "published"); {
		case len(w.Filters) > 0 && len(w.Events) > 0 && !published:
			c.warn(key+".filters", "no messages will be sent; add published to events")
		case len(w.Filters) == 0 && published:
			c.warn(key+".events", "no messages will be sent; list their topics in filters, such as [alarm/#]")
		}
	}
}

// names warns about ACLs for usernames that nothing authenticates.
func (c *checker) names(cfg *config.Config) {
	warn := func(key, file string) {
		if file != "" && !cfg.DefinesUsers() {
			c.warn(key, "usernames are not authenticated, so any client can claim the permissions of a user in this file; add access.password_file or another authentication backend")
		}
	}
	warn("access.acl_file", cfg.Access.ACLFile)
	if cfg.Access.UserDatabase && !cfg.DefinesUsers() {
		c.warn("access.order.users", "usernames are not authenticated, so any client can claim the permissions of a user in the user database; list user_database here")
	}
	for i := range cfg.Listeners {
		warn(fmt.Sprintf("listeners[%d].acl_file", i), cfg.Listeners[i].ACLFile)
	}
}

// certificateFiles reads the certificates of the listeners and the cluster.
func (c *checker) certificateFiles(cfg *config.Config) {
	load := func(key string, l config.Listener) {
		if !l.Secure() {
			return
		}
		if source, err := certificates.Load(&l, nil, slog.New(slog.DiscardHandler)); err != nil {
			c.fail(key, err)
		} else if err := certificates.CheckCRLs(source); err != nil {
			c.warn(key+".crl_file", "%v", err)
		}
	}
	for i, l := range cfg.Listeners {
		load(fmt.Sprintf("listeners[%d].tls", i), l)
	}
	load("admin.tls", cfg.Admin.Listener())
	acme.CheckFiles(cfg, c.fail)
	if cfg.Cluster.Address != "" {
		if _, err := replica.Options(cfg); err != nil {
			c.fail("cluster", err)
		}
	}
	if cfg.Cluster.IsEdge() {
		if _, err := replica.EdgeOptions(cfg); err != nil {
			c.fail("cluster", err)
		}
	}
}

// files reads the files of certificates, users, rules and secrets, as startup would.
func (c *checker) files(cfg *config.Config) {
	c.certificateFiles(cfg)
	if _, err := members.Identity(&cfg.Members); err != nil {
		c.fail("members", err)
	}
	warnings, err := access.Check(cfg)
	c.warnings = append(c.warnings, warnings...)
	if err != nil {
		c.errs = append(c.errs, strings.Split(err.Error(), "\n")...) // each names its file
	}
	for _, file := range access.Exposed(cfg) {
		c.warn("access", "%s contains credentials and is readable by all users of this host; run chmod o= %s", file, file)
	}
	warnings, err = adminauth.Check(&cfg.Admin)
	c.warnings = append(c.warnings, warnings...)
	if err != nil {
		c.errs = append(c.errs, err.Error())
	}
	if _, err := cfg.Store.RedisURL.Reveal(); err != nil {
		c.fail("store.redis_url_file", err)
	}
	if _, err := cfg.Mail.Password.Reveal(); err != nil {
		c.fail("alarms.mail.password_file", err)
	}
	if _, err := cfg.AlarmWebhook.Secret.Reveal(); err != nil {
		c.fail("alarms.webhook.secret_file", err)
	}
	if _, err := config.HeaderOf(cfg.AlarmWebhook.Header); err != nil {
		c.fail("alarms.webhook.header", err)
	}
	if stores.Imports(cfg) {
		c.readable("store.mosquitto_db", cfg.Store.MosquittoDB)
	}
	if _, err := config.HeaderOf(cfg.Tracing.Header); err != nil {
		c.fail("tracing.header", err)
	}
	for key, t := range map[string]*config.ClientTLS{"tracing": &cfg.Tracing.TLS, "alarms.mail": &cfg.Mail.TLS, "alarms.webhook": &cfg.AlarmWebhook.TLS} {
		if _, err := t.Load(); err != nil {
			c.fail(key, err)
		}
	}
	if _, err := cfg.PayloadChoices(); err != nil {
		c.errs = append(c.errs, err.Error())
	}
	if err := bridges.Check(cfg); err != nil {
		c.errs = append(c.errs, strings.Split(err.Error(), "\n")...) // each names its key
	}
}

// dataDir checks the data directory, and reports whether a broker uses it. It
// creates nothing.
func (c *checker) dataDir(path string) (running bool) {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		c.writable("data_dir", path)
		return false
	}
	data, err := datadir.Open(path)
	if err == nil {
		if err := data.Close(); err != nil {
			c.fail("data_dir", err)
		}
		return false
	}
	if !errors.Is(err, datadir.ErrLocked) {
		c.fail("data_dir", err)
		return false
	}
	c.warn("data_dir", "%s is in use by %s, so addresses were not checked", path, datadir.Holder(filepath.Join(path, "lock")))
	return true
}

// readable checks whether a file can be read.
func (c *checker) readable(key, path string) {
	f, err := os.Open(path)
	if err == nil {
		err = f.Close()
	}
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; make it readable by the user that runs Linnet", err)
	}
	if err != nil {
		c.fail(key, err)
	}
}

// writable checks whether a file or directory could be created. It leaves
// nothing behind.
func (c *checker) writable(key, path string) {
	if path == "" {
		return
	}
	dir := filepath.Dir(path)
	for {
		info, err := os.Stat(dir)
		if err == nil && !info.IsDir() {
			c.fail(key, fmt.Errorf("%s is not a directory; choose another path", dir))
			return
		}
		if err == nil {
			break
		}
		if up := filepath.Dir(dir); up != dir {
			dir = up
			continue
		}
		c.fail(key, err)
		return
	}
	probe, err := os.CreateTemp(dir, ".linnet-check-*")
	if err != nil {
		c.fail(key, fmt.Errorf("cannot create %s: %w; make %s writable for this user, or choose another path", path, cli.PlainPath(err), dir))
		return
	}
	if err := errors.Join(probe.Close(), os.Remove(probe.Name())); err != nil {
		c.fail(key, err)
	}
}

// address checks a listener's address.
func (c *checker) address(key string, l *config.Listener) {
	if l.Protocol == config.Unix {
		c.writable(key, l.Address)
		return
	}
	if l.OverUDP() {
		c.udpPort(key, l.Address)
		return
	}
	c.port(key, l.Address)
}

// port tries to listen.
func (c *checker) port(key, address string) {
	ln, err := new(net.ListenConfig).Listen(context.Background(), "tcp", address)
	if err != nil {
		c.fail(key, fmt.Errorf("%w; choose another address, or stop the process that is using it", err))
		return
	}
	ln.Close()
}

// certificates checks the dates of a listener's certificates.
func (c *checker) certificates(key string, l *config.Listener) {
	if !l.TLS.ACME.Enabled() {
		c.chain(key+".cert_file", l.TLS.CertFile, l.TLS.CAFile)
	}
	for i, other := range l.TLS.Others {
		c.chain(fmt.Sprintf("%s.certificates[%d].cert_file", key, i), other.CertFile, l.TLS.CAFile)
	}
	if l.TLS.VerifyClient != "" {
		c.dates(key+".client_ca_file", l.TLS.CAFile, pemfile.Certificates(l.TLS.CAFile))
	}
}

// chain checks a certificate and its chain. It assumes that clients trust the system's CAs, the root
// certificates in the same directory, and the CA for client certificates.
func (c *checker) chain(key, file, authorities string) {
	sent := pemfile.Certificates(file)
	c.dates(key, file, sent)
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	candidates := []string{authorities}
	for _, ending := range []string{"*.pem", "*.crt"} {
		beside, _ := filepath.Glob(filepath.Join(filepath.Dir(file), ending)) // the pattern is valid
		candidates = append(candidates, beside...)
	}
	for _, name := range candidates {
		for _, a := range pemfile.Certificates(name) {
			if a.IsCA && bytes.Equal(a.RawIssuer, a.RawSubject) {
				roots.AddCert(a)
			}
		}
	}
	if issuer := pemfile.MissingIssuer(sent, roots); issuer != "" {
		c.warn(key, "%s: clients can verify this certificate only if they know %s; append that CA certificate to the file, unless it is a root that they trust", file, issuer)
	}
}

// dates compares certificates' dates with today's.
func (c *checker) dates(key, file string, all []*x509.Certificate) {
	for _, cert := range all {
		name, end := cert.Subject.String(), cert.NotAfter
		switch {
		case c.now.After(end):
			c.fail(key, fmt.Errorf("%s: the certificate of %s expired on %s; renew it", file, name, end.Format(time.DateOnly)))
		case c.now.Before(cert.NotBefore):
			c.fail(key, fmt.Errorf("%s: the certificate of %s is not valid before %s; check the system clock, or wait", file, name, cert.NotBefore.Format(time.DateOnly)))
		case end.Sub(c.now) < certificates.ExpiryWarningPeriod:
			c.warn(key, "%s: the certificate of %s expires on %s", file, name, end.Format(time.DateOnly))
		}
	}
}
