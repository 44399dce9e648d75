package commands

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
)

// serveFlags are the flags of serve as they were given.
type serveFlags struct {
	workers                   int
	port, host                string
	wsPort, wsPath            string
	tlsPort, wssPort          string
	cert, key, ca             string
	unix, http, admin         string
	configFile, data          string
	durability                string
	cluster                   string
	clusterPeers, clusterJoin []string
	passwordFile, aclFile     string
	allowAnonymous            bool
	shutdownTimeout           time.Duration
	debug, logEnable          bool
	logLevel, logFormat, file string

	comqtt comqttFlags
}

func (f *serveFlags) register(flags *pflag.FlagSet) {
	flags.SortFlags = false
	flags.IntVarP(&f.workers, "worker", "w", 1024, "`number` of workers; accepted for compatibility with hmq, and ignored")
	flags.Lookup("worker").Hidden = true
	flags.StringVarP(&f.port, "port", "p", "1883", "`port` or host:port for MQTT; off to disable")
	flags.StringVar(&f.host, "host", config.DefaultHost, "`host` name or address to listen on, for all ports")
	flags.StringVar(&f.wsPort, "wsport", "8083", "`port` or host:port for MQTT over WebSocket (-ws); off to disable")
	flags.StringVar(&f.wsPath, "wspath", config.DefaultWSPath, "`path` for MQTT over WebSocket (-wsp)")
	flags.StringVar(&f.tlsPort, "tls-port", "", "`port` or host:port for MQTT over TLS (default: 8883 with --cert)")
	flags.StringVar(&f.wssPort, "wss-port", "", "`port` or host:port for MQTT over secure WebSocket, which HTTPS pages need; requires --cert")
	flags.StringVar(&f.cert, "cert", "", "PEM `file` with the server certificate")
	flags.StringVar(&f.key, "key", "", "PEM `file` with the certificate's private key")
	flags.StringVar(&f.ca, "ca", "", "PEM `file` with CA certificates; requires clients to present a certificate signed by one (mTLS)")
	flags.StringVar(&f.unix, "unix", "", "`path` of a Unix socket for MQTT")
	flags.StringVar(&f.http, "http", "", "`port` or host:port for HTTP statistics and health checks; a bare port listens on localhost only")
	flags.StringVar(&f.admin, "admin", config.DefaultAdmin, "`port` or host:port for the dashboard and management API; a bare port listens on localhost only; off to disable")
	flags.BoolVar(&f.allowAnonymous, "allow-anonymous", false, "allow clients from any address without authentication")
	flags.StringVar(&f.passwordFile, "password-file", "", "password `file`, created with linnet passwd")
	flags.StringVar(&f.aclFile, "acl-file", "", "ACL `file`, in the five-column, Mosquitto or EMQX format")
	flags.StringVar(&f.data, "data", cmp.Or(os.Getenv(config.DefaultDataVariable), config.DefaultData), "data `directory`, created if it does not exist")
	flags.StringVar(&f.durability, "durability", config.Fsync, "durability `level` that a message must reach before it is acknowledged: fsync, os or none")
	flags.StringVar(&f.cluster, "cluster", "", "cluster address of this node, as `host:port`; see docs/scale/cluster.md")
	flags.StringSliceVar(&f.clusterPeers, "cluster-peers", nil, "`addresses` of all cluster nodes")
	flags.StringSliceVar(&f.clusterJoin, "cluster-join", nil, "run as an edge node, without data, of the cluster at these `addresses`")
	cmdline.DurationVar(flags, &f.shutdownTimeout, "shutdown-timeout", 10*time.Second, "time allowed for delivering pending messages at shutdown")
	flags.StringVarP(&f.configFile, "config", "c", "", "configuration `file`: Linnet's YAML, mosquitto.conf or hmq's JSON (default: $LINNET_CONFIG)")
	flags.BoolVarP(&f.debug, "debug", "d", false, "enable debug logging, which includes all client activity")
	flags.StringVar(&f.logLevel, "log-level", "info", "log `level`: debug, info, warn or error")
	flags.StringVar(&f.logFormat, "log-format", "", "log `format`: text or json (default: text on a terminal, otherwise json)")
	flags.StringVar(&f.file, "log-file", "", "append the log to this `file` instead of standard error")
	flags.BoolVar(&f.logEnable, "log-enable", true, "enable logging")
	f.comqtt.register(flags)
}

