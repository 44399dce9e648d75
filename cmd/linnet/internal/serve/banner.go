package serve

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/internal/loopback"
	"github.com/linnetmq/linnet/mqtt"
)

// summary is the content of the startup banner.
type summary struct {
	version      string
	endpoints    [][2]string // protocol and URL
	urls         []string
	try          []string // commands
	access       string
	open         []string // listeners that allow anonymous clients
	users        string   // the authentication backends, if only known users may connect
	unusedFile   string   // a configuration file in the working directory that was not loaded
	local        bool     // only local clients may connect
	admin        string   // the management API, "" if it is off
	remoteHints  []string // commands that allow remote clients
	remoteFile   string   // if set, remoteHints are lines to add to this file
	browserHints []string // a command that allows local web pages
	adminHints   []string // commands that serve the dashboard to other hosts
	adminURL     string
	dataDir      string
	logFile      string // "" if the log goes to the same stream as the banner
	openFiles    uint64
}

func summarize(cfg *config.Config, srv *mqtt.Server) summary {
	s := summary{version: cli.Release(), dataDir: cfg.DataDir}
	if full, err := filepath.Abs(cfg.DataDir); err == nil {
		s.dataDir = full
	}
	s.openFiles, _ = openFiles()
	for _, l := range srv.Listeners() {
		c := cfg.Listener(l.ID())
		if c == nil {
			continue // not from any configuration
		}
		url, path, everywhere := urlOf(c, l)
		s.urls = append(s.urls, url)
		if everywhere {
			url += "   (on all interfaces)"
		}
		s.endpoints = append(s.endpoints, [2]string{c.ProtocolInfo().Meaning, url})
		if s.try == nil && acceptsLocalTools(cfg, c) {
			target := connectArgs(c.Protocol, l.Address(), path)
			if cfg.AnonymousAt(c) == config.Nobody {
				target += " -u USER -P PASSWORD"
			}
			s.try = []string{
				"linnet sub" + target + " -t 'hello/#' -v",
				"linnet pub" + target + " -t hello/world -m hi",
			}
		}
	}
	s.describeAccess(cfg)
	s.unusedFile = unusedConfigFile(cfg)
	s.adminHints = remoteDashboardHints(cfg)
	return s
}

// remoteDashboardHints returns the commands that serve the dashboard to other hosts, for a broker that has no
// configuration file and serves it on localhost only.
func remoteDashboardHints(cfg *config.Config) []string {
	address, err := netip.ParseAddrPort(cfg.Admin.Address)
	if err != nil || !address.Addr().IsLoopback() || cfg.FileName != "" || cfg.Imported != nil || cfg.Installation().DataDir != "" {
		return nil
	}
	start := "linnet -c linnet.yaml"
	if cfg.DataDir != config.DefaultData {
		start += " --data " + cfg.DataDir
	}
	return []string{"linnet setup --remote-dashboard", start}
}

// unusedConfigFile returns the name of a configuration file in the working directory, if the broker was started
// without one. Such a file is never loaded implicitly, but users of other servers may expect that.
func unusedConfigFile(cfg *config.Config) string {
	if cfg.FileName != "" || cfg.Imported != nil {
		return ""
	}
	for _, name := range []string{"linnet.yaml", "linnet.yml"} {
		if info, err := os.Stat(name); err == nil && !info.IsDir() {
			return name
		}
	}
	return ""
}

// acceptsLocalTools reports whether "linnet pub" and "linnet sub" can use a listener without a proxy or
// certificates, and are not rejected because of their address.
func acceptsLocalTools(cfg *config.Config, l *config.Listener) bool {
	here := mqtt.Remote{AddrPort: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0), Local: true}
	switch {
	case l.ProxyProtocol: // they send no PROXY header
	case l.Protocol == config.TCP, l.Protocol == config.Unix:
		return true
	case l.Protocol == config.WebSocket:
		return cfg.AnonymousAt(l) != config.Loopback || access.RemoteAtListener(l, here).Local
	}
	return false
}

// describeAccess fills in who may connect.
func (s *summary) describeAccess(cfg *config.Config) {
	local, all := false, true
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		switch rule := cfg.AnonymousAt(l); {
		case !l.ForClients():
		case rule == config.Everybody:
			s.open = append(s.open, l.ID)
		default:
			all = false
			local = local || rule == config.Loopback
			if s.browserHints == nil && rule == config.Loopback && l.Protocol == config.WebSocket && !l.ProxyProtocol && len(l.ProxyTrusted) == 0 {
				s.browserHints = []string{fmt.Sprintf("LINNET_LISTENERS_%d_PROXY_TRUSTED=127.0.0.0/8,::1/128 linnet serve", i)}
			}
		}
	}
	switch {
	case cfg.DefinesUsers() && len(s.open) == 0 && !local:
		known := append(cfg.UserFiles(), cfg.Access.Databases()...)
		if cfg.Access.UserDatabase {
			known = append(known, "the user database")
		}
		if cfg.HasCertificateUsers() {
			known = append(known, "certificates")
		}
		s.users = strings.Join(known, " and ")
		s.access = "authenticated users only (from: " + s.users + ")"
	case all:
		s.access = "ANYONE, without authentication"
	case len(s.open) > 0:
		s.access = "ANYONE on " + strings.Join(s.open, ", ") + ", without authentication"
	case local:
		s.local = true
		s.access = "localhost only"
		s.remoteHints = []string{"linnet passwd add users alice", "linnet serve --password-file users", "linnet serve --allow-anonymous"}
		if cfg.Admin.Address != "" && cfg.RuntimeChanges && cfg.Store.Engine != config.None && !cfg.DefinesUsers() {
			add := "linnet users add alice"
			if cfg.DataDir != config.DefaultData && cfg.Installation().DataDir == "" {
				add += " --data " + cfg.DataDir
			}
			s.remoteHints = []string{add, "linnet serve --allow-anonymous"}
		}
		if im := cfg.Imported; im != nil && im.MissingListener != "" {
			s.remoteHints, s.remoteFile = []string{im.MissingListener}, im.File
		}
	default:
		s.access = "nobody: access.anonymous denies all clients, and no authentication is configured"
	}
}

