package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"slices"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// ReserveAddresses binds the addresses of the listeners that a reload adds, without accepting clients. TCP and Unix
// sockets stay open in sockets, also after an error, until a listener takes them or Trim is called.
func ReserveAddresses(current, next *config.Config, sockets *listeners.Sockets) error {
	var errs []error
	for _, wanted := range next.ListenersNotIn(current) {
		if current.Occupies(wanted) { // it replaces that listener
			errs = append(errs, probeHost(wanted))
			continue
		}
		l, err := rawListener(wanted, sockets)
		if err == nil {
			err = errors.Join(l.Listen(slog.New(slog.DiscardHandler)), l.Close(context.Background()))
		}
		if err == nil || errors.Is(err, syserr.EADDRINUSE) && next.IsOptional(wanted) {
			continue
		}
		if _, named := errors.AsType[*errinfo.ListenerError](err); !named {
			err = fmt.Errorf("listener %s: %w", wanted.ID, err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// probeHost checks that this host has a listener's address. The port itself is not free until the running listener has
// disconnected its clients.
func probeHost(l *config.Listener) error {
	host, _, _ := net.SplitHostPort(l.Address) // the address has been validated
	if host == "" || l.Protocol == config.Unix {
		return nil
	}
	probe, err := new(net.ListenConfig).Listen(context.Background(), "tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return fmt.Errorf("listener %s: cannot listen on %s; use an address of this host, or only :port for all of them: %w", l.ID, l.Address, err)
	}
	return probe.Close()
}

// has reports whether a listener is configured, or is that of the management API.
func (o *Listeners) has(id string) bool { return id == config.AdminID || o.Config.Listener(id) != nil }

// update closes the listeners that o lacks, binds its new ones, and reopens those that have failed or changed.
func (b *binding) update(o *Listeners) (err error) {
	var open []mqtt.Listener
	reopen := b.failed
	for _, l := range o.Config.ListenersToReopen(b.config) {
		reopen = append(reopen, l.ID)
	}
	for _, l := range b.open {
		if o.has(l.ID()) && !slices.Contains(reopen, l.ID()) {
			open = append(open, l)
		} else {
			err = errors.Join(err, l.Close(context.Background()))
		}
	}
	b.open, b.config, b.failed = open, o.Config, nil
	b.gateway.links.pollers.SetBatching(o.Config.Limits.Batching)
	for i := range o.Config.Listeners {
		if wanted := &o.Config.Listeners[i]; !slices.ContainsFunc(b.open, func(l mqtt.Listener) bool { return l.ID() == wanted.ID }) {
			err = errors.Join(err, b.add(o, wanted))
		}
	}
	b.gateway.disconnectRemoved(o)
	return err
}

// disconnectRemoved closes the sockets and the clients of the listeners that o lacks.
func (g *gateway) disconnectRemoved(o *Listeners) {
	g.links.updateCheck(func(c *listenerCheck) { c.config = o.Config })
	for _, id := range g.lifetimes.endUnless(o.has) {
		if err := o.Sockets.Trim(); err != nil {
			o.Log.Warn("cannot close unused sockets", "err", err)
		}
		g.links.evict(math.MaxInt, func(listener string) bool { return listener == id })
		o.Log.Info("listener removed", "listener", id)
	}
}

// lifetimes has a context for each listener, which ends when the listener is removed. Like the clients, it outlives
// a binding.
type lifetimes struct {
	mu  sync.Mutex
	all map[string]lifetime
}

type lifetime struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func (ls *lifetimes) of(parent context.Context, id string) context.Context {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.all == nil {
		ls.all = map[string]lifetime{}
	}
	l, known := ls.all[id]
	if !known {
		l.ctx, l.cancel = context.WithCancel(parent)
		ls.all[id] = l
	}
	return l.ctx
}

// endUnless ends the contexts of the listeners that do not stay, and returns their IDs.
func (ls *lifetimes) endUnless(stays func(id string) bool) (ended []string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for id, l := range ls.all {
		if !stays(id) {
			l.cancel()
			delete(ls.all, id)
			ended = append(ended, id)
		}
	}
	return ended
}
