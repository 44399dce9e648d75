package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/cmd/linnet/internal/stores"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
)

// join returns the running cluster node, or starts one if there is none or its settings have changed.
func (p *process) join(ctx context.Context, cfg *config.Config, log *slog.Logger) (*replica.Replica, error) {
	if p.replica != nil && p.replica.Is(cfg) {
		p.replica.LogTo(log)
		return p.replica, nil
	}
	if err := p.leaveClusterWithLog(log); err != nil {
		return nil, err
	}
	m, err := replica.Join(ctx, cfg, log)
	if err == nil {
		p.replica = m
	}
	return m, err
}

// leaveCluster stops the cluster node. If it is the leader, another node takes over at once.
func (p *process) leaveCluster() error {
	if p.edge != nil {
		p.edge.Leave()
		p.edge = nil
	}
	m := p.replica
	if m == nil {
		return nil
	}
	p.replica = nil
	return m.Leave()
}

// leaveClusterWithLog is like leaveCluster, but first switches to the new instance's logger.
func (p *process) leaveClusterWithLog(log *slog.Logger) error {
	if p.replica != nil {
		p.replica.LogTo(log)
	}
	if p.edge != nil {
		p.edge.LogTo(log)
	}
	return p.leaveCluster()
}

// openStandalone opens the store of a broker without a cluster. A process that was in a cluster leaves it
// first, or it could be elected leader without running a broker for it.
func (p *process) openStandalone(cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	if err := p.leaveClusterWithLog(log); err != nil {
		return nil, err
	}
	dir := filepath.Join(cfg.DataDir, datadir.ClusterDir)
	begun, err := cluster.Bootstrapped(dir)
	if err != nil {
		return nil, err
	}
	if begun {
		return nil, fmt.Errorf("this node belongs to a cluster and has cluster data in %s; restore the cluster section of the configuration, or move that "+
			"directory away to run standalone with the store from before the cluster was formed", dir)
	}
	return stores.Open(cfg, log)
}

// openReplicated waits until this node leads, opens the cluster's store and fills in the cluster fields of
// in.env. If the instance ends first, it returns no store, and the next restart request or nil to exit.
func (in *instance) openReplicated(ctx context.Context) (mqtt.Store, *restartRequest, error) {
	p, log, at := in.process, in.log.Logger, &in.env
	for {
		lead, next, err := in.follow(ctx)
		if errors.Is(err, syscall.ENOSPC) {
			if !p.awaitDiskSpace(ctx, err, log) {
				return nil, nil, nil
			}
			continue
		}
		if lead == nil {
			return nil, next, err
		}
		in.config = in.lists.Begin(lead, in.config)
		cfg := in.config
		files := p.replica.Files(cfg, log)
		if err := files.Begin(lead); err != nil {
			return nil, nil, err
		}
		store, err := stores.OpenReplicated(lead.Store, cfg, log)
		if errors.Is(err, kv.ErrFenced) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		at.endpoints, at.lease, at.clock, at.files = p.replica.Endpoints, lead.Lease, p.replica.Now, files
		at.rememberKey = p.replica.MemoryKey()
		return store, nil, nil
	}
}

// diskRetryInterval is the time between checks of whether a full disk has room again.
const diskRetryInterval = 5 * time.Second

// awaitDiskSpace stops the cluster node because the disk is full, and waits before it may start again. It
// returns false if the process should exit.
func (p *process) awaitDiskSpace(ctx context.Context, full error, log *slog.Logger) bool {
	log.Error("disk is full; this node cannot participate in the cluster until you free space", "err", full)
	if err := p.leaveCluster(); err != nil {
		log.Debug("cluster node did not shut down cleanly", "err", err)
	}
	if err := p.sockets.Trim(); err != nil { // otherwise clients would wait in the backlog instead of trying another node
		log.Debug("cannot close sockets", "err", err)
	}
	select {
	case <-time.After(diskRetryInterval):
		return true
	case s := <-p.signals:
		log.Info("shutting down", "signal", s.String())
	case <-ctx.Done():
	}
	return false
}

