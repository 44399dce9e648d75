package serve

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/linnetmq/linnet/cmd/linnet/internal/backups"
	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/cmd/linnet/internal/stores"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/mqtt"
)

// errSecondSignal is returned after a second signal.
var errSecondSignal = errors.New("shutdown aborted by a second signal; connections were closed immediately")

// instance is one run of the broker, from startup until shutdown or restart.
type instance struct {
	*process
	config   *config.Config // the initial configuration, or the current one while the node does not lead
	lists    *replica.Lists // nil unless this is a data node of a cluster
	log      *logs
	env      environment
	broker   *broker
	reload   *reloader
	api      *admin
	cleanups []func() error // run in reverse order by close
}

// runInstance serves until ctx ends, or a signal or restart request arrives. started reports whether it got
// as far as serving. next describes the next instance, and is nil to exit.
func (p *process) runInstance(ctx context.Context, cfg *config.Config, why cause) (next *restartRequest, started bool, err error) {
	in := &instance{process: p, config: cfg, env: environment{sockets: p.sockets}}
	defer func() { err = errors.Join(err, in.close()) }()
	if err := in.openLog(); err != nil {
		return nil, false, err
	}
	if cfg.Cluster.IsEdge() {
		return in.runEdge(ctx)
	}
	if err := in.openDataDir(); err != nil {
		return nil, false, err
	}
	store, next, err := in.openStore(ctx)
	if err != nil {
		return nil, false, err
	}
	if store == nil && in.config.Cluster.Address != "" { // this node does not lead
		return next, true, nil
	}
	if err := in.openBroker(store); err != nil {
		return nil, false, err
	}
	if next, err := in.serve(); err != nil {
		return next, next != nil, err
	}
	service := in.announceReady(why)
	stopBackups := in.broker.backups.Start()
	next = in.await(ctx, service)
	stopBackups() // before the store closes
	next, err = in.shutDown(next, service)
	return next, true, err
}

// onClose registers a cleanup function for the end of the instance.
func (in *instance) onClose(end func() error) { in.cleanups = append(in.cleanups, end) }

// stopOnClose is like onClose, for a function that cannot fail.
func (in *instance) stopOnClose(stop func()) { in.onClose(func() error { stop(); return nil }) }

func (in *instance) close() (err error) {
	for _, end := range slices.Backward(in.cleanups) {
		err = errors.Join(err, end())
	}
	return err
}

// openLog opens the log, and sets up the runtime.
func (in *instance) openLog() (err error) {
	if in.log, err = openLogs(in.config, in.std.Err); err != nil {
		return err
	}
	in.onClose(in.log.Close)
	limitMemory(in.log.Logger, memlimit.FromCgroup)
	if err := bare.CheckRing(); err != nil && in.served == nil {
		in.log.Info("not using io_uring; sending to many clients takes more cpu time", "err", err)
	}
	in.stopOnClose(allocateBallast())
	select {
	case <-in.restarts: // discard a late request for the previous instance
	default:
	}
	return nil
}

// openDataDir locks the data directory for this process.
func (in *instance) openDataDir() error {
	data, err := datadir.Open(in.config.DataDir)
	if err != nil {
		return err
	}
	in.onClose(data.Close)
	in.detectCrash()
	if err := datadir.RestrictPermissions(in.config.DataDir); err != nil {
		in.log.Warn("management api credential files may be readable by other users; make the broker's user their owner and set mode 600", "err", err)
	}
	stopProfile, err := startProfile(&in.config.Profile)
	if err != nil {
		return err
	}
	in.onClose(stopProfile)
	return nil
}

// openStore opens the store, or returns nil if none is configured. In a cluster it waits until this node
// leads; if the instance ends first, it returns no store and the next restart request.
func (in *instance) openStore(ctx context.Context) (store mqtt.Store, next *restartRequest, err error) {
	if in.config.Cluster.Address != "" {
		return in.openReplicated(ctx)
	}
	store, err = in.openStandalone(in.config, in.log.Logger)
	return store, nil, err
}

// openBroker creates the broker and its management API. After an error the store is closed.
func (in *instance) openBroker(store mqtt.Store) (err error) {
	stores.RemovePartial(in.log.Logger, in.config.DataDir, backups.Dir(in.config))
	if err := in.openACME(); err != nil {
		return errors.Join(err, stores.Close(store))
	}
	if in.broker, err = newBrokerIn(in.env, in.config, in.log.Logger, store); err != nil {
		return errors.Join(err, stores.Close(store))
	}
	in.env.endpoints.Keep(in.broker.Listeners())
	in.stopOnClose(in.broker.access.Close)
	in.onClose(in.broker.tracing.close)
	in.reload = newReloader(in.config, in.broker, in.log, in.load)
	in.reload.process, in.reload.lists = in.process, in.lists
	if err := in.openAdminAuth(); err != nil {
		return errors.Join(err, in.broker.Close(), stores.Close(store))
	}
	in.broker.backups = backups.New(in.reload.config, store, in.log.Logger)
	if err := errors.Join(in.openMembers(), in.openAlarms()); err != nil {
		return errors.Join(err, in.broker.Close(), stores.Close(store))
	}
	if in.api, err = startAdmin(in.config, in.broker, in.log, in.reload, in.alarms); err != nil {
		return errors.Join(err, in.broker.Close(), stores.Close(store))
	}
	in.onClose(in.api.Close)
	in.stopOnClose(in.env.files.Lead(in.reload.config, CheckFiles))
	return nil
}

// serve loads the stored state and starts serving. After an error, a non-nil next requests a restart.
func (in *instance) serve() (next *restartRequest, err error) {
	restore := relaxGC()
	err = in.broker.Serve()
	restore()
	if err == nil {
		in.stopOnClose(in.replica.ServeLinks(in.broker, in.log.Logger))
		return nil, nil
	}
	err = errors.Join(err, in.broker.Close())
	if in.config.Cluster.Address != "" && errors.Is(err, kv.ErrFenced) { // another node has become leader since the store was opened
		return &restartRequest{config: in.config, cause: storeLost}, err
	}
	return nil, err
}

// announceReady reports to the user and to systemd that the broker is serving, and starts the background
// monitors.
func (in *instance) announceReady(why cause) *service {
	in.starts.WithLabelValues(string(why)).Inc()
	if err := errors.Join(in.sockets.Trim(), in.signalReady()); err != nil {
		in.log.Warn("cannot close unused sockets or notify the previous process", "err", err)
	}
	announce(in.config, in.broker.Server, in.api, in.log, in.std.Err, cli.IsTerminal(in.std.Err))
	for _, text := range in.config.Warnings() {
		in.log.Warn("setting is used literally", "what", text)
	}
	logImportWarnings(in.config, in.log, in.std.Err)
	in.notifyReady(in.log.Logger)
	in.stopOnClose(in.broker.certs.Watch(in.log.Logger))
	in.stopOnClose(in.acme.Lead(in.env.files.ReplicateACME))
	in.stopOnClose(in.replica.Watch(in.log.Logger))
	in.stopOnClose(in.replica.Shed(in.reload.config, in.broker.Server, in.log.Logger))
	in.stopOnClose(in.alarms.Watch(in.broker.publishAlarms))
	in.crashUnreported = false
	return notifyStart(in.systemd, in.broker.Server, in.log.Logger)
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
	in.api.EndStreams()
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
