package serve

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/logfile"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// process holds the state that lasts until exit. Everything else belongs to an instance, which a restart
// replaces. Clients that connect between two instances wait in the listen backlog.
type process struct {
	program        string // the path where a newer release will be installed
	load           func() (*config.Config, error)
	ready          func(*slog.Logger) // may be nil
	std            cli.Streams
	sockets        *listeners.Sockets
	systemd        *notifier
	signals        chan os.Signal      // SIGINT and SIGTERM; a second one aborts the shutdown
	reloads        chan os.Signal      // capacity 1: pending signals are coalesced
	restarts       chan restartRequest // capacity 1: the first request ends the instance
	served         *config.Config      // the configuration that the last instance ended with
	starts         *prometheus.CounterVec
	draining       sync.WaitGroup   // goroutines that disconnect the clients of earlier instances
	replica        *replica.Replica // nil unless this is a data node of a cluster
	edge           *replica.Edge    // nil unless this is an edge node
	alarms         *alarms.List     // the alarms of the last instance
	followerAlarms *alarms.List     // the alarms raised since then, as a follower
	acme           acme.Manager
	storeWatch     stores.DirectoryWatch
	logQueues      []*logfile.Queue // of the current log, and of earlier ones that were blocked
	inheritance

	crashDetected   time.Time // when this process found that the previous one had crashed; zero if it had not
	crashUnreported bool      // no alarm has been raised for it yet
}

// restartRequest ends the current instance and describes the next.
type restartRequest struct {
	config *config.Config // the configuration of the next instance
	cause  cause
	leader string // the node to transfer leadership to, or ""
}

// cause is why an instance starts, as labeled in the metric. For an upgrade, a new process is started
// instead.
type cause string

const (
	firstStart    cause = "start"
	restart       cause = "restart"
	upgrade       cause = "upgrade"
	handover      cause = "handover"
	storeLost     cause = "store_lost"
	failedRestart cause = "failed_restart"
	failedUpgrade cause = "failed_upgrade"
)

func newStarts() *prometheus.CounterVec {
	starts := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "linnet_starts_total", Help: "Times this process has started serving, by cause.",
	}, []string{"cause"})
	for _, c := range []cause{firstStart, restart, upgrade, handover, storeLost, failedRestart, failedUpgrade} {
		starts.WithLabelValues(string(c))
	}
	return starts
}

