package serve

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/migration"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/access"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/adminauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/bridges"
	"github.com/linnetmq/linnet/cmd/linnet/internal/integration/consumers"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// broker is a server with those components that other components use.
type broker struct {
	*mqtt.Server
	log       *slog.Logger
	config    *config.Config                // the initial configuration
	listening atomic.Pointer[config.Config] // has the current listeners
	environment
	migrated  migration.Record
	access    *access.Access
	adminAuth *adminauth.Live
	certs     *certificates.Set
	shared    sharedAPI

	handshakes    handshakes
	unusedSockets bool // see closeUnusedSockets; guarded by reloader.mu

	payloads payload.Decoder // shared by rules, bridges and the management API
	webhooks *bridges.Webhooks
	bridges  *bridges.Set
	rules    *bridges.Rules
	sources  *bridges.Sources

	consumers *consumers.Set
}

// environment holds the process resources that outlive a broker. The zero value gives a standalone broker.
type environment struct {
	sockets   *listeners.Sockets // nil: the broker opens its own sockets
	endpoints *replica.Endpoints // relayed clients; nil without a cluster
	files     *replica.Files     // nil without a cluster
	acme      *acme.Manager
	lease     func() bool      // see mqtt.Options
	clock     func() time.Time // see mqtt.Options.WallClock

	rememberKey string // the default for access.remember_key; "" without a cluster
}

// prepareServer is the component that creates the server, which all later ones use.
func prepareServer(p *plan) startFunc {
	cfg, log := p.config, p.log.Logger
	opts := ServerOptions(cfg, log)
	opts.Store, opts.Lease, opts.WallClock = p.store, p.env.lease, p.env.clock
	p.env.acme = &p.acme
	b := &broker{Server: mqtt.New(opts), log: log, config: cfg, environment: p.env, certs: new(certificates.Set)}
	p.broker = b
	p.report(b.SetOptions(opts)) // validates all options, which mqtt.New cannot report
	return func() (running, error) {
		lag := func() time.Duration { return b.listening.Load().SubscriberLag }
		watched := watches{server: b.Server, log: log}
		watched.follow(cfg.Metrics.Topics)
		return running{
			reload: func(next *config.Config) (change, error) {
				return change{commit: func() error {
					watched.follow(next.Metrics.Topics)
					return b.SetOptions(ServerOptions(next, log))
				}}, nil
			},
			alarms: []alarms.Source{
				alarms.Histories(b.Server), alarms.Memory(b.Server), alarms.Connections(b.Server), alarms.Clients(b.Server), alarms.SlowSubscribers(b.Server, lag),
				alarms.Queues(b.Server), alarms.Losses(b.Stats), alarms.TenantLosses(b.Tenants()), alarms.Delayed(b.DelayedStats),
				alarms.MemberQueues(b.Server),
			},
		}, nil
	}
}

// prepareHistory is the component of message histories. The server's options contain the initial ones.
func prepareHistory(p *plan) startFunc {
	b := p.broker
	return func() (running, error) {
		return running{
			reload: func(next *config.Config) (change, error) {
				return change{commit: func() error { return b.SetMessageHistories(next.MessageHistories()) }}, nil
			},
			alarms: []alarms.Source{alarms.History(b.MessageHistoryStats)},
		}, nil
	}
}
