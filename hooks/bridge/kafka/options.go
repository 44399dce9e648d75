// Package kafka connects Linnet to Apache Kafka: Target is a bridge target, and Reader is a source. Messages
// with the same key, by default the ClientID, stay in order. Each is acknowledged when Kafka has stored it on
// all in-sync replicas. Temporary failures are retried until they succeed.
package kafka

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Format selects the encoding of a record's value when no Payload template is set.
type Format string

// The formats.
const (
	// Raw is the payload as it was published; the rest is in the record's headers.
	// Events other than messages are JSON.
	Raw Format = "raw"
	// JSON is the object that webhooks send.
	JSON Format = "json"
	// Comqtt is the JSON object that comqtt's bridge produces.
	Comqtt Format = "comqtt"
)

// Options configures a Target. Zero values mean the defaults.
type Options struct {
	// Brokers are the bootstrap addresses, host:port; the others are discovered.
	Brokers []string
	// Topic, Key and Payload are templates, see bridge.Template. Topic must be set. Its
	// result is turned into a name that Kafka allows: '/' becomes '.', any other illegal
	// character '_'. Key is "${client_id}" if empty, and an empty Payload follows
	// Format.
	Topic, Key, Payload string
	// Format is Raw if empty.
	Format Format
	// CreateTopics lets Kafka create missing topics, if it is allowed to.
	CreateTopics bool

	// TLS, if not nil, encrypts the connections.
	TLS *tls.Config
	// Username and Password authenticate using Mechanism: "scram-sha-512", "scram-sha-256",
	// "plain", or "aws-msk-iam", for which they are an AWS access key and its secret. An empty
	// Username disables authentication.
	Username, Password, Mechanism string

	// Compression is "none" (the default, which every service and consumer supports), "gzip", "snappy", "lz4"
	// or "zstd".
	Compression string
	// Linger is how long the first record of a batch waits for others; 0 means 5 ms.
	Linger time.Duration
	// MaximumMessageSize is how large a record, or a batch, may be; 0 means 1 MiB,
	// Kafka's limit if a topic's max.message.bytes is not set. Azure Event Hubs needs
	// 1021 KiB or less.
	MaximumMessageSize int
}

const (
	defaultLinger    = 5 * time.Millisecond
	maxMessageSize   = 64 << 20
	maxBufferedBytes = 2 * maxMessageSize
	defaultMaximum   = 1 << 20
	// A request is one or more batches plus an envelope. A batch of hostedMaximum makes a request of
	// 1,046,528 bytes, above which Azure Event Hubs closes the connection
	// (https://learn.microsoft.com/azure/event-hubs/apache-kafka-configurations).
	hostedMaximum = 1021 << 10
	envelope      = 1 << 10
)

var compressions = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"": kgo.NoCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// connection returns the franz-go options for connecting and authenticating.
func (o *Options) connection() ([]kgo.Opt, error) {
	if len(o.Brokers) == 0 {
		return nil, errors.New("brokers: at least one Kafka broker is required, for example kafka:9092")
	}
	for _, broker := range o.Brokers {
		if _, _, err := net.SplitHostPort(broker); err != nil {
			return nil, fmt.Errorf("brokers: %q is not a valid address; use host:port, for example kafka:9092", broker)
		}
	}
	login, err := o.login()
	if err != nil {
		return nil, err
	}
	opts := []kgo.Opt{
		kgo.ClientID("linnet"),
		kgo.SeedBrokers(o.Brokers...),
		kgo.DisableClientMetrics(), // they are for Kafka's operator, and delay Close
		// The defaults back off for up to 5 s, and refresh metadata at most every 5 s.
		kgo.RetryBackoffFn(func(fails int) time.Duration { return min(100*time.Millisecond<<min(fails, 4), time.Second) }),
		kgo.MetadataMinAge(200 * time.Millisecond),
		// Azure Event Hubs asks for less than 4 minutes, after which it drops idle connections
		// (https://learn.microsoft.com/azure/event-hubs/apache-kafka-configurations).
		kgo.MetadataMaxAge(3 * time.Minute),
		login,
	}
	if o.TLS != nil {
		opts = append(opts, kgo.DialTLSConfig(o.TLS.Clone()))
	}
	return opts, nil
}

