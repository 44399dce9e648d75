package coap

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/plgd-dev/go-coap/v3/message/codes"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/datagram"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

const (
	// maxLogins bounds the logins from one port, of which a gateway has several.
	maxLogins = 64
	// brokerTimeout limits how long a request waits for the server. A device gives up after 45 seconds.
	brokerTimeout = 30 * time.Second
)

// session is the MQTT client of one login of a device.
type session struct {
	device    *device
	client    *client.Client
	conn      net.Conn
	namespace atomic.Pointer[mqtt.Namespace]
	lastID    uint32 // the last Subscription Identifier used

	mu           sync.Mutex // guards the fields below, which the client's goroutine also uses
	observations []*observation
	backlog      backlog
	reading      *retainedRead
}

// serverConn is the server's end of a session's connection.
type serverConn struct {
	net.Conn
	path    datagram.Path
	session *session
}

var (
	_ conninfo.Secure                           = secureServerConn{}
	_ conninfo.NamespaceSetter[*mqtt.Namespace] = serverConn{}
)

// SetNamespace is called by the server when it has authenticated the client.
func (c serverConn) SetNamespace(ns *mqtt.Namespace) { c.session.namespace.Store(ns) }

// RemoteAddr returns the device's address.
func (c serverConn) RemoteAddr() net.Addr { return c.path.RemoteAddr() }

// LocalAddr returns the address that the device has sent to.
func (c serverConn) LocalAddr() net.Addr { return c.path.LocalAddr() }

// secureServerConn is the serverConn of a DTLS device.
type secureServerConn struct {
	serverConn
	state *tls.ConnectionState
}

// ConnectionState returns the device's certificates, as a *tls.Conn does.
func (c secureServerConn) ConnectionState() tls.ConnectionState { return *c.state }

// logIn returns the session for a login, connecting it if necessary. Every request must carry the
// credentials, because a source address does not authenticate the sender.
func (d *device) logIn(ctx context.Context, who login) (*session, error) {
	d.dropEnded()
	if s := d.sessions[who]; s != nil {
		return s, nil
	}
	if len(d.sessions) >= maxLogins {
		return nil, &refusal{codes.TooManyRequests, "too many logins from this port"}
	}
	near, far := net.Pipe()
	s := &session{device: d, conn: near}
	conn := net.Conn(serverConn{far, d.link.path, s})
	if d.tls != nil {
		conn = secureServerConn{serverConn{far, d.link.path, s}, d.tls}
	}
	d.goroutines.Go(func() { _ = d.establish(conn) }) // the MQTT client sees any error
	o := client.Options{ClientID: who.clientID, Username: who.username, Password: []byte(who.password), KeepAlive: -1, OnMessage: s.receive}
	o.Properties.MaximumPacketSize = maxPayload + maxDatagram
	var err error
	if s.client, err = client.Connect(ctx, near, o); errors.Is(err, packets.ErrNotAuthorized) {
		return nil, &refusal{codes.Unauthorized, packets.ErrNotAuthorized.String()}
	} else if err != nil {
		return nil, err
	}
	d.goroutines.Go(func() {
		<-s.client.Done()
		d.wakeUp()
	})
	d.sessions[who], d.loggedIn = s, true
	d.link.markLoggedIn()
	return s, nil
}

func (d *device) wakeUp() { wakeup.Signal(d.wake) }

// dropEnded removes the sessions that the server has ended, and notifies their observers.
func (d *device) dropEnded() {
	for who, s := range d.sessions {
		if err := s.client.Err(); err != nil {
			_ = s.client.Close() // it never fails
			d.endObservations(s, err)
			delete(d.sessions, who)
		}
	}
}

// logOut ends all sessions.
func (d *device) logOut() {
	for _, s := range d.sessions {
		ctx, done := s.withTimeout(context.Background())
		_ = s.client.Disconnect(ctx, packets.CodeSuccess) // it is closed in any case
		done()
	}
}

// withTimeout returns a context for a call to the MQTT client. If the context ends before done is called, the
// connection is closed, because a server that does not read would block the call.
func (s *session) withTimeout(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	stop := context.AfterFunc(ctx, func() { s.conn.Close() })
	return ctx, func() {
		stop()
		cancel()
	}
}
