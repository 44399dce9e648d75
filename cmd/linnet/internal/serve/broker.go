package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/adminauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/backups"
	"github.com/linnetmq/linnet/cmd/linnet/internal/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/members"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// broker is a server with all of its attached components, which a reload may update.
type broker struct {
	*mqtt.Server
	backups   *backups.Manager
	log       *slog.Logger
	config    *config.Config                // the initial configuration
	listening atomic.Pointer[config.Config] // has the current listeners
	environment
	access    *access.Access
	adminAuth *adminauth.Auth
	certs     *certificates.Set
	shared    sharedAPI

	members       *members.Set // nil without members
	handshakes    handshakes
	unusedSockets bool // see closeUnusedSockets; guarded by reloader.mu

	payloads payload.Decoder // shared by rules, bridges and the management API
	births   *bridges.Births
	webhooks bridges.Webhooks
	bridges  *bridges.Set
	rules    *bridges.Rules
	sources  *bridges.Sources
	tracing  *tracing
	watches  watches
}

// environment holds the process resources that outlive a broker. The zero value gives a standalone broker.
type environment struct {
	sockets   *listeners.Sockets // nil: the broker opens its own sockets
	endpoints *replica.Endpoints // relayed clients; nil without a cluster
	files     *replica.Files     // nil without a cluster
	acme      *acme.Manager      // nil: no certificates are ordered
	lease     func() bool        // see mqtt.Options
	clock     func() time.Time   // see mqtt.Options.WallClock

	rememberKey string // the default for access.remember_key; "" without a cluster
}

// newBrokerIn creates a server from a configuration, with its hooks added and its listeners bound. The caller
// serves and closes it. After an error nothing is left open except the store, which the caller owns until the
// server serves. With a nil store everything is held in memory.
func newBrokerIn(at environment, cfg *config.Config, log *slog.Logger, store mqtt.Store) (*broker, error) {
	others, err := members.New(cfg, log)
	if err != nil {
		return nil, err
	}
	if at.acme == nil {
		at.acme = new(acme.Manager)
	}
	opts := options(cfg, log)
	opts.Members = others.Options(cfg)
	opts.Store, opts.Lease, opts.WallClock = store, at.lease, at.clock
	b := &broker{
		Server: mqtt.New(opts),
		log:    log,
		config: cfg, environment: at,
		certs: new(certificates.Set), members: others,
	}
	b.watches = watches{server: b.Server, log: log}
	b.watches.follow(cfg.Metrics.Topics)
	if err := b.build(); err != nil {
		_ = errors.Join(b.Close(), b.tracing.close()) // the earlier error is the one to report
		return nil, err
	}
	return b, nil
}

// build adds the hooks in the order in which they run, and then the listeners.
func (b *broker) build() error {
	choose, err := b.preparePayloads(b.config)
	if err != nil {
		return err
	}
	choose()
	if b.access, err = access.Add(b.Server, b.accessConfig(), b.log); err != nil {
		return err
	}
	if b.births, err = bridges.AddBirths(b.Server, &b.payloads, b.config.Sparkplug, b.log); err != nil {
		return err
	}
	if b.webhooks, err = bridges.AddWebhooks(b.Server, b.config, b.log); err != nil {
		return err
	}
	if b.tracing, err = addTracing(b.Server, &b.config.Tracing, b.log); err != nil {
		return err
	}
	if b.bridges, err = bridges.Add(b.Server, b.activeConfig(b.config), b.log); err != nil {
		return err
	}
	b.bridges.Decode(&b.payloads)
	if b.rules, err = bridges.AddRules(b.Server, b.config, &b.payloads, b.log); err != nil {
		return err
	}
	if b.sources, err = bridges.AddSources(b.Server, b.activeConfig(b.config), b.log); err != nil {
		return err
	}
	b.listening.Store(b.config)
	for i := range b.config.Listeners {
		if err := b.addListener(b.config, &b.config.Listeners[i]); err != nil {
			return err
		}
	}
	return b.certs.AddRevocations(b.Server)
}

// accessConfig returns the initial configuration with the cluster's key for verified passwords, unless it has its own.
func (b *broker) accessConfig() *config.Config {
	if b.rememberKey == "" || b.config.Access.RememberKey.Given() {
		return b.config
	}
	cfg := *b.config
	cfg.Access.RememberKey = config.NewSecret(b.rememberKey)
	return &cfg
}

// preparePayloads is the applier of payload formats.
func (b *broker) preparePayloads(next *config.Config) (apply func(), err error) {
	choices, err := next.PayloadChoices()
	return func() { b.payloads.Choose(choices) }, err
}

// addListener binds one listener of cfg.
func (b *broker) addListener(cfg *config.Config, wanted *config.Listener) error {
	l, err := b.newListener(wanted)
	if err == nil {
		err = b.AddListener(l)
	}
	if cause := errors.Unwrap(err); cause != nil && strings.HasPrefix(cause.Error(), "listener "+wanted.ID+": ") {
		err = cause // name the listener only once
	}
	if errors.Is(err, syscall.EADDRINUSE) && cfg.IsOptional(wanted) {
		b.log.Warn("websocket listener disabled because its address is in use; choose another with --wsport", "address", wanted.Address, "err", err)
		return nil
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return b.addressInUse(wanted, err)
	}
	if err != nil {
		return err
	}
	b.handshakes.register(wanted, l)
	return nil
}

// addressInUse adds a hint to err: what may be using the port, or how to choose another.
func (b *broker) addressInUse(l *config.Listener, err error) error {
	if im := b.config.Imported; im != nil {
		return fmt.Errorf("%w; %s may still be running with this configuration", err, im.Broker)
	}
	if flag := portFlags[l.Protocol]; flag != "" {
		return fmt.Errorf("%w, for example with linnet %s PORT", err, flag)
	}
	return err
}

// portFlags are the flags that give listeners another port.
var portFlags = map[string]string{config.TCP: "-p", config.TLS: "--tls-port", config.WebSocket: "--wsport", config.HTTP: "--http"}

// sharedAPI is the management API on the port of a WebSocket listener. Its
// handler is set before the server serves.
type sharedAPI struct{ http.Handler }

// newListener creates a listener, not yet bound.
func (b *broker) newListener(l *config.Listener) (mqtt.Listener, error) {
	c, err := b.listenerConfig(l)
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.ID, err)
	}
	switch l.Protocol {
	case config.CoAP, config.CoAPs:
		return newCoAP(b.Server, l, c), nil
	case config.Sources:
		return listeners.NewHTTP(l.ID, l.Address, c, b.sources), nil
	case config.HTTP:
		return listeners.NewHTTP(l.ID, l.Address, c, listeners.StatsHandler(func() any { return b.Stats() })), nil
	}
	return newMQTTListener(l, c)
}

func (b *broker) listenerConfig(l *config.Listener) (*listeners.Config, error) {
	c, err := commonListenerConfig(b.config, l, b.sockets)
	if err != nil {
		return nil, err
	}
	if b.endpoints != nil {
		c.Relayed = b.endpoints.Open(l.ID)
	}
	if b.config.AdminAt() == l {
		c.WebsocketPages = &b.shared
	}
	if !l.Secure() {
		return c, nil
	}
	certs, err := certificates.NewWithTickets(b.config, l, b.handshakes.ticketsOf(b.config, l, b.log), b.acme, b.access.RecheckSoon, b.log)
	if err != nil {
		return nil, err
	}
	b.certs.Put(l.ID, certs)
	c.TLSConfig = certs.Config()
	return c, nil
}
