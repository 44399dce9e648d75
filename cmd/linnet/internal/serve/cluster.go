package serve

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/syserr"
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
	m, err := replica.Join(ctx, cfg, replica.ConfigOptions{Load: p.load, Validate: checkLists, CheckFiles: CheckFiles}, log)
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

// openReplicated waits until this node leads, opens the cluster's store and fills in the cluster fields of
// in.env. If the instance ends first, it returns no store, and the next restart request or nil to exit.
func (in *instance) openReplicated(ctx context.Context) (mqtt.Store, *restartRequest, error) {
	p, log, at := in.process, in.log.Logger, &in.env
	for {
		lead, next, err := in.follow(ctx)
		if errors.Is(err, syserr.ENOSPC) {
			if !p.awaitDiskSpace(ctx, err, log) {
				return nil, nil, nil
			}
			continue
		}
		if lead == nil {
			return nil, next, err
		}
		cfg, err := p.committed().Begin(lead, in.config)
		if err != nil {
			if err := p.declineLeadership(ctx, lead, err); err != nil {
				return nil, nil, err
			}
			continue
		}
		in.config = cfg
		files := p.replica.Files(cfg, log)
		if err := files.Begin(lead); err != nil {
			return nil, nil, err
		}
		store, err := stores.OpenReplicated(lead.Store, lead.Generation(), cfg, log)
		if errors.Is(err, kv.ErrFenced) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		at.endpoints, at.lease, at.clock, at.files = p.replica.Endpoints, lead.Lease, p.replica.Now, files
		at.rememberKey, in.term = p.replica.MemoryKey(), lead
		return store, nil, nil
	}
}

// declineLeadership lets another node lead, because this one cannot use the committed configuration.
func (p *process) declineLeadership(ctx context.Context, lead *cluster.Term, cause error) error {
	if lead.Err() != nil {
		return nil //nolint:nilerr // the term has ended by itself
	}
	p.replica.SetUnfit(cause)
	err := p.replica.TransferLeadership()
	select {
	case <-lead.Done():
		return nil
	case <-time.After(declineTimeout):
	case <-ctx.Done():
	}
	return errors.Join(fmt.Errorf(unableToLead, cause), err)
}

const (
	declineTimeout = 2 * time.Second
	unableToLead   = "this node would be unable to serve clients as the leader: %w"
)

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
	cfg, err := withOwnChanges(cfg.WithoutStored().WithOwnFiles())
	if err != nil {
		return err
	}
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
	if p.served != nil && m.Status().Serves { // a restart of the leader: new clients wait in the backlog
		if lead, err := m.Lead(canceled(ctx)); err == nil {
			return lead, nil, nil
		}
	}
	waiting, stop := context.WithCancel(context.WithoutCancel(ctx)) // the end of ctx is a shutdown, not an error of Lead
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
	listening, err := m.Committed.Effective(cfg)
	if err == nil {
		in.config = listening
	} else { // CheckEligible reports it
		listening = withoutAccounts(cfg)
	}
	accepting, err := m.Accept(gatewayListeners(listening, p.sockets, &p.acme, log))
	if err != nil {
		return nil, nil, err
	}
	defer accepting.Close()
	stopFiles := m.Follow(in.config, log)
	defer func() { stopFiles() }()
	if p.served == nil && m.Unfit() != "" && !m.AwaitsData() {
		if err := couldLead(cfg, m.IsBlank()); err != nil {
			return nil, nil, fmt.Errorf(unableToLead, err)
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
	cfg = in.config
	stopAlarms := p.watchLeader(cfg, m, log)
	defer func() { stopAlarms() }()
	service := notifyStart(p.systemd, followingStatus, func() { m.Status() }, log)
	gateway := &gatewayReloader{instance: in, service: service, update: accepting.Update}
	restarts, stopRestarts := gateway.acceptRestarts(m.SetControl)
	defer stopRestarts()
	poll := time.NewTicker(syncInterval)
	defer poll.Stop()
	for exit := false; next == nil && !exit; {
		if cfg != in.config {
			stopFiles()
			stopAlarms()
			cfg = in.config
			stopFiles, stopAlarms = m.Follow(cfg, log), p.watchLeader(cfg, m, log)
		}
		select {
		case r := <-leads:
			return r.term, nil, r.err
		case <-poll.C:
			next = gateway.sync()
		case s := <-p.signals:
			log.Info("shutting down", "signal", s.String(), "clients", accepting.Clients(), "timeout", cfg.ShutdownTimeout.String())
			exit = true
		case o := <-p.restarts:
			next = &o
		case r := <-restarts:
			next = gateway.answerRestart(ctx, r)
		case reply := <-m.Reloads():
			next = gateway.answer(ctx, reply)
		case <-p.reloads:
			_, next, _ = gateway.reload(ctx) // it has been logged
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
