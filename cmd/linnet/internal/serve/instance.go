package serve

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/footprint"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/mqtt"
)

// errSecondSignal is returned after a second signal.
var errSecondSignal = errors.New("shutdown aborted by a second signal; connections were closed immediately")

// instance is one run of the broker, from startup until shutdown or restart.
type instance struct {
	*process
	config   *config.Config // the initial configuration, or the current one while the node does not lead
	cause    cause
	log      *logs
	env      environment
	dataDir  *datadir.Dir  // nil until it is locked
	store    mqtt.Store    // nil if everything is held in memory
	term     *cluster.Term // nil unless this node has become the leader of a cluster
	broker   *broker
	running  []running // the started components
	reload   *reloader
	api      *admin
	pacer    *footprint.Pacer
	cleanups []func() error // run in reverse order by close
}

// runInstance serves until ctx ends, or a signal or restart request arrives. started reports whether it got
// as far as serving. next describes the next instance, and is nil to exit.
func (p *process) runInstance(ctx context.Context, cfg *config.Config, why cause) (next *restartRequest, started bool, err error) {
	cfg = refreshStored(cfg)
	in := &instance{process: p, config: cfg, cause: why, env: environment{sockets: p.sockets}}
	defer func() { err = errors.Join(err, in.close()) }()
	select {
	case <-in.restarts: // discard a late request for the previous instance
	default:
	}
	if err := in.start(hostStage); err != nil {
		return nil, false, err
	}
	in.moveSavedChanges()
	if cfg.Cluster.IsEdge() {
		in.startPacer()
		return in.runEdge(ctx)
	}
	if cfg.Cluster.Address != "" {
		in.startPacer()
		if in.store, next, err = in.openReplicated(ctx); in.store == nil { // the instance has ended before this node became the leader
			return next, err == nil, err
		}
	}
	if next, err := in.startServing(); err != nil {
		return next, next != nil, err
	}
	service := in.announceReady()
	next = in.await(ctx, service)
	for _, r := range slices.Backward(in.running) {
		if r.quiesce != nil {
			r.quiesce()
		}
	}
	next, err = in.shutDown(next, service)
	return next, true, err
}

// startPacer starts pacing the garbage collector, once. That is done as late as possible, because the allocations of a
// start would look like traffic.
func (in *instance) startPacer() {
	if in.pacer == nil {
		in.pacer = footprint.StartPacer(footprint.Allowed(in.config.Limits.MemoryBudget))
		in.stopOnClose(in.pacer.Stop)
	}
}

// onClose registers a cleanup function for the end of the instance.
func (in *instance) onClose(end func() error) { in.cleanups = append(in.cleanups, end) }

// stopOnClose is like onClose, for a function that cannot fail.
func (in *instance) stopOnClose(stop func()) { in.onClose(neverFails(stop)) }

func (in *instance) close() (err error) {
	for _, end := range slices.Backward(in.cleanups) {
		err = errors.Join(err, end())
	}
	return err
}

// startBroker starts the components that use the store. After an error the server and the store are closed.
func (in *instance) startBroker(stages ...stage) error {
	in.reload = &reloader{load: in.load, logs: in.log, process: in.process, metrics: newReloadMetrics(), current: in.config}
	in.reload.changes = in.changeStore()
	if err := in.start(stages...); err != nil {
		return errors.Join(err, in.abandonBroker())
	}
	for _, r := range in.running {
		if r.reload != nil {
			in.reload.components = append(in.reload.components, r.reload)
		}
	}
	in.reload.adoptStored()
	return nil
}

// abandonBroker closes a server that has not served, and the store, which it therefore does not own.
func (in *instance) abandonBroker() (err error) {
	if in.broker != nil {
		err = in.broker.Close()
	}
	return errors.Join(err, stores.Close(in.store))
}

// startServing starts the broker with an open store. After an error, a non-nil next requests a restart.
func (in *instance) startServing() (next *restartRequest, err error) {
	if err = in.startBroker(mqttStage, managementStage); err == nil {
		err = in.serve()
	}
	if err != nil && in.term != nil && in.term.Err() != nil { // whatever uses the store fails once the node has lost its leadership
		return &restartRequest{config: in.config, cause: storeLost}, err
	}
	return nil, err
}

