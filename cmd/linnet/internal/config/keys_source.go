package config

import (
	"slices"
	"time"
)

// Source turns data from another system into messages.
type Source struct {
	Name             string
	Publish, Payload string // templates
	Within           []string
	QoS              byte
	Retain           bool

	Kafka SourceKafka
	HTTP  SourceHTTP
}

// SourceKafka are the Kafka topics that a source reads.
type SourceKafka struct {
	Brokers, Topics []string
	Start           string // latest or earliest
	MaximumWait     time.Duration

	BridgeEncryption
	Username  string
	Password  Secret
	Mechanism string
}

// SourceHTTP says who may post to a source.
type SourceHTTP struct {
	Header      Secret // "Name: value"
	Username    string
	Password    Secret
	Signature   SourceSignature
	ID          string // template
	MaximumSize int64
}

// SourceSignature is how posts are signed.
type SourceSignature struct {
	Header                  string
	Secret                  Secret
	Signed, TimestampHeader string
}

func (s *Source) keys() Keys {
	ks := Keys{
		{
			"name", Checked(&s.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"Name used in metrics and logs, and the URL path of an HTTP source. It also identifies the source's stored position, so a renamed source starts over.",
		},
		{"publish", AnyText(&s.Publish, "", "a topic such as orders/${key}"), "Topic to publish to. It can contain placeholders."},
		{"within", Words(&s.Within, "topic filters such as devices/#", validPlainFilter), "Topic filters that the resulting topic must match. Required " +
			"if the first topic level comes from the record."},
		{"payload", AnyText(&s.Payload, "", `a string such as {"temp": ${payload.temp}}`), "Payload template, with placeholders. Default: the record value or the request body."},
		{"qos", Number(&s.QoS, 2, 0, 2), "QoS of the published messages. Only QoS 2 guarantees that subscribers receive no duplicates."},
		{"retain", Boolean(&s.Retain, false), "Publish the messages as retained."},
		{"kafka", Group(s.Kafka.keys()), "Consume records from Apache Kafka topics."},
		{"http", Group(s.HTTP.keys()), "Accept HTTP POST requests (incoming webhooks) on listeners with the protocol sources."},
	}
	return ks
}

func (k *SourceKafka) keys() Keys {
	return slices.Concat(Keys{
		{"brokers", Words(&k.Brokers, "addresses such as kafka1:9092", validHostPort), "Bootstrap brokers. The other brokers of the Kafka cluster are discovered automatically."},
		{"topics", Words(&k.Topics, "names such as orders", nil), "Kafka topics to consume. All partitions are read."},
		{"start", Choice(&k.Start, "latest", "latest", "earliest"), "Where to start in a topic that the source has not read before. latest: at the " +
			"next new record. earliest: at the oldest available record."},
		{
			"maximum_wait", or(Duration(&k.MaximumWait, 30*time.Second, time.Second, day, 1), &k.MaximumWait, "off"),
			"Maximum total time that the source pauses for connected subscribers with full queues. After that, queues.policy applies to them.",
		},
		{"username", AnyText(&k.Username, "", "a string"), "SASL username. Default: no authentication."},
	}, secret("password", &k.Password, "Password for username."), Keys{
		{"mechanism", Choice(&k.Mechanism, "scram-sha-512", "scram-sha-512", "scram-sha-256", "plain"), "SASL mechanism. It must be enabled for this user in Kafka."},
	}, k.BridgeEncryption.keys())
}

func (h *SourceHTTP) keys() Keys {
	return slices.Concat(secret("header", &h.Header, "Header that every request must include, such as Authorization: Bearer TOKEN.").with(sameContent), Keys{
		{"username", AnyText(&h.Username, "", "a string"), "Username that every request must send with HTTP basic authentication."},
	}, secret("password", &h.Password, "Password for username.").with(sameContent), Keys{
		{"signature", Group(h.Signature.keys()), "HMAC-SHA256 signature that every request must include."},
		{"id", AnyText(&h.ID, "", "a string such as ${header.X-Request-ID}"), "Template for a request ID used for deduplication. A request whose ID was " +
			"seen within the last day is not published again."},
		{"maximum_size", Size(&h.MaximumSize, 1<<20, 1<<10, 32<<20), "Maximum size of a request body."},
	})
}

func (s *SourceSignature) keys() Keys {
	return slices.Concat(Keys{
		{"header", AnyText(&s.Header, "", "a name such as X-Hub-Signature-256"), "Header that contains the signature, in hex or Base64."},
	}, secret("secret", &s.Secret, "Secret that the sender signs requests with.").with(sameContent), Keys{
		{"signed", AnyText(&s.Signed, "", "a string such as ${header.X-Timestamp}.${payload}"), "Template for the signed content, with placeholders. Default: the request body."},
		{"timestamp_header", AnyText(&s.TimestampHeader, "", "a name such as X-Timestamp"), "Header that contains the time of the request as a Unix " +
			"timestamp in seconds. Requests that are more than five minutes off are denied."},
	})
}

// Given reports whether any key is set.
func (s *SourceSignature) Given() bool { return !isDefault(Group(s.keys())) }

// Kind names what the source takes from, by its key; "" if it has none.
func (s *Source) Kind() string {
	switch {
	case !isDefault(Group(s.Kafka.keys())):
		return "kafka"
	case !isDefault(Group(s.HTTP.keys())):
		return "http"
	}
	return ""
}

// Files returns the files that hold its secrets and certificates; one may be a directory.
func (s *Source) Files() []string { return s.keys().files() }

// sources validates the sources.
func (v *validation) sources() {
	taken := map[string]string{}
	for i := range v.c.Sources {
		s, path := &v.c.Sources[i], Element("sources", i)
		v.uniqueName(taken, path, s.Name, "orders")
		if s.Publish == "" {
			v.add(path+".publish", "a topic is required, for example orders/new")
		}
		switch posts := !isDefault(Group(s.HTTP.keys())); s.Kind() {
		case "":
			v.add(path, "an input is required; set kafka, or http with credentials")
		case "http":
			if !slices.ContainsFunc(v.c.Listeners, func(l Listener) bool { return l.Protocol == Sources }) {
				v.add(path+".http", "no listener accepts HTTP requests for sources; add {protocol: sources} to listeners, in addition to the client listeners")
			}
		default:
			if posts {
				v.add(path+".http", "kafka and http cannot be combined; create a separate source for each")
			}
			v.bridgeAddresses(path+".kafka.brokers", s.Kafka.Brokers, "kafka1:9092")
			s.Kafka.BridgeEncryption.validate(v, path+".kafka")
			v.bridgePassword(path+".kafka", s.Kafka.Username, s.Kafka.Password)
		}
	}
}
