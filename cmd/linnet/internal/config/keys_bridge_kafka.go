package config

import (
	"cmp"
	"net"
	"slices"
	"time"
)

// BridgeKafka is a Kafka cluster that a bridge sends records to.
type BridgeKafka struct {
	Brokers []string // host:port

	Topic, Key string // templates
	BridgePayload
	CreateTopics bool

	BridgeEncryption
	Username  string
	Password  Secret
	Mechanism string

	Compression    string
	Linger         time.Duration
	MaximumMessage int
}

func (k *BridgeKafka) keys() Keys {
	return slices.Concat(Keys{
		{"brokers", Words(&k.Brokers, "addresses such as kafka1:9092", validHostPort), "Bootstrap brokers. The other brokers of the Kafka cluster are discovered automatically."},
		{"topic", AnyText(&k.Topic, "mqtt", "a name such as mqtt"), "Kafka topic. It can contain placeholders such as ${topic[0]}; slashes are " +
			"replaced with dots. See docs/reference/bridge-targets.md."},
		{
			"key", AnyText(&k.Key, "${client_id}", "a string such as ${client_id}"),
			"Record key. Records with the same key stay in order.",
		},
	}, k.BridgePayload.keys(
		"Record value", "raw is the payload as published, with metadata in headers; json is the webhook JSON format; comqtt is the JSON format of comqtt.", "raw", "json", "comqtt",
	), Keys{
		{"create_topics", Boolean(&k.CreateTopics, false), "Ask Kafka to create missing topics."},
		{"username", AnyText(&k.Username, "", "a string"), "SASL username. Default: no authentication."},
	}, secret("password", &k.Password, "Password for username."), Keys{
		{"mechanism", Choice(&k.Mechanism, "scram-sha-512", "scram-sha-512", "scram-sha-256", "plain", "aws-msk-iam"), "SASL mechanism. It must be enabled for this user in Kafka."},
		{"compression", Choice(&k.Compression, "none", "none", "gzip", "snappy", "lz4", "zstd"), "Compression codec for records. Some services and consumers " +
			"do not support every codec."},
		{"linger", Duration(&k.Linger, 5*time.Millisecond, time.Millisecond, time.Minute, 1), "Maximum time to wait for a batch to fill."},
		{"maximum_message_size", Size(&k.MaximumMessage, 1<<20, 1<<10, 64<<20), "Maximum record size. Larger messages are dead-lettered. The Kafka " +
			"topic's max.message.bytes must be at least this large."},
	}, k.BridgeEncryption.keys())
}

func validHostPort(text string) error {
	_, port, err := net.SplitHostPort(text)
	if err != nil || port == "0" {
		return errNotAllowed
	}
	return ValidPort(port)
}

func (k *BridgeKafka) validate(v *validation, path string) {
	v.bridgeAddresses(path+".brokers", k.Brokers, "kafka1:9092")
	k.BridgePayload.validate(v, path)
	k.BridgeEncryption.validate(v, path)
	v.bridgePassword(path, k.Username, k.Password)
}

func (k *BridgeKafka) forRule(t *RuleTarget, _ string) (topic string) {
	k.Topic, k.Key = cmp.Or(t.Topic, k.Topic), cmp.Or(t.Key, k.Key)
	k.BridgePayload.forRule(t)
	return "" // Kafka's topics are not part of a message
}