// serve loads the stored state and starts serving.
func (in *instance) serve() error {
	in.startPacer()
	restore := in.pacer.Relax()
	err := in.broker.Serve()
	restore()
	if err != nil {
		return errors.Join(err, in.broker.Close())
	}
	in.stopOnClose(in.replica.ServeLinks(in.broker, in.log.Logger))
	return nil
}

// announceReady reports to the user and to systemd that the broker is serving, and starts the background
// monitors.
func (in *instance) announceReady() *service {
	in.starts.WithLabelValues(string(in.cause)).Inc()
	if err := errors.Join(in.sockets.Trim(), in.signalReady()); err != nil {
		in.log.Warn("cannot close unused sockets or notify the previous process", "err", err)
	}
	announce(in.config, in.broker.Server, in.api, in.log, in.log.toStderr, cli.IsTerminal(in.std.Err))
	for _, text := range in.config.Warnings() {
		in.log.Warn("setting is used literally", "what", text)
	}
	logImportWarnings(in.config, in.log, in.std.Err)
	in.notifyReady(in.log.Logger)
	for _, r := range in.running {
		if r.serve != nil {
			in.stopOnClose(r.serve())
		}
	}
	in.crashUnreported = false
	return notifyStart(in.systemd, "serving clients", func() { in.broker.Stats() }, in.log.Logger)
}

// await handles reloads until the instance must end. It returns the restart request, or nil to exit.
func (in *instance) await(ctx context.Context, service *service) (next *restartRequest) {
	for {
		select {
		case <-in.reloads:
			service.aroundReload(in.reload.Reload)
		case s := <-in.signals:
			in.log.Info("shutting down", "signal", s.String(), "timeout", in.reload.config().ShutdownTimeout.String())
			return nil
		case o := <-in.restarts:
			in.log.Info("restarting, new connections will wait", "upgrade", o.cause == upgrade, "timeout", in.reload.config().ShutdownTimeout.String())
			return &o
		case <-in.broker.Stopping(): // the server stops by itself only if it loses the store
			in.log.Warn("restarting from the current state of the store, new connections will wait")
			return &restartRequest{config: in.reload.config(), cause: storeLost}
		case <-ctx.Done():
			in.log.Info("shutting down", "timeout", in.reload.config().ShutdownTimeout.String())
			return nil
		}
	}
}

// shutDown ends the broker. A second signal ends the whole process.
func (in *instance) shutDown(next *restartRequest, service *service) (*restartRequest, error) {
	if next == nil {
		service.end()
		if err := in.closeSockets(); err != nil { // new clients are refused, and find another server
			in.log.Warn("cannot close sockets", "err", err)
		}
	} else {
		service.pause()
	}
	in.served = in.reload.config()
	if next != nil {
		in.drainIdle(in.broker.Server, in.served.RestartSpread, in.log.Logger)
	}
	ended, err := shutdown(in.broker.Server, in.served, in.log.Logger, in.signals, next == nil)
	if ended {
		return nil, err
	}
	return next, err
}

// duplicateSignalWindow is how long after a signal another one is ignored as a duplicate. timeout(1), service
// managers and shells signal both the process and its group.
const duplicateSignalWindow = 250 * time.Millisecond

// shutdown stops the server, gracefully until the timeout or a second signal. asked says
// whether a signal has already come; the result says whether one has come by the end.
func shutdown(srv *mqtt.Server, cfg *config.Config, log *slog.Logger, signals <-chan os.Signal, asked bool) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), cfg.ShutdownTimeout)
	defer cancel()
	began := time.Now()
	done := make(chan error, 1)               // buffered, in case a second signal ends the wait
	go func() { done <- srv.Shutdown(ctx) }() //arch:ok waited for below, but for a second signal, which ends the process
	for {
		select {
		case err := <-done:
			if errors.Is(err, context.DeadlineExceeded) {
				log.Warn("shutdown timeout reached, closed connections with undelivered messages")
				err = nil
			}
			log.Info("stopped")
			return asked, err
		case s := <-signals:
			if !asked { // a restart was in progress
				log.Info("shutting down", "signal", s.String())
				asked, began = true, time.Now()
			} else if time.Since(began) >= duplicateSignalWindow {
				return true, errSecondSignal
			}
		}
	}
}
