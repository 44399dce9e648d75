package config

import (
	"errors"
	"math"
	"net/url"
	"slices"
	"strings"
)

// Bridge carries messages to another system, and from another MQTT broker.
type Bridge struct {
	Name    string
	Filters []string // of topics whose messages are forwarded
	Events  []string // that are forwarded
	Hops    int      // how many bridges a message may cross; 0: any number
	Queue   BridgeQueue
	Refused BridgeRefused
	Window  int // messages in flight at a time

	MQTT     BridgeMQTT
	Kafka    BridgeKafka
	RabbitMQ BridgeRabbitMQ
	RocketMQ BridgeRocketMQ
	HTTP     BridgeHTTP
	SQL      BridgeSQL
	File     BridgeFile
}

// BridgeQueue limits the queue for the target of a bridge.
type BridgeQueue struct {
	MaximumMessages int    // 0: no limit
	MaximumBytes    int64  // 0: only the space in the store
	Policy          string // "": see DeclaredPolicy
	QoS0            bool
}

// NewBridge returns a bridge with the defaults, without a name and a target.
func NewBridge() Bridge {
	var b Bridge
	b.keys().reset()
	return b
}

func (b *Bridge) keys() Keys { return onNewStack(b.buildKeys) }

func (b *Bridge) buildKeys() Keys {
	ks := Keys{
		{
			"name", Checked(&b.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"Name used in commands, metrics and logs. It also identifies the bridge's queue across restarts, so a renamed bridge starts with an empty queue.",
		},
		{
			"filters", Words(&b.Filters, "topic filters such as sensors/#, without $share", validPlainFilter),
			"Topic filters that select the messages to forward. MQTT bridges use mqtt.topics instead.",
		},
		{
			"events", Words(&b.Events, Either(bridgeEvents), validBridgeEvent),
			"Events to forward: client events, and started, which indicates that the broker has started and no clients are connected. Not supported by MQTT bridges. Default: none.",
		},
		{
			"hops", or(Number(&b.Hops, 0, 1, 100), &b.Hops, "any").defaulting("any"),
			"Maximum number of bridges that a message can pass through, including this one. With 1, messages received from another bridge are not forwarded, " +
				"which allows a full mesh of three or more brokers.",
		},
		{"window", Number(&b.Window, 10_000, 1, math.MaxUint16), "Maximum number of messages in flight to the target. After a crash, up to this " +
			"many messages can be delivered twice."},
		{"queue", Group(b.Queue.keys()), "Limits on the messages queued while the target is slow or unreachable."},
		{"refused", Group(b.Refused.keys()), "Dead-letter queue for messages that the target refuses. See docs/guides/bridges.md."},
	}
	for _, k := range b.kinds() {
		ks = append(ks, Key{k.name, Group(k.settings.keys()), k.doc})
	}
	return ks
}

// isDefault reports whether a value, and all below it, has its default.
func isDefault(v Value) bool {
	switch v := v.(type) {
	case *Scalar:
		return v.write() == v.def
	case *stringList:
		return len(*v.p) == 0
	case *mappingList:
		return v.length() == 0
	case *group:
		return !slices.ContainsFunc(v.keys, func(k Key) bool { return !isDefault(k.Value) })
	}
	return true
}

// Files returns the files that hold its secrets and certificates; one may be a directory.
func (b *Bridge) Files() []string { return b.keys().files() }

// files returns the values of the keys that name a file.
func (ks Keys) files() (files []string) {
	ks.walk("", func(_ string, k *Key) {
		if strings.HasSuffix(k.Name, "_file") && !isDefault(k.Value) {
			files = append(files, text(k.Value))
		}
	})
	return files
}

func (q *BridgeQueue) keys() Keys {
	return Keys{
		{"maximum_messages", or(Number(&q.MaximumMessages, 0, 1, math.MaxInt32), &q.MaximumMessages, None).defaulting(None), "Maximum number of queued messages."},
		{"maximum_bytes", or(Size(&q.MaximumBytes, 0, 1<<10, math.MaxInt64), &q.MaximumBytes, "auto").defaulting("auto"), "Maximum total size of the queued messages. " + autoBytesDoc},
		declaredPolicyKey(&q.Policy),
		{"qos0_messages", Boolean(&q.QoS0, true), "Queue QoS 0 messages in the same way as QoS 1 messages. If false, they are forwarded only while " +
			"the target is accepting messages."},
	}
}

const autoBytesDoc = "With auto, the queue is full when it is larger than both 64 MiB and the space that is left in the store."

// declaredPolicyKey is the policy of a bridge, rule or consumer group.
func declaredPolicyKey(p *string) Key {
	choice := Choice(p, "", "drop_newest", "drop_oldest", "reject_publish")
	return Key{
		"policy", choice.orZero("auto", func() bool { return *p == "" }, func() { *p = "" }).defaulting("auto"),
		"Action when the queue is full. drop_newest: drop the new message. drop_oldest: drop the oldest message. reject_publish: refuse the message before " +
			"it is delivered to any subscriber. auto: drop_oldest if a maximum size or number is set, otherwise reject_publish.",
	}
}

// DeclaredPolicy resolves the policy auto of a bridge, rule or consumer group. It returns "" for the broker's default,
// which refuses publishers.
func DeclaredPolicy(policy string, hasLimit bool) string {
	if policy == "" && hasLimit {
		return "drop_oldest"
	}
	return policy
}

// HasLimit reports whether a maximum size or number is set.
func (q *BridgeQueue) HasLimit() bool { return q.MaximumMessages > 0 || q.MaximumBytes > 0 }

// ClientEvents are the client events that a bridge forwards besides messages.
var ClientEvents = []string{"connected", "disconnected", "subscribed", "unsubscribed"}

var bridgeEvents = append([]string{"started"}, ClientEvents...)

func validBridgeEvent(text string) error {
	if !slices.Contains(bridgeEvents, text) {
		return errEvent
	}
	return nil
}

var errBridgeName = errors.New("invalid bridge name")

// ValidBridgeName returns an error unless a bridge or a rule can have the name.
func ValidBridgeName(text string) error {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	if len(text) > 64 || strings.Trim(text, letters+strings.ToUpper(letters)+"0123456789._-") != "" {
		return errBridgeName
	}
	return nil
}

// hasLogin reports whether an address contains a username or password.
func hasLogin(address string) bool {
	u, err := url.Parse(address)
	return err == nil && u.User != nil
}

// bridges validates the bridges.
func (v *validation) bridges() {
	taken := map[string]string{}
	for i := range v.c.Bridges {
		b, path := &v.c.Bridges[i], Element("bridges", i)
		v.uniqueName(taken, path, b.Name, "factory")
		v.bridge(path, b)
	}
}

// uniqueName checks that a bridge or rule has a name not used before; taken maps the used
// names to where they are.
func (v *validation) uniqueName(taken map[string]string, path, name, example string) {
	if before, twice := taken[name]; name == "" {
		v.add(path+".name", "a name is required, for example %s", example)
	} else if twice {
		v.add(path+".name", "the name %s is already used by %s; choose another name", name, before)
	} else {
		taken[name] = path
	}
}

func (v *validation) bridge(path string, b *Bridge) {
	given := b.given()
	switch {
	case len(given) == 0:
		v.add(path, "a target is required; set one of %s", Either(BridgeKinds()))
		return
	case len(given) > 1:
		v.add(path+"."+given[1].name, "the bridge already has the target %s; create a separate bridge for each target", given[0].name)
		return
	}
	kind := &given[0]
	if kind.topics && len(b.Filters) > 0 {
		v.add(path+".filters", "has no effect with the %s target; use %s.topics", kind.name, kind.name)
	}
	if kind.topics && len(b.Events) > 0 {
		v.add(path+".events", "has no effect with the %s target; remove it", kind.name)
	}
	kind.settings.validate(v, path+"."+kind.name)
}

// bridgeAddresses refuses a bridge that has no address.
func (v *validation) bridgeAddresses(path string, all []string, example string) {
	if len(all) == 0 {
		v.add(path, "at least one address is required, for example %s", example)
	}
}

// bridgePassword refuses a password without a username.
func (v *validation) bridgePassword(path, username string, password Secret) {
	if username == "" && password.Given() {
		v.add(path+".password", "has no effect unless username is set")
	}
}
