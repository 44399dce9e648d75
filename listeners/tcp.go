package listeners

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/bare"
	"github.com/linnetmq/linnet/internal/bindaddr"
	"github.com/linnetmq/linnet/internal/syserr"
)

// TCP listens on a TCP port, with or without TLS.
//
// A plain connection is handed over as the socket itself, a syscall.Conn: on Linux
// one that bypasses Go's poller until somebody waits for it, elsewhere the
// *net.TCPConn. A TLS connection is a *tls.Conn whose handshake is done. Where the
// PROXY protocol names another source, a plain connection is a *ProxyConn, and a
// *tls.Conn has one inside.
type TCP struct{ acceptor }

// NewTCP returns a listener for addr ("host:port"; ":1883" for all interfaces, port 0 for a free port). With
// a TLSConfig in cfg it is the same as NewTLS. cfg may be nil. Listen reports errors in cfg.
func NewTCP(id, addr string, cfg *Config) *TCP {
	if cfg != nil && cfg.TLSConfig != nil {
		return NewTLS(id, addr, cfg)
	}
	l := &TCP{newAcceptor(id, "tcp", addr, cfg)}
	l.bind = func() (net.Listener, error) {
		if l.cfg.ProxyProtocol {
			return l.bindTCP()
		}
		return l.bindAll(bare.Listener)
	}
	return l
}

// NewTLS returns a listener for MQTT over TLS; cfg.TLSConfig needs a certificate.
// The listener's copy of it never goes below TLS 1.2, and offers the ALPN name
// "mqtt" if it names none: a client that offers only other names is refused, one
// that offers none is served.
func NewTLS(id, addr string, cfg *Config) *TCP {
	l := &TCP{newAcceptor(id, "tls", addr, cfg)}
	l.bind = func() (net.Listener, error) {
		if l.cfg.TLSConfig == nil {
			_, err := serverTLS(nil, l.alpn)
			return nil, err
		}
		return l.bindTCP()
	}
	return l
}

func (a *acceptor) bindTCP() (net.Listener, error) {
	return a.bindAll(func(ln net.Listener) (net.Listener, error) { return ln, nil })
}

// bindAll opens a socket for each of the listener's addresses, and passes it through wrap.
func (a *acceptor) bindAll(wrap func(net.Listener) (net.Listener, error)) (all net.Listener, err error) {
	addresses, err := bindaddr.Resolve(a.address, a.cfg.AddressFamily)
	if err != nil {
		return nil, err
	}
	open := func(address string) (net.Listener, error) {
		ln, err := a.bindSocket(address)
		if err != nil {
			return nil, err
		}
		return wrap(ln)
	}
	if all, err = open(addresses[0]); err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(all.Addr().String()) // the system may have chosen it
	for _, address := range addresses[1:] {
		host, _, _ := net.SplitHostPort(address)
		switch ln, err := open(net.JoinHostPort(host, port)); {
		case errors.Is(err, syserr.EADDRNOTAVAIL), errors.Is(err, syserr.EAFNOSUPPORT): // IPv6 is turned off, for example
		case err != nil && a.cfg.Sockets.isManaged(a): // the service manager has chosen the addresses
		case err != nil:
			a.cfg.Sockets.release(a)
			return nil, errors.Join(err, all.Close())
		default:
			merged := newMergedListener(all, ln)
			all, merged.reportsBoth = merged, true
		}
	}
	return all, nil
}

// bindSocket opens the port. Accepted connections have TCP_NODELAY and keep-alive
// probes; the backlog is the system's maximum (somaxconn).
func (a *acceptor) bindSocket(address string) (net.Listener, error) {
	var lc net.ListenConfig
	lc.SetMultipathTCP(false) // connections would not inherit the options
	configure(&lc, a.cfg.KeepAlive)
	listen := func() (net.Listener, error) {
		return lc.Listen(context.Background(), bindaddr.Network(a.cfg.AddressFamily), address)
	}
	if a.cfg.Sockets == nil {
		return listen()
	}
	ln, err := a.cfg.Sockets.open(a, address, listen)
	if tcp, ok := ln.(*net.TCPListener); ok {
		if err := adjust(tcp, a.cfg.KeepAlive); err != nil {
			_ = tcp.Close() // the earlier error is the one to report
			return nil, err
		}
		return restrict(a.cfg.Sockets.restrictFamily(a, &savedTCPListener{tcp, a.cfg.KeepAlive}), address)
	}
	return ln, err
}

// savedTCPListener applies the configured keep-alive to connections from a socket in Sockets. A duplicated
// socket has lost its net.ListenConfig, so they would otherwise get Go's default.
type savedTCPListener struct {
	*net.TCPListener
	idle time.Duration
}

// Accept waits for the next connection.
func (l *savedTCPListener) Accept() (net.Conn, error) {
	conn, err := l.AcceptTCP()
	if err != nil {
		return nil, err
	}
	// If the connection is already closed, the first read reports it.
	_ = conn.SetKeepAliveConfig(net.KeepAliveConfig{Enable: l.idle > 0, Idle: l.idle, Interval: l.idle, Count: keepAliveProbes})
	return conn, nil
}
