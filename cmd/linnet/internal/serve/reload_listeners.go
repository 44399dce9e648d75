package serve

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/mqtt"
)

// Listeners are two components, so that none has clients without its access settings: they are removed before those
// settings change, and added afterward.

// listenerStopTimeout is how long a reload waits for the connections of a removed listener to close.
const listenerStopTimeout = 5 * time.Second

// prepareListenerRemoval is the component that closes listeners in a reload, and disconnects their clients.
func prepareListenerRemoval(p *plan) startFunc {
	return func() (running, error) {
		return running{reload: func(next *config.Config) (change, error) {
			closed := p.broker.listening.Load().ListenersNotIn(next)
			return change{commit: neverFails(func() { p.broker.removeListenersNotIn(next) }), disconnects: func(cl *mqtt.Client) bool {
				return slices.ContainsFunc(closed, func(l *config.Listener) bool { return l.ID == cl.Listener() })
			}}, nil
		}}, nil
	}
}

func (b *broker) removeListenersNotIn(next *config.Config) {
	current := b.listening.Load()
	left := *current
	left.Listeners = slices.Clone(current.Listeners)
	for _, l := range current.ListenersNotIn(next) {
		b.removeListener(l.ID)
		left.Remove(l.ID)
		b.unusedSockets = true
	}
	b.listening.Store(&left)
}

func (b *broker) removeListener(id string) {
	b.stopListener(id, b.RemoveListener)
	b.certs.Put(id, nil)
	b.handshakes.unregister(id)
}

func (b *broker) stopListener(id string, stop func(context.Context, string) error) {
	ctx, cancel := context.WithTimeout(context.Background(), listenerStopTimeout)
	defer cancel()
	if err := stop(ctx, id); err != nil {
		b.log.Warn("removed listener did not stop cleanly", "listener", id, "err", err)
	}
}

// reloadNewListeners reserves the addresses of new listeners, and then serves them and the changed ones.
func (b *broker) reloadNewListeners(next *config.Config) (change, error) {
	current := b.listening.Load()
	reopened := next.ListenersToReopen(current)
	added := append(next.ListenersNotIn(current), reopened...)
	b.unusedSockets = b.unusedSockets || len(added) > 0
	commit := func() error {
		var errs []error
		bound := *next
		bound.Listeners = slices.Clone(next.Listeners)
		for _, l := range added {
			if slices.Contains(reopened, l) {
				b.stopListener(l.ID, b.CloseListener)
			}
			if err := b.addListener(next, l); err != nil {
				errs = append(errs, err)
				b.removeListener(l.ID)
				bound.Remove(l.ID)
			}
			if !slices.ContainsFunc(b.Listeners(), func(open mqtt.Listener) bool { return open.ID() == l.ID }) {
				b.endpoints.Discard(l.ID)
			}
		}
		b.listening.Store(&bound)
		return errors.Join(append(errs, b.certs.AddRevocations(b.Server))...)
	}
	return change{commit: commit, release: b.closeUnusedSockets}, replica.ReserveAddresses(current, next, b.sockets)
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
