package kafka

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// explain adds a suggested fix to a Kafka error.
func (t *Target) explain(topic string, err error) error {
	if errors.Is(err, kgo.ErrRecordRetries) {
		if dial := t.dials.last(); dial != nil {
			return dial
		}
	}
	hint := ""
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return fmt.Errorf("kafka: topic %q does not exist; create it, or set create_topics and enable auto.create.topics.enable in Kafka (%w)", topic, err)
	case errors.Is(err, kerr.InvalidTopicException):
		return fmt.Errorf("kafka: topic %q: %w", topic, err)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		permissions := "Write and Describe"
		if t.createTopics { // Kafka's manual lists Create for METADATA
			permissions = "Write, Describe and Create"
		}
		return fmt.Errorf("kafka: user %q is not authorized to write to topic %q; grant %s (%w)", t.username, topic, permissions, err)
	case errors.Is(err, kerr.UnsupportedForMessageFormat), errors.Is(err, kerr.UnsupportedCompressionType):
		hint = "set compression to none; Azure Event Hubs supports only gzip, and only in the Premium and Dedicated tiers"
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		hint = "grant the user Write on the topic; Kafka before version 3.0 also requires IdempotentWrite on the cluster"
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		hint = "check username, password and mechanism"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		hint = "set mechanism to one that the Kafka cluster supports"
	case errors.Is(err, kerr.NotEnoughReplicas), errors.Is(err, kerr.NotEnoughReplicasAfterAppend):
		hint = "fewer replicas are in sync than min.insync.replicas requires; check the Kafka brokers"
	case errors.Is(err, kerr.LeaderNotAvailable):
		hint = "if this lasts, start the Kafka brokers that have the partition"
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		hint = "raise the topic's max.message.bytes and the bridge's maximum_message_size"
	case errors.Is(err, io.EOF):
		hint = "Kafka closed the connection immediately; check tls, username, password and mechanism"
	}
	if hint == "" {
		return fmt.Errorf("kafka: %w", err)
	}
	return fmt.Errorf("kafka: %w; %s", err, hint)
}

// dials is a client hook that tracks connection failures.
type dials struct {
	changed chan struct{} // signaled when a connection has closed or failed; capacity 1, since one check covers all

	mu      sync.Mutex
	address string // of the last failed connection
	err     error
}

// OnBrokerConnect is called after each connection attempt.
func (d *dials) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := net.JoinHostPort(meta.Host, strconv.Itoa(int(meta.Port)))
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.address, d.err = address, err
		wakeup.Signal(d.changed)
	} else if d.address == address {
		d.err = nil
	}
}

// OnBrokerDisconnect is called when a connection has ended.
func (d *dials) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { wakeup.Signal(d.changed) }

// last returns the last failure to connect to an advertised broker, or nil.
func (d *dials) last() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.err == nil {
		return nil
	}
	return fmt.Errorf("kafka: broker %s is unreachable: %w; if clients cannot reach it at this address, change advertised.listeners in the Kafka configuration", d.address, d.err)
}

var (
	_ kgo.HookBrokerConnect    = (*dials)(nil)
	_ kgo.HookBrokerDisconnect = (*dials)(nil)
)
