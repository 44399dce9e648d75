// Package rabbitmq is the target of a bridge to RabbitMQ, over AMQP 0-9-1. Each message is acknowledged when
// RabbitMQ has confirmed it, and the messages of a client stay in order. Temporary failures are retried until
// they succeed.
package rabbitmq

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Format selects the encoding of a message's body when no Payload template is set.
type Format string

// The formats.
const (
	// Raw is the payload as it was published; the rest is in headers. Events other than
	// messages are JSON.
	Raw Format = "raw"
	// JSON is the object that webhooks send.
	JSON Format = "json"
)

// Options configures a Target. Zero values mean the defaults.
type Options struct {
	// Addresses are RabbitMQ nodes, host:port; the first that answers is used.
	Addresses []string
	// TLS, if not nil, encrypts the connections.
	TLS *tls.Config
	// Username and Password are the credentials. An empty Username authenticates with
	// the certificate in TLS, which RabbitMQ must allow (rabbitmq_auth_mechanism_ssl).
	Username, Password string
	// VirtualHost is "/" if empty.
	VirtualHost string

	// Exchange gets the messages and must exist; "" is the default exchange, which has a
	// routing key for each queue: its name.
	Exchange string
	// RoutingKey is a template, see bridge.RoutingKey; "${topic}" if empty.
	RoutingKey string
	// Payload is a template, see bridge.ParsePayload. If empty, Format determines the body.
	Payload string
	// Format is Raw if empty.
	Format Format
	// AllowUnrouted counts an unroutable message as forwarded. Otherwise it is dead-lettered.
	AllowUnrouted bool
}

func (o *Options) validate() error {
	if len(o.Addresses) == 0 {
		return errors.New("addresses: at least one RabbitMQ node is required, for example rabbit1:5672")
	}
	for _, address := range o.Addresses {
		if _, _, err := net.SplitHostPort(address); err != nil {
			return fmt.Errorf("addresses: %q is not a valid address; use host:port, for example rabbit1:5672", address)
		}
	}
	if o.Username == "" && (o.Password != "" || o.TLS == nil || len(o.TLS.Certificates) == 0) {
		return errors.New("username: RabbitMQ requires authentication; set username and password, or a client certificate")
	}
	if len(o.Exchange) > maxShort {
		return fmt.Errorf("exchange: the name of %d bytes exceeds the AMQP limit of %d", len(o.Exchange), maxShort)
	}
	return nil
}

// encoder parses the templates.
func (o *Options) encoder() (*encoder, error) {
	e := &encoder{format: cmp.Or(o.Format, Raw)}
	if e.format != Raw && e.format != JSON {
		return nil, fmt.Errorf("format: %q is not valid; use raw or json", o.Format)
	}
	var err error
	if e.key, err = bridge.ParseTemplate(cmp.Or(o.RoutingKey, "${topic}"), bridge.RoutingKey); err != nil {
		return nil, fmt.Errorf("routing_key: %w", err)
	}
	if o.Payload != "" {
		if o.Format != "" {
			return nil, errors.New("payload: set either payload or format, not both")
		}
		if e.payload, err = bridge.ParsePayload(o.Payload); err != nil {
			return nil, fmt.Errorf("payload: %w", err)
		}
	}
	return e, nil
}