// Run runs a broker until ctx is done or a signal arrives. load reads the configuration, at startup and at every
// reload; it returns the configuration along with an error only if that is from Validate.
// ready may be nil. It is called each time the broker begins to accept clients, and must not block.
func Run(ctx context.Context, load func() (*config.Config, error), std cli.Streams, ready func(*slog.Logger)) (err error) {
	loadEffective := func() (*config.Config, error) { return deferValidation(effective(keepListenerIDs(load()))) }
	p := &process{
		load: guarded(loadEffective), ready: ready, std: std, starts: newStarts(), systemd: newNotifier(), restarts: make(chan restartRequest, 1),
		signals: make(chan os.Signal, 2), reloads: make(chan os.Signal, 1),
	}
	cfg, err := p.load()
	if err != nil {
		return err
	}
	if revisions.MayHaveLostDataDir(cfg) { // not an error, because a container can start this way every time
		cli.Eprintf(std.Err, "linnet: warning: %s is empty, so the broker uses its defaults and a new data directory; "+
			"if that is not intended, stop it and restore the file\n", cfg.SourceFile())
	}
	if os.Getenv(inheritVariable) == inheritCheck {
		// The running process could not start again with invalid files either. It validates a cluster's settings itself.
		if err := CheckFiles(cfg); err != nil && cfg.Clone().Validate() == nil {
			return err
		}
		return std.Print(cli.Release() + "\n")
	}
	if p.program, err = programPath(); err != nil {
		return err
	}
	if p.inheritance, p.sockets, err = inherit(); err != nil {
		return err
	}
	// Go would end the process when the reader of its log exits; see the documentation of os/signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	defer func() { err = p.awaitLogs(err) }()
	defer func() { err = errors.Join(err, p.leaveCluster(), p.closeSockets()) }()
	signal.Notify(p.signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(p.signals)
	notifyReload(p.reloads)
	defer signal.Stop(p.reloads)
	return withResetHint(cfg.WithPathHint(p.run(ctx, cfg)), cfg)
}

// guarded lets reloads, restarts and the alarms about files call load concurrently. It fails if the file has become empty since an earlier
// call, because that can also hide the data directory with the file's history.
func guarded(load func() (*config.Config, error)) func() (*config.Config, error) {
	var mu sync.Mutex
	var last *config.Config
	return func() (*config.Config, error) {
		mu.Lock()
		defer mu.Unlock()
		cfg, err := load()
		if cfg == nil {
			return nil, err
		}
		// Moving saved changes out of a file can leave it empty. The record of the file then tells whether that is an error.
		hadContent := last != nil && !last.FileIsEmpty() && (revisions.StampOf(last.Text()) == "" || cfg.DataDir != last.DataDir || inCluster(last))
		if hadContent && cfg.FileIsEmpty() {
			return nil, cfg.EmptyFileError()
		}
		last = new(*cfg) // a reload modifies cfg
		return cfg, err
	}
}

// run runs one instance after another. If a new configuration fails to start, it falls back to the last one
// that served.
func (p *process) run(ctx context.Context, cfg *config.Config) error {
	var lastGood *config.Config
	why := firstStart
	if p.readyPipe != nil {
		why = upgrade
	}
	for {
		next, started, err := p.runInstance(ctx, cfg, why)
		if !started && lastGood != nil {
			p.logRestartError(lastGood, "cannot start with the new configuration, reverting to the previous one", err)
			cfg, lastGood, why = lastGood, nil, failedRestart
			continue
		}
		if next == nil {
			return err
		}
		if err != nil {
			p.logRestartError(cfg, "the shutdown before the restart was not clean", err)
		}
		why = next.cause
		if next.leader != "" {
			if err := p.replica.TransferLeadershipTo(next.leader); err != nil {
				p.logRestartError(next.config, "leadership transfer failed, this node may remain the leader", err)
			}
		}
		if next.cause == upgrade {
			if err := p.leaveCluster(); err != nil {
				p.logRestartError(next.config, "cluster node did not shut down cleanly", err)
			}
			successor, err := p.startSuccessor()
			if err == nil {
				return p.supervise(ctx, successor)
			}
			p.logRestartError(next.config, "the new binary failed to start, the current one keeps running", err)
			why = failedUpgrade
		}
		cfg, lastGood = next.config, nil
		if cfg != p.served {
			lastGood = p.served
		}
	}
}

// notifyReady calls the ready callback of Run.
func (p *process) notifyReady(log *slog.Logger) {
	if p.ready != nil {
		p.ready(log)
	}
}

// closeSockets closes the listening sockets. Unix socket files remain if another process uses them: a
// successor, or the predecessor if this process has not served yet.
func (p *process) closeSockets() error {
	if p.readyPipe != nil {
		return p.sockets.Leave()
	}
	return p.sockets.Close()
}

// drainIdle disconnects idle clients gradually, while the next instance serves. If the process exits first,
// the system closes their connections.
func (p *process) drainIdle(srv *mqtt.Server, over time.Duration, log *slog.Logger) {
	if over == 0 {
		return
	}
	clients, disconnect := srv.LeaveIdle()
	log.Info("disconnecting idle clients gradually", "clients", clients, "over", over.String())
	p.draining.Go(func() { disconnect(over) })
}

// awaitDrained waits until drainIdle has finished, or a signal arrives.
func (p *process) awaitDrained() {
	none := make(chan struct{})
	go func() { //arch:ok the process ends soon
		p.draining.Wait()
		close(none)
	}()
	select {
	case <-none:
	case <-p.signals:
	}
}

// logRestartError logs an error between two instances, when no log is open.
func (p *process) logRestartError(cfg *config.Config, what string, err error) {
	log, failed := p.openLogs(cfg)
	if failed != nil {
		return // the next instance reports this error
	}
	log.Error("error during restart", "what", what, "err", err)
	_ = log.Close() // the next instance opens it again
}
