package serve

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/alarms"
	"github.com/linnetmq/linnet/internal/errinfo"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// prepareListeners is the component that binds the listeners.
func prepareListeners(p *plan) startFunc {
	cfg, b := p.config, p.broker
	p.inspect(func() {
		for i := range cfg.Listeners {
			l, key := &cfg.Listeners[i], config.Element("listeners", i)
			if !p.inUse {
				p.inspectAddress(key+".address", l)
			}
			if l.ForClients() && cfg.AnonymousAt(l) == config.Everybody {
				p.warn(key, "anyone can connect without credentials")
			}
		}
	})
	return func() (running, error) {
		b.listening.Store(cfg)
		for i := range cfg.Listeners {
			if err := b.addListener(cfg, &cfg.Listeners[i]); err != nil {
				return running{}, err
			}
		}
		b.endpoints.Keep(b.Listeners())
		return running{
			reload: b.reloadNewListeners, metrics: []prometheus.Collector{&b.handshakes},
			alarms: []alarms.Source{func() []apitypes.Alarm { return closedByImport(b.listening.Load()) }},
			manage: func(o *rest.Options) { o.OnFailedHandshake = b.handshakes.onFailure },
		}, b.certs.AddRevocations(b.Server)
	}
}

func (p *plan) inspectAddress(key string, l *config.Listener) {
	err := p.probeListener(l)
	if errors.Is(err, syserr.EADDRINUSE) && p.config.IsOptional(l) {
		p.warn(key, "the broker starts without this listener: %v", err)
		return
	}
	if errors.Is(err, syserr.EADDRINUSE) && p.config.Cluster.IsEdge() { // it has no lock file that shows whether it is running
		p.warn(key, "%s is in use, which is expected only if this edge node is running", l.Address)
		return
	}
	p.fail(key, err)
}

// addListener binds one listener of cfg.
func (b *broker) addListener(cfg *config.Config, wanted *config.Listener) error {
	l, err := b.newListener(cfg, wanted)
	if err == nil {
		b.handshakes.observe(wanted, l)
		err = b.AddListener(l)
	}
	if cause, ok := errors.AsType[*errinfo.ListenerError](err); ok {
		err = cause // name the listener only once
	}
	if errors.Is(err, syserr.EADDRINUSE) && cfg.IsOptional(wanted) {
		b.log.Warn("websocket listener disabled because its address is in use; choose another with --wsport", "address", wanted.Address, "err", err)
		return nil
	}
	if errors.Is(err, syserr.EADDRINUSE) {
		return b.addressInUse(wanted, err)
	}
	if err != nil {
		return err
	}
	b.handshakes.register(wanted, l)
	return nil
}

// addressInUse adds a hint to err: what may be using the port, or how to choose another.
func (b *broker) addressInUse(l *config.Listener, err error) error {
	if b.listening.Load().HasStored(string(config.ListenerList)) && b.config.WithoutStored().Listener(l.ID) == nil {
		return fmt.Errorf("%w; to remove this listener while the broker is stopped, run: linnet config reset --data %s listeners/%s", err, b.config.DataDir, l.ID)
	}
	if im := b.config.Imported; im != nil {
		return fmt.Errorf("%w; %s may still be running with this configuration", err, im.Broker)
	}
	if flag := portFlags[l.Protocol]; flag != "" {
		return fmt.Errorf("%w, for example with linnet %s PORT", err, flag)
	}
	return err
}

// portFlags are the flags that give listeners another port.
var portFlags = map[string]string{config.TCP: "-p", config.TLS: "--tls-port", config.WebSocket: "--wsport", config.HTTP: "--http"}

// sharedAPI is the management API on the port of a WebSocket listener. Its
// handler is set before the server serves.
type sharedAPI struct{ http.Handler }

// newListener creates a listener, not yet bound.
func (b *broker) newListener(cfg *config.Config, l *config.Listener) (mqtt.Listener, error) {
	c, err := b.listenerConfig(cfg, l)
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.ID, err)
	}
	switch l.Protocol {
	case config.CoAP, config.CoAPs:
		return newCoAP(b.Server, l, c), nil
	case config.Sources:
		return listeners.NewHTTP(l.ID, l.Address, c, b.sources), nil
	case config.HTTP:
		return listeners.NewHTTP(l.ID, l.Address, c, listeners.StatsHandler(func() any { return b.Stats() })), nil
	}
	return newMQTTListener(l, c)
}

func (b *broker) listenerConfig(cfg *config.Config, l *config.Listener) (*listeners.Config, error) {
	c, err := commonListenerConfig(cfg, l, b.sockets)
	if err != nil {
		return nil, err
	}
	c.WebsocketPacketSize = func() uint32 { // it can change while the listener stays open
		o := b.Options()
		return cmp.Or(o.ListenerPacketSize[l.ID], o.Capabilities.MaximumPacketSize)
	}
	if b.endpoints != nil {
		c.Relayed = b.endpoints.Open(l.ID)
	}
	if cfg.AdminAt() == l {
		c.WebsocketPages = &b.shared
	}
	if !l.Secure() {
		return c, nil
	}
	certs, err := certificates.NewWithTickets(b.config, l, b.handshakes.ticketsOf(b.config, l, b.log), b.acme, b.access.RecheckSoon, b.log)
	if err != nil {
		return nil, err
	}
	b.certs.Put(l.ID, certs)
	c.TLSConfig = certs.Config()
	return c, nil
}