// connectArgs returns the arguments with which pub and sub connect to a listener.
func connectArgs(protocol, address, path string) string {
	if protocol == config.Unix {
		return " -L unix://" + address
	}
	address, _ = loopback.DialAddress(address)
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	switch {
	case protocol == config.WebSocket:
		return " -L ws://" + net.JoinHostPort(host, port) + path
	case host == "localhost" && port == "1883":
		return ""
	case host == "localhost" || host == "127.0.0.1":
		return " -p " + port
	}
	return " -h " + host + " -p " + port
}

// block formats the summary as text.
func (s *summary) block() string {
	var b strings.Builder
	width := 0
	for _, p := range s.endpoints {
		width = max(width, len(p[0]))
	}
	line := func(name, value string) { fmt.Fprintf(&b, "  %-*s  %s\n", max(width, 10), name, value) }
	fmt.Fprintf(&b, "\nLinnet %s is ready.\n\n", s.version)
	for _, p := range s.endpoints {
		line(p[0], p[1])
	}
	line("access", s.access)
	if s.admin != "" {
		line("dashboard", s.admin)
	}
	line("data", s.dataDir)
	if s.logFile != "" {
		line("log", s.logFile)
	}
	if s.openFiles > 0 {
		line("open files", "at most "+strconv.FormatUint(s.openFiles, 10))
	}
	commands := func(title string, all []string) {
		if len(all) > 0 {
			b.WriteString("\n" + title + ":\n\n  " + strings.Join(all, "\n  ") + "\n")
		}
	}
	commands("Try it in two other terminals", s.try)
	if s.unusedFile != "" { // the file probably has what the other hints would suggest
		commands("WARNING: "+s.unusedFile+" exists in this directory but is not in use. To load it, restart with", []string{"linnet -c " + s.unusedFile})
	} else {
		commands("To allow browsers on localhost (only if no HTTP proxy on this host forwards remote clients)", s.browserHints)
		title := "To allow remote clients and browsers, add a user, or restart with anonymous access"
		if s.remoteFile != "" {
			title = "To allow remote clients, add this line to " + s.remoteFile + ", and restart"
		}
		commands(title, s.remoteHints)
		commands("To open the dashboard from another host, stop the broker and set up TLS and users", s.adminHints)
	}
	b.WriteString("\nPress Ctrl-C to stop.\n\n")
	return cli.AsStarted(b.String())
}

// announce reports where the broker listens and how to try it: as a block of text when the
// log is text or out is a terminal, and as log lines with the same facts for nodes and in
// files.
func announce(cfg *config.Config, srv *mqtt.Server, api *admin, log *logs, out io.Writer, terminal bool) {
	s := summarize(cfg, srv)
	if api != nil {
		s.admin, s.adminURL = api.line(cfg.DataDir, terminal, inContainer()), api.url
	}
	if log.file != nil {
		s.logFile = cfg.Log.File
	}
	shown := log.text || terminal
	if shown {
		_, _ = io.WriteString(out, s.block()) // a terminal that is gone must not stop the broker
	}
	if !shown || log.file != nil {
		log.Info("ready", "version", s.version, "urls", s.urls, "admin", s.adminURL, "data_dir", s.dataDir, "open_files", s.openFiles, "try", s.try)
	}
	switch {
	case len(s.open) > 0:
		log.Warn("anonymous clients are allowed from any address", "listeners", s.open)
	case shown: // it is in the block
	case s.users != "":
		log.Info("authentication is required", "files", s.users)
	case s.local:
		ways := []any{"let_others_in", s.remoteHints}
		if s.browserHints != nil {
			ways = append(ways, "let_local_pages_in", s.browserHints)
		}
		log.Info("only localhost clients are allowed", ways...)
	default:
		log.Warn("no clients are allowed to connect", "key", "access.anonymous")
	}
	if s.unusedFile != "" && (!shown || log.file != nil) {
		log.Warn("configuration file exists but is not in use", "file", s.unusedFile, "example", "linnet -c "+s.unusedFile)
	}
	if cfg.Workers > 0 {
		log.Info("the worker setting has no effect", "workers", cfg.Workers)
	}
	if s.openFiles > 0 && s.openFiles < lowFileLimit {
		log.Warn("low open file limit restricts the number of connections", "open_files", s.openFiles, "example", fmt.Sprintf("ulimit -Hn %d", 1<<20))
	}
}

// inContainer reports whether the broker runs in its own image, or in another under Docker, Podman or Kubernetes.
func inContainer() bool {
	_, docker := os.Stat("/.dockerenv")
	_, podman := os.Stat("/run/.containerenv")
	return config.InImage() || docker == nil || podman == nil || os.Getenv("KUBERNETES_SERVICE_HOST") != ""
}

// urlOf returns the URL at which local programs reach a bound listener, the path in it, and whether the listener is
// on all interfaces.
func urlOf(c *config.Listener, l mqtt.Listener) (url, path string, everywhere bool) {
	address, everywhere := loopback.DialAddress(l.Address())
	if path = c.Path; path == "*" {
		path = config.DefaultWSPath // as good as any
	}
	return c.ProtocolInfo().Scheme + "://" + address + path, path, everywhere
}

// lowFileLimit is the open file limit below which we warn, since a busy broker soon reaches it.
const lowFileLimit = 4096
