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
			"name", reload, Checked(&s.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"What it is called in metrics and the log, and the path that services post to. How far it has come is found by it: a source with another name begins anew.",
		},
		{"publish", reload, AnyText(&s.Publish, "", "a topic like orders/${key}"), "Topic of its messages, with places."},
		{"within", reload, Words(&s.Within, "topic filters like devices/#", validPlainFilter), "Topics that publish may give. It is needed if the first level comes from the records."},
		{"payload", reload, AnyText(&s.Payload, "", `a text like {"temp": ${payload.temp}}`), "Payload of its messages, with places. Not given: the record's value, or the body of the post."},
		{"qos", reload, Number(&s.QoS, 2, 0, 2), "QoS with which they are published. Only with 2 does no subscriber get one twice."},
		{"retain", reload, Boolean(&s.Retain, false), "Whether they are retained."},
		{"kafka", reload, Group(s.Kafka.keys()), "The source reads topics of Apache Kafka."},
		{"http", reload, Group(s.HTTP.keys()), "The source takes posts, at the listeners with the protocol sources."},
	}
	ks.walk("", func(_ string, k *Key) { k.when = reload }) // secrets, too: a reload compares whole sources
	return ks
}

func (k *SourceKafka) keys() Keys {
	return slices.Concat(Keys{
		{"brokers", reload, Words(&k.Brokers, "addresses like kafka1:9092", validHostPort), "Some of the brokers of the cluster; they tell of the others."},
		{"topics", reload, Words(&k.Topics, "names like orders", nil), "Topics in Kafka, which are read with all their partitions."},
		{"start", reload, Choice(&k.Start, "latest", "latest", "earliest"), "Where the source begins in a topic that is new to it: at the next record that comes, or at the first that Kafka has."},
		{
			"maximum_wait", reload, or(Duration(&k.MaximumWait, 30*time.Second, time.Second, day, 1), &k.MaximumWait, "off"),
			"How long in all the source waits for connected subscribers whose queues are full, before queues.policy applies to them.",
		},
		{"username", reload, AnyText(&k.Username, "", "a text"), "User name in Kafka. Not given: the source does not log in."},
	}, secret("password", &k.Password, "Its password."), Keys{
		{"mechanism", reload, Choice(&k.Mechanism, "scram-sha-512", "scram-sha-512", "scram-sha-256", "plain"), "How the source logs in (SASL), which Kafka must know for that user."},
	}, k.BridgeEncryption.keys())
}

func (h *SourceHTTP) keys() Keys {
	return slices.Concat(secret("header", &h.Header, "Header that each post must have, like Authorization: Bearer and a token."), Keys{
		{"username", reload, AnyText(&h.Username, "", "a text"), "User name that each post must have, by Basic authentication."},
	}, secret("password", &h.Password, "Its password."), Keys{
		{"signature", reload, Group(h.Signature.keys()), "The HMAC-SHA256 that each post must have."},
		{"id", reload, AnyText(&h.ID, "", "a text like ${header.X-Request-ID}"), "What identifies a post, with places. One that comes again within a day is not published again."},
		{"maximum_size", reload, Size(&h.MaximumSize, 1<<20, 1<<10, 32<<20), "Largest body of a post."},
	})
}

func (s *SourceSignature) keys() Keys {
	return slices.Concat(Keys{
		{"header", reload, AnyText(&s.Header, "", "a name like X-Hub-Signature-256"), "Header that has the signature, in hex or Base64."},
	}, secret("secret", &s.Secret, "What the sender signs with."), Keys{
		{"signed", reload, AnyText(&s.Signed, "", "a text like ${header.X-Timestamp}.${payload}"), "What is signed, with places. Not given: the body."},
		{"timestamp_header", reload, AnyText(&s.TimestampHeader, "", "a name like X-Timestamp"), "Header with the time of the post in seconds since 1970. One that is more than five minutes off is denied."},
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
			v.add(path+".publish", "there is none: write the topic of its messages, like orders/new")
		}
		switch posts := !isDefault(Group(s.HTTP.keys())); s.Kind() {
		case "":
			v.add(path, "it has no input: give it kafka, or http with a login")
		case "http":
			if !slices.ContainsFunc(v.c.Listeners, func(l Listener) bool { return l.Protocol == Sources }) {
				v.add(path+".http", "nothing listens for posts: add {protocol: sources} to listeners, beside those for clients")
			}
		default:
			if posts {
				v.add(path+".http", "the source reads from kafka already: make a source for each")
			}
			v.bridgeAddresses(path+".kafka.brokers", s.Kafka.Brokers, "kafka1:9092")
			s.Kafka.BridgeEncryption.validate(v, path+".kafka")
			v.bridgePassword(path+".kafka", s.Kafka.Username, s.Kafka.Password)
		}
	}
}
