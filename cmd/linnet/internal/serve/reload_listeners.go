package serve

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replica"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// Listeners have two appliers, so that none has clients without its access settings: they are removed before those
// settings change, and added afterward.

// listenerStopTimeout is how long a reload waits for the connections of a removed listener to close.
const listenerStopTimeout = 5 * time.Second

// prepareRemovedListeners is the applier that closes listeners and disconnects their clients.
func (b *broker) prepareRemovedListeners(next *config.Config) (apply func(), err error) {
	return func() {
		removed := b.listening.Load().ListenersNotIn(next)
		for _, l := range removed {
			b.removeListener(l.ID)
		}
		b.unusedSockets = b.unusedSockets || len(removed) > 0
	}, nil
}

func (b *broker) removeListener(id string) {
	ctx, cancel := context.WithTimeout(context.Background(), listenerStopTimeout)
	defer cancel()
	if err := b.RemoveListener(ctx, id); err != nil {
		b.log.Warn("removed listener did not stop cleanly", "listener", id, "err", err)
	}
	b.certs.Put(id, nil)
	b.handshakes.unregister(id)
}

// prepareNewListeners is the applier that reserves the addresses of new listeners, and then serves them.
func (b *broker) prepareNewListeners(next *config.Config) (apply func() error, err error) {
	current := b.listening.Load()
	added := next.ListenersNotIn(current)
	if len(added) > 0 {
		if err := next.Clone().Validate(); err != nil { // together with the running settings that require a restart
			return nil, err
		}
		b.unusedSockets = true
	}
	return func() error {
		if err := b.SetListenerOptions(options(next, b.log)); err != nil {
			return err
		}
		var errs []error
		bound := *next
		bound.Listeners = slices.Clone(next.Listeners)
		for _, l := range added {
			if err := b.addListener(next, l); err != nil {
				errs = append(errs, err)
				b.removeListener(l.ID)
				bound.Remove(l.ID) // so that the next reload tries again
			}
			if !slices.ContainsFunc(b.Listeners(), func(open mqtt.Listener) bool { return open.ID() == l.ID }) {
				b.endpoints.Discard(l.ID)
			}
		}
		b.listening.Store(&bound)
		return errors.Join(append(errs, b.certs.AddRevocations(b.Server))...)
	}, replica.ReserveAddresses(current, next, b.sockets)
}

// closeUnusedSockets frees the addresses of removed listeners, and those that a failed reload has reserved.
func (b *broker) closeUnusedSockets() {
	select {
	case <-b.Stopping(): // the next instance needs the sockets
		return
	default:
	}
	if b.unusedSockets && b.sockets != nil {
		if err := b.sockets.Trim(); err != nil {
			b.log.Warn("cannot close unused sockets", "err", err)
		}
	}
	b.unusedSockets = false
}

// reloadGateway reloads a follower or an edge node. If only listeners were added or removed, or lists have changed that
// the leader alone uses, it calls update, and other clients stay connected. It returns a request if the node must
// restart in place instead.
func (in *instance) reloadGateway(update func(*replica.Listeners) error) (*restartRequest, error) {
	next, err := in.load()
	if err == nil {
		err = in.log.reopen()
	}
	if err == nil {
		err = in.checkGatewayFiles(next)
	}
	var useACME func()
	if err == nil {
		useACME, err = in.acme.Prepare(next)
	}
	if err == nil && config.ListenersNeedRestart(in.config, next) == "" {
		if err = replica.ReserveAddresses(in.config, next, in.sockets); err != nil {
			err = errors.Join(err, in.sockets.Trim())
		}
	}
	if err != nil {
		in.log.Error("cannot reload configuration, keeping the previous one", "err", err)
		return nil, err
	}
	next = in.lists.Sync(next)
	var changed []string
	for _, c := range config.Changes(in.config, next) {
		if !c.Live || c.Key != "listeners" && !slices.Contains(config.Lists, config.List(c.Key)) {
			return &restartRequest{config: next, cause: restart}, nil
		}
		changed = append(changed, c.Key)
	}
	if len(changed) == 0 { // the files that the configuration names may have changed
		return &restartRequest{config: next, cause: restart}, nil
	}
	in.config = next
	useACME()
	if err := update(gatewayListeners(next, in.sockets, &in.acme, in.log.Logger)); err != nil {
		in.log.Error("configuration only partially applied", "err", err)
		return nil, err
	}
	in.log.Info("configuration reloaded", "changed", changed)
	return nil, nil
}

// handleGatewayReload is reloadGateway with notifications for systemd.
func (in *instance) handleGatewayReload(service *service, update func(*replica.Listeners) error) (*restartRequest, error) {
	service.check(service.reloading())
	next, err := in.reloadGateway(update)
	switch {
	case err != nil:
		service.check(service.ready(followingStatus + "; configuration reload failed"))
	case next == nil:
		service.check(service.ready(followingStatus))
	}
	return next, err
}

// answerGatewayReload handles a reload request of the management API. It reports every change as applied, because a node
// without a broker restarts in place by itself.
func (in *instance) answerGatewayReload(reply replica.ReloadRequest, service *service, update func(*replica.Listeners) error) *restartRequest {
	before := in.config
	next, err := in.handleGatewayReload(service, update)
	after := in.config
	if next != nil {
		after = next.config
	}
	done := rest.Reloaded{Changed: []string{}, WaitingForRestart: []string{}}
	for _, c := range config.Changes(before, after) {
		done.Changed = append(done.Changed, c.Key)
	}
	reply(done, err)
	if next != nil {
		<-time.After(restartDelay)
	}
	return next
}

// checkGatewayFiles validates the files that a follower or an edge node needs.
func (in *instance) checkGatewayFiles(cfg *config.Config) error {
	if !cfg.Cluster.IsEdge() {
		return couldLead(cfg, in.replica != nil && in.replica.IsBlank())
	}
	c := checker{cfg: cfg}
	c.certificateFiles(cfg)
	return c.err()
}