// config is the configuration: defaults, then the file, then the environment,
// then the flags given.
func (f *serveFlags) config(flags *pflag.FlagSet, environ []string) (*config.Config, error) {
	cfg, err := migrate.Load(f.configFile, environ)
	if err != nil {
		return nil, err
	}
	defer cfg.TrackFlags()()
	if err := cmdline.CheckHostFlag(f.host); err != nil {
		return nil, err
	}
	if flags.Changed("host") {
		cfg.SetHost(f.host)
	}
	if err := f.listeners(cfg, flags); err != nil {
		return nil, cli.WrongUsage(err)
	}
	if flags.Changed("admin") {
		if err := f.adminAddress(cfg); err != nil {
			return nil, cli.WrongUsage(err)
		}
	}
	if err := f.comqtt.apply(cfg, flags); err != nil {
		return nil, err
	}
	f.applyOther(cfg, flags)
	cfg.AdoptPaths()
	return cfg, f.asUsageError(cfg.Validate())
}

// asUsageError turns an error caused by the flags alone into a usage error.
func (f *serveFlags) asUsageError(err error) error {
	problems, ok := errors.AsType[config.Problems](err)
	if ok && !slices.ContainsFunc(problems, func(p config.Problem) bool { return p.At != "" }) {
		return cli.WrongUsage(err)
	}
	return err
}

// listeners applies the flags about listeners.
func (f *serveFlags) listeners(cfg *config.Config, flags *pflag.FlagSet) error {
	if flags.Changed("port") {
		if err := f.listen(cfg, "port", f.port, flagListener(cfg, "mqtt", config.TCP)); err != nil {
			return err
		}
	}
	if err := f.webSocket(cfg, flags); err != nil {
		return err
	}
	if err := f.tls(cfg, flags); err != nil {
		return err
	}
	if f.unix != "" {
		l := flagListener(cfg, "unix", config.Unix)
		l.Address = f.unix
		cfg.Put(l)
	}
	if flags.Changed("http") {
		return f.listen(cfg, "http", f.http, flagListener(cfg, "http", config.HTTP))
	}
	return nil
}

// flagListener is a copy of the listener that a flag refers to: the first that speaks
// one of the protocols, else a new one that speaks the first of them.
func flagListener(cfg *config.Config, id string, protocols ...string) config.Listener {
	if l := cfg.ListenerFor(id, protocols...); l != nil {
		return *l
	}
	return config.NewListener(id, protocols[0], "")
}

// adminAddress applies --admin.
func (f *serveFlags) adminAddress(cfg *config.Config) (err error) {
	cfg.Admin.Address = ""
	if f.admin != "" && f.admin != "off" {
		cfg.Admin.Address, err = flagAddress(f.admin, "127.0.0.1")
	}
	if err != nil {
		err = cli.Usagef("flag --admin: %w", err)
	}
	return err
}

// listen puts l with the address that a flag gives it, or removes it.
func (f *serveFlags) listen(cfg *config.Config, flag, value string, l config.Listener) error {
	if value == "" || value == "off" {
		cfg.Remove(l.ID)
		return nil
	}
	host := f.host
	if l.Protocol == config.HTTP {
		host = "127.0.0.1"
	}
	address, err := flagAddress(value, host)
	if err != nil {
		return cli.Usagef("flag --%s: %w", flag, err)
	}
	l.Address = address
	cfg.Put(l)
	cfg.RequestListener(l.ID)
	return nil
}

// flagAddress reads "8083", ":8083" and "host:8083". A port alone belongs to host.
func flagAddress(value, host string) (string, error) {
	given, port, err := net.SplitHostPort(value)
	if !strings.Contains(value, ":") {
		given, port, err = host, value, nil
	}
	if err != nil {
		return "", cli.Usagef("%q is not a valid address; use a port or host:port, for example 1883 or 127.0.0.1:1883", value)
	}
	if err := config.ValidPort(port); err != nil {
		return "", fmt.Errorf("%w, optionally with a host, as in 127.0.0.1:1883", err)
	}
	return net.JoinHostPort(given, port), nil
}

