package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/certificates"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// ssoHeaderBytes allows a 64 KiB token, or the cookies that an authenticating proxy forwards.
const ssoHeaderBytes = 80 << 10

// commonListenerConfig returns the settings of a listener that are the same on every node, apart from TLS.
func commonListenerConfig(cfg *config.Config, l *config.Listener, sockets *listeners.Sockets) (c *listeners.Config, err error) {
	c = &listeners.Config{
		WebsocketPath: l.Path, WebsocketOrigins: l.Origins, ProxyProtocol: l.ProxyProtocol, ProxyCertificates: l.HasProxyIdentity(),
		Sockets: sockets, AddressFamily: l.AddressFamily, MaximumTLSRecord: int(l.TLS.RecordSize),
		HandshakeTimeout: l.HandshakeTimeout, KeepAlive: l.TCPKeepAlive, ArrivingPerAddress: pendingPerAddress(&cfg.Limits),
		WebsocketCompression: l.Compression, WebsocketPacketSize: func() uint32 { return cmp.Or(l.PacketSize, cfg.Capabilities.MaximumPacketSize) },
	}
	if a, shared := &cfg.Admin, cfg.AdminAt(); (a.OIDC.Issuer != "" || a.TrustedHeaders.Enabled) && (l.ID == config.AdminID || shared != nil && shared.ID == l.ID) {
		c.MaximumHeaderBytes = ssoHeaderBytes
	}
	if l.TCPKeepAlive == 0 {
		c.KeepAlive = -1 // off
	}
	if c.ProxyTrusted, err = l.TrustedProxies(); err != nil {
		return nil, err
	}
	if c.UnixMode, err = l.UnixPermissions(); err != nil {
		return nil, err
	}
	return c, nil
}

// newMQTTListener creates an unbound listener for one of the protocols that carry MQTT.
func newMQTTListener(l *config.Listener, c *listeners.Config) (mqtt.Listener, error) {
	switch l.Protocol {
	case config.TCP:
		return listeners.NewTCP(l.ID, l.Address, c), nil
	case config.TLS:
		return listeners.NewTLS(l.ID, l.Address, c), nil
	case config.WebSocket, config.WebSockets:
		return listeners.NewWebsocket(l.ID, l.Address, c), nil
	case config.Unix:
		return listeners.NewUnixSock(l.ID, l.Address, c), nil
	case config.QUIC:
		return newQUIC(l, c)
	}
	return nil, fmt.Errorf("listener %s: unsupported protocol %q", l.ID, l.Protocol)
}

// gatewayListeners returns the listeners of a cluster node that does not lead.
func gatewayListeners(cfg *config.Config, sockets *listeners.Sockets, manager *acme.Manager, log *slog.Logger) *replica.Listeners {
	var h handshakes
	create := func(l *config.Listener, healthy func(context.Context) bool) (mqtt.Listener, error) {
		c, err := commonListenerConfig(cfg, l, sockets)
		if err != nil {
			return nil, err
		}
		if c.Healthy = healthy; l.Secure() {
			certs, err := certificates.NewWithTickets(cfg, l, h.ticketsOf(cfg, l, log), manager, func() {}, log) // the leader rechecks connected clients
			if err != nil {
				return nil, err
			}
			c.TLSConfig = certs.Config()
		}
		return newMQTTListener(l, c)
	}
	return &replica.Listeners{Config: cfg, Sockets: sockets, Log: log, ACME: manager, New: create}
}

// AcceptStream implements replica.Broker. The other node's configuration may differ, so the client must also satisfy
// the TLS settings of this node's listener.
func (b *broker) AcceptStream(listener string, conn net.Conn) error {
	l := b.listening.Load().Listener(listener)
	if l == nil || !l.ForClients() {
		return errors.New("the leader has no listener with this ID; use the same listener IDs on all nodes")
	}
	if l.Secure() {
		state := conninfo.TLSState(conn)
		if state == nil {
			return errors.New("the leader's listener with this ID uses TLS; use the same protocol on all nodes")
		}
		if err := b.certs.Recheck(listener, state); err != nil {
			return fmt.Errorf("%w; use the same tls settings and files on all nodes", err)
		}
		if stream, ok := conn.(resume.Stream); ok && stream.Request() != nil { // its handshake may be long ago
			if err := b.certs.CheckDates(listener, state, time.Now()); err != nil {
				return err
			}
		}
	}
	return b.EstablishConnection(listener, conn)
}

// HandshakeFailed implements replica.Broker.
func (b *broker) HandshakeFailed(listener string, remote net.Addr, err error) {
	b.handshakes.failed(listener, remote, err)
}

// Connections implements replica.Broker.
func (b *broker) Connections() int { return int(b.Stats().ClientsConnected) }

// Config implements replica.Broker.
func (b *broker) Config() *config.Config { return b.listening.Load() }
