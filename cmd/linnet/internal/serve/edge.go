package serve

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
)

// runEdge is runInstance for an edge node, which has no broker and no data directory.
func (in *instance) runEdge(ctx context.Context) (next *restartRequest, started bool, err error) {
	cfg, log := in.config, in.log.Logger
	if err := in.joinAsEdge(ctx, cfg, log); err != nil {
		return nil, false, err
	}
	defer in.followACME(cfg, in.edge.DialACME, log)()
	serving, err := in.edge.Accept(gatewayListeners(cfg, in.sockets, &in.acme, log))
	if err != nil {
		return nil, false, err
	}
	defer serving.Close()
	if err := errors.Join(in.sockets.Trim(), in.signalReady()); err != nil {
		log.Warn("cannot close unused sockets or notify the previous process", "err", err)
	}
	var urls []string
	for _, l := range serving.Listeners() {
		if c := cfg.Listener(l.ID()); c != nil {
			url, _, _ := urlOf(c, l)
			urls = append(urls, url)
		}
	}
	log.Info("ready", "version", cli.Release(), "urls", urls)
	if in.served == nil {
		log.Info("running as an edge node; clients are served once the cluster leader is found", "join", cfg.Cluster.Join)
	} else {
		log.Info("running as an edge node after a reload", "join", cfg.Cluster.Join)
	}
	in.notifyReady(log)
	service := notifyStart(in.systemd, followingStatus, func() { serving.Clients() }, log)
	gateway := &gatewayReloader{instance: in, service: service, update: serving.Update}
	restarts, stopRestarts := gateway.acceptRestarts(in.edge.SetControl)
	defer stopRestarts()
	for next == nil {
		in.served, cfg = in.config, in.config
		select {
		case r := <-restarts:
			next = gateway.answerRestart(ctx, r)
			continue
		case reply := <-in.edge.Reloads():
			next = gateway.answer(ctx, reply)
			continue
		case <-in.reloads:
			_, next, _ = gateway.reload(ctx) // it has been logged
			continue
		case s := <-in.signals:
			log.Info("shutting down; disconnecting clients gradually", "signal", s.String(), "clients", serving.Clients(), "timeout", cfg.ShutdownTimeout.String())
		case <-ctx.Done():
			log.Info("shutting down; disconnecting clients gradually", "clients", serving.Clients(), "timeout", cfg.ShutdownTimeout.String())
		}
		service.end()
		in.drain(serving, cfg.ShutdownTimeout, log)
		return nil, true, nil
	}
	service.pause()
	return next, true, nil
}

// joinAsEdge starts the edge node, unless it is already running with these settings.
func (p *process) joinAsEdge(ctx context.Context, cfg *config.Config, log *slog.Logger) (err error) {
	if p.edge != nil && p.edge.Is(cfg) {
		p.edge.LogTo(log)
		return nil
	}
	if err := p.leaveClusterWithLog(log); err != nil {
		return err
	}
	p.edge, err = replica.JoinAsEdge(ctx, cfg, log)
	return err
}

// drain refuses new clients, so that they go to other nodes, and disconnects the others. A second signal ends it.
func (p *process) drain(serving replica.Drainer, within time.Duration, log *slog.Logger) {
	serving.StopAccepting()
	if err := p.sockets.Trim(); err != nil {
		log.Warn("cannot close sockets", "err", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		defer cancel()
		serving.Drain(ctx, within)
	})
	for began := time.Now(); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-p.signals:
			if time.Since(began) >= duplicateSignalWindow {
				cancel()
			}
		}
	}
	cancel()
	wg.Wait()
	log.Info("stopped")
}