// couldLead validates the files that a broker needs. A new node may lack the password file, since it may get
// that from the cluster.
func couldLead(cfg *config.Config, isNew bool) error {
	if _, err := os.Stat(cfg.Access.PasswordFile); isNew && errors.Is(err, fs.ErrNotExist) {
		without := *cfg
		without.Access.PasswordFile = ""
		cfg = &without
	}
	return CheckFiles(cfg)
}

// follow takes clients to the leader until this node leads. If the instance ends first, it returns the next
// restart request, or nil to exit.
func (in *instance) follow(ctx context.Context) (lead *cluster.Term, next *restartRequest, err error) {
	p, cfg, log := in.process, in.config, in.log.Logger
	m, err := p.join(ctx, cfg, log)
	if err != nil {
		return nil, nil, err
	}
	in.lists = m.Lists(cfg, checkLists, log)
	if p.served != nil && m.Status().Serves { // a restart of the leader: new clients wait in the backlog
		if lead, err := m.Lead(canceled(ctx)); err == nil {
			return lead, nil, nil
		}
	}
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	type result struct {
		term *cluster.Term
		err  error
	}
	leads := make(chan result, 1)
	go func() { //arch:ok ends with waiting
		term, err := m.Lead(waiting)
		leads <- result{term, err}
	}()
	defer p.followACME(cfg, m.DialACME, log)()
	accepting, err := m.Accept(gatewayListeners(cfg, p.sockets, &p.acme, log))
	if err != nil {
		return nil, nil, err
	}
	defer accepting.Close()
	stopFiles := m.Files(cfg, log).Follow(cfg, CheckFiles)
	defer func() { stopFiles() }()
	if p.served == nil && m.Unfit() != "" {
		if err := couldLead(cfg, m.IsBlank()); err != nil {
			return nil, nil, fmt.Errorf("this node would be unable to serve clients as the leader: %w", err)
		}
	}
	if leader, _ := m.Leader(); leader != "" {
		log.Info("proxying clients to the cluster leader", "leader", leader)
	} else {
		log.Info("proxying clients to the cluster leader as soon as one is known")
	}
	if err := p.signalReady(); err != nil {
		log.Warn("cannot signal readiness", "err", err)
	}
	p.notifyReady(log)
	defer p.watchLeader(cfg, m, log)()
	service := notifyFollowing(p.systemd, func() { m.Status() }, log)
	poll := time.NewTicker(listPollInterval)
	defer poll.Stop()
	for exit := false; next == nil && !exit; {
		if cfg != in.config {
			stopFiles()
			cfg = in.config
			stopFiles = m.Files(cfg, log).Follow(cfg, CheckFiles)
		}
		select {
		case r := <-leads:
			return r.term, nil, r.err
		case <-poll.C:
			in.config = in.lists.Poll(in.config)
		case s := <-p.signals:
			log.Info("shutting down", "signal", s.String(), "clients", accepting.Clients(), "timeout", cfg.ShutdownTimeout.String())
			exit = true
		case o := <-p.restarts:
			next = &o
		case reply := <-m.Reloads():
			next = in.answerGatewayReload(reply, service, accepting.Update)
		case <-p.reloads:
			next, _ = in.handleGatewayReload(service, accepting.Update) // it has been logged
		case <-ctx.Done():
			exit = true
		}
	}
	if next == nil {
		service.end()
		p.drain(accepting, cfg.ShutdownTimeout, log)
	} else {
		service.pause()
	}
	p.served = in.config
	return nil, next, nil
}

// canceled returns a context that has already ended.
func canceled(parent context.Context) context.Context {
	ctx, cancel := context.WithCancel(parent)
	cancel()
	return ctx
}

// listPollInterval is how often a follower looks for replicated rules, bridges and histories.
const listPollInterval = 250 * time.Millisecond
