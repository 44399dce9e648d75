package rabbitmq

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/linnetmq/linnet/internal/lease"
)

const (
	dialTimeout      = 10 * time.Second
	handshakeTimeout = 20 * time.Second
	closeTimeout     = time.Second
	heartbeat        = 10 * time.Second
)

// connection is a RabbitMQ connection with a channel in confirm mode. The library drops what a listener
// does not receive within five seconds (notifyTimeout in its channel.go), so the Go channels have room
// for everything that can be in flight.
type connection struct {
	conn     net.Conn
	amqp     *amqp.Connection
	channel  *amqp.Channel
	confirms chan amqp.Confirmation // in publish order; closed when the connection closes
	returns  chan amqp.Return       // each arrives before its confirmation
	alarms   chan amqp.Blocking
	closed   chan *amqp.Error // holds the reason once confirms is closed
	stop     func() bool
}

// connect connects and checks that the exchange exists. The connection is closed when t.ctx is canceled.
func (t *Target) connect(address string) (*connection, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := lease.Of(t.link).Dial(dialer.DialContext)(t.ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	c := &connection{
		conn:     conn,
		confirms: make(chan amqp.Confirmation, maxInflight), returns: make(chan amqp.Return, maxInflight),
		alarms: make(chan amqp.Blocking, 8), closed: make(chan *amqp.Error, 1), // alarms are few; closed gets one value
		stop: context.AfterFunc(t.ctx, func() { _ = conn.Close() }), // unblocks writers
	}
	if err := c.open(t, conn, address); err != nil {
		c.close()
		_ = conn.Close() // the first error is the reason
		return nil, err
	}
	return c, nil
}

func (c *connection) open(t *Target, conn net.Conn, address string) error {
	_ = conn.SetDeadline(time.Now().Add(handshakeTimeout)) // the library clears it
	if t.options.TLS != nil {
		config := t.options.TLS.Clone()
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(address)
		}
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(t.ctx); err != nil {
			return err
		}
		conn = secure
	}
	login := []amqp.Authentication{&amqp.ExternalAuth{}}
	if t.options.Username != "" {
		login = []amqp.Authentication{&amqp.PlainAuth{Username: t.options.Username, Password: t.options.Password}}
	}
	about := amqp.NewConnectionProperties()
	about["connection_name"] = "linnet"
	var err error
	c.amqp, err = amqp.Open(conn, amqp.Config{SASL: login, Vhost: t.options.VirtualHost, Heartbeat: heartbeat, Locale: "en_US", Properties: about})
	if err != nil {
		return err
	}
	c.amqp.NotifyBlocked(c.alarms)
	if c.channel, err = c.amqp.Channel(); err != nil {
		return err
	}
	if t.options.Exchange != "" { // the default exchange cannot be queried
		if err := c.channel.ExchangeDeclarePassive(t.options.Exchange, "topic", true, false, false, false, nil); err != nil {
			return err
		}
	}
	if err := c.channel.Confirm(false); err != nil {
		return err
	}
	c.channel.NotifyPublish(c.confirms)
	c.channel.NotifyReturn(c.returns)
	c.channel.NotifyClose(c.closed)
	return nil
}

// publish sends a message. An error means that the connection has failed.
func (c *connection) publish(o *Options, s *outbound) (err error) {
	s.confirmation, err = c.channel.PublishWithDeferredConfirm(o.Exchange, s.key, !o.AllowUnrouted, false, s.publishing)
	return err
}

// reason returns why the connection closed. Call it after confirms has been closed.
func (c *connection) reason() error {
	if err := <-c.closed; err != nil {
		return err
	}
	return errClosed
}

var errClosed = errors.New("the connection was closed")

func (c *connection) close() {
	if c.amqp != nil {
		_ = c.amqp.CloseDeadline(time.Now().Add(closeTimeout)) // the connection is discarded either way
	}
	c.stop()
}