// webSocket applies -ws and -wsp; a path alone leaves the port where it was.
func (f *serveFlags) webSocket(cfg *config.Config, flags *pflag.FlagSet) error {
	l := flagListener(cfg, "websocket", config.WebSocket, config.WebSockets)
	if flags.Changed("wspath") {
		if !strings.HasPrefix(f.wsPath, "/") {
			return cli.Usagef("flag --wspath: %q must start with a slash", f.wsPath)
		}
		l.Path = f.wsPath
	}
	switch {
	case flags.Changed("wsport"):
		return f.listen(cfg, "wsport", f.wsPort, l)
	case cfg.Listener(l.ID) != nil:
		cfg.Put(l)
	case flags.Changed("wspath"):
		return cli.Usagef("flag --wspath requires --wsport, because the configuration file disables WebSocket")
	}
	return nil
}

// tls applies the flags about TLS on top of the file's.
func (f *serveFlags) tls(cfg *config.Config, flags *pflag.FlagSet) error {
	given := flags.Changed("cert") || flags.Changed("key") || flags.Changed("ca")
	if given || flags.Changed("tls-port") {
		l, port := flagListener(cfg, "mqtts", config.TLS), "8883"
		if cfg.Listener(l.ID) != nil {
			port = l.Address
		}
		if flags.Changed("tls-port") {
			port = f.tlsPort
		}
		if err := f.secure(cfg, "tls-port", port, l); err != nil {
			return err
		}
	}
	if !flags.Changed("wss-port") {
		return nil
	}
	return f.secure(cfg, "wss-port", f.wssPort, flagListener(cfg, "websockets", config.WebSockets))
}

// secure is like listen, for a TLS listener.
func (f *serveFlags) secure(cfg *config.Config, flag, port string, l config.Listener) error {
	if port == "" || port == "off" {
		cfg.Remove(l.ID)
		return nil
	}
	if f.cert != "" {
		l.TLS.CertFile, l.TLS.ACME = f.cert, config.ACME{}
	}
	if f.key != "" {
		l.TLS.KeyFile = f.key
	}
	if f.ca != "" {
		l.TLS.CAFile, l.TLS.VerifyClient = f.ca, config.Required
	}
	if l.TLS.UsesFiles() && (l.TLS.CertFile == "" || l.TLS.KeyFile == "") {
		return cli.Usagef("TLS requires both --cert and --key")
	}
	return f.listen(cfg, flag, port, l)
}

// applyOther applies the flags unrelated to listeners.
func (f *serveFlags) applyOther(cfg *config.Config, flags *pflag.FlagSet) {
	for name, apply := range map[string]func(){
		"worker": func() { cfg.Workers = f.workers },
		"allow-anonymous": func() {
			cfg.SetAnonymous(map[bool]string{true: config.Everybody, false: ""}[f.allowAnonymous])
		},
		"password-file":    func() { cfg.Access.PasswordFile = f.passwordFile },
		"acl-file":         func() { cfg.Access.ACLFile = f.aclFile },
		"data":             func() { cfg.OverrideData(f.data) },
		"durability":       func() { cfg.Store.Durability = f.durability },
		"cluster":          func() { cfg.Cluster.Address = f.cluster },
		"cluster-peers":    func() { cfg.Cluster.Machines = f.clusterPeers },
		"cluster-join":     func() { cfg.Cluster.Join = f.clusterJoin },
		"shutdown-timeout": func() { cfg.ShutdownTimeout = f.shutdownTimeout },
		"log-format":       func() { cfg.Log.Format = f.logFormat },
	} {
		if flags.Changed(name) {
			apply()
		}
	}
	if flags.Changed("log-file") {
		cfg.Log.File = f.file
		if cfg.Log.Output != "both" || f.file == "" {
			cfg.Log.Output = ""
		}
	}
	if flags.Changed("log-enable") && !f.logEnable {
		cfg.Log.Output, cfg.Log.File = "off", ""
	}
	if flags.Changed("debug") && f.debug {
		cfg.Log.Level = "debug"
	}
	if flags.Changed("log-level") {
		cfg.Log.Level = f.logLevel
	}
}