// client translates the options for franz-go. Of its defaults, which are in defaultCfg of
// its pkg/kgo/config.go, these matter: an idempotent producer that waits for all in-sync
// replicas, with no time limit per record, and murmur2 of the key for the partition, as
// Java's clients do.
func (o *Options) client() ([]kgo.Opt, error) {
	opts, err := o.connection()
	if err != nil {
		return nil, err
	}
	codec, ok := compressions[o.Compression]
	if !ok {
		return nil, fmt.Errorf("compression: %q is not valid; use none, gzip, snappy, lz4 or zstd", o.Compression)
	}
	if o.Linger < 0 || o.Linger > time.Minute {
		return nil, fmt.Errorf("linger: %s is out of range; use a duration of up to 1m", o.Linger)
	}
	if o.MaximumMessageSize != 0 && (o.MaximumMessageSize < 1024 || o.MaximumMessageSize > maxMessageSize) {
		return nil, fmt.Errorf("maximum_message_size: %d is out of range; use a size between 1KiB and 64MiB", o.MaximumMessageSize)
	}
	opts = append(opts,
		kgo.ProducerBatchCompression(codec),
		kgo.ProducerLinger(cmp.Or(o.Linger, defaultLinger)),
		kgo.ProducerBatchMaxBytes(int32(cmp.Or(o.MaximumMessageSize, defaultMaximum))),
		kgo.BrokerMaxWriteBytes(int32(max(cmp.Or(o.MaximumMessageSize, defaultMaximum), hostedMaximum)+envelope)),
		kgo.MaxBufferedBytes(maxBufferedBytes), // the default has no limit
		// With the default, unlimited retries, the reason for a failure would never surface. Failed records
		// are resent; see resendFailed.
		kgo.RecordRetries(10),
	)
	if o.CreateTopics { // a new topic may take seconds to appear, and is polled every 200 ms
		opts = append(opts, kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(25), kgo.RecordRetries(25))
	}
	return opts, nil
}

func (o *Options) login() (kgo.Opt, error) {
	secret := scram.Auth{User: o.Username, Pass: o.Password}
	switch {
	case o.Username == "" && (o.Mechanism != "" || o.Password != ""):
		return nil, errors.New("username: a value is required when password or mechanism is set")
	case o.Username == "":
		return kgo.SASL(), nil
	case o.Mechanism == "scram-sha-512":
		return kgo.SASL(secret.AsSha512Mechanism()), nil
	case o.Mechanism == "scram-sha-256":
		return kgo.SASL(secret.AsSha256Mechanism()), nil
	case o.Mechanism == "plain":
		return kgo.SASL(plain.Auth{User: o.Username, Pass: o.Password}.AsMechanism()), nil
	case o.Mechanism == "aws-msk-iam":
		return kgo.SASL(aws.Auth{AccessKey: o.Username, SecretKey: o.Password}.AsManagedStreamingIAMMechanism()), nil
	}
	return nil, fmt.Errorf("mechanism: %q is not valid; use scram-sha-512, scram-sha-256, plain or aws-msk-iam, matching the Kafka user", o.Mechanism)
}

// encoder parses the templates.
func (o *Options) encoder() (*encoder, error) {
	e := &encoder{format: cmp.Or(o.Format, Raw)}
	if e.format != Raw && e.format != JSON && e.format != Comqtt {
		return nil, fmt.Errorf("format: %q is not valid; use raw, json or comqtt", o.Format)
	}
	if o.Topic == "" {
		return nil, errors.New("topic: a Kafka topic is required, for example mqtt")
	}
	var err error
	if e.topic, err = bridge.ParseTemplate(o.Topic, bridge.Text); err != nil {
		return nil, fmt.Errorf("topic: %w", err)
	}
	if name, ok := e.topic.Constant(); ok {
		if legal := legalTopic([]byte(name)); string(legal) != name || !validTopic(name) {
			return nil, fmt.Errorf("topic: %q is not a valid Kafka topic; use up to %d letters, digits, dots, underscores and hyphens", name, maxTopicLength)
		}
	}
	if e.key, err = bridge.ParseTemplate(cmp.Or(o.Key, "${client_id}"), bridge.Text); err != nil {
		return nil, fmt.Errorf("key: %w", err)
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
