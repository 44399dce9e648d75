// Package rocketmq is the target of a bridge to Apache RocketMQ 5, through its gRPC proxy. Each message is
// acknowledged when RocketMQ has stored it, and the messages of a client stay in order. Temporary failures
// are retried until they succeed.
package rocketmq

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Format selects the encoding of a message's body when no Payload template is set.
type Format string

// The formats.
const (
	// Raw is the payload as it was published; the rest is in properties. Events other than
	// messages are JSON.
	Raw Format = "raw"
	// JSON is the object that webhooks send.
	JSON Format = "json"
)

// Options configures a Target. Zero values mean the defaults.
type Options struct {
	// Endpoints are RocketMQ proxies, host:port; the first that answers is used.
	Endpoints []string
	// TLS, if not nil, encrypts the connections.
	TLS *tls.Config
	// AccessKey and SecretKey sign each request. Without an AccessKey requests are not signed.
	AccessKey, SecretKey string
	// Namespace is the topics' namespace, for installations that have several, such as hosted ones.
	Namespace string

	// Topic is a template, see bridge.Template, and must be set. Its result is turned into
	// a name that RocketMQ allows: '/' becomes '-', any other illegal character '_'.
	Topic string
	// MessageGroup is a template. Messages of one group stay in their order, also for the
	// consumers of a FIFO topic. "${client_id}" if empty.
	MessageGroup string
	// Tag and Keys are templates. Consumers may filter by Tag, and operators find messages by
	// Keys, which are separated by spaces. Without them a message has none.
	Tag, Keys string
	// Payload is a template, see bridge.ParsePayload. If empty, Format determines the body.
	Payload string
	// Format is Raw if empty.
	Format Format
}

func (o *Options) validate() error {
	if len(o.Endpoints) == 0 {
		return errors.New("endpoints: at least one RocketMQ proxy is required, for example rocketmq1:8081")
	}
	for _, endpoint := range o.Endpoints {
		if host, port, err := net.SplitHostPort(endpoint); err != nil || host == "" || !isPort(port) {
			return fmt.Errorf("endpoints: %q is not a valid address; use host:port, for example rocketmq1:8081", endpoint)
		}
	}
	if (o.AccessKey == "") != (o.SecretKey == "") {
		return errors.New("access_key: authentication requires both access_key and secret_key")
	}
	return nil
}

func isPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil
}

// encoder parses the templates.
func (o *Options) encoder() (*encoder, error) {
	e := &encoder{format: cmp.Or(o.Format, Raw)}
	if e.format != Raw && e.format != JSON {
		return nil, fmt.Errorf("format: %q is not valid; use raw or json", o.Format)
	}
	if o.Topic == "" {
		return nil, errors.New("topic: a RocketMQ topic is required, for example mqtt")
	}
	for _, t := range []struct {
		name, text string
		to         **bridge.Template
	}{
		{"topic", o.Topic, &e.topic},
		{"message_group", cmp.Or(o.MessageGroup, "${client_id}"), &e.group},
		{"tag", o.Tag, &e.tag},
		{"keys", o.Keys, &e.keys},
	} {
		var err error
		if *t.to, err = bridge.ParseTemplate(t.text, bridge.Text); err != nil {
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
	}
	if name, fixed := e.topic.Constant(); fixed && (legalTopic(name) != name || len(name) > maxTopic) {
		return nil, fmt.Errorf("topic: %q is not a valid RocketMQ topic; use up to %d letters, digits, underscores and hyphens", name, maxTopic)
	}
	if o.Payload != "" {
		if o.Format != "" {
			return nil, errors.New("payload: set either payload or format, not both")
		}
		var err error
		if e.payload, err = bridge.ParsePayload(o.Payload); err != nil {
			return nil, fmt.Errorf("payload: %w", err)
		}
	}
	return e, nil
}
