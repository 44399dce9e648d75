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
	MaximumMessages int
	MaximumBytes    int64
	Policy          string
	QoS0            bool
}

// NewBridge returns a bridge with the defaults, without a name and a target.
func NewBridge() Bridge {
	var b Bridge
	b.keys().reset()
	return b
}

func (b *Bridge) keys() Keys {
	ks := Keys{
		{
			"name", reload, Checked(&b.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"What it is called in commands, metrics and the log. What waits is found by it after a restart: a bridge with another name begins with an empty queue.",
		},
		{
			"filters", reload, Words(&b.Filters, "topic filters like sensors/#, without $share", validPlainFilter),
			"Topics whose messages are forwarded. A bridge to an MQTT broker has mqtt.topics.",
		},
		{
			"events", reload, Words(&b.Events, Either(bridgeEvents), validBridgeEvent),
			"Events that are forwarded, but not to an MQTT broker: those of clients, and started, by which the broker says that it begins and nobody is connected. Not given: none.",
		},
		{
			"hops", reload, or(Number(&b.Hops, 0, 1, 100), &b.Hops, "any").defaulting("any"),
			"How many bridges a message may take on its way, with this one. 1 leaves out what came by another bridge, so that three and more brokers can each have a bridge to all others.",
		},
		{"window", reload, Number(&b.Window, 10_000, 1, math.MaxUint16), "Messages that the target may have at a time without having acknowledged them. After a crash so many may reach it twice."},
		{"queue", reload, Group(b.Queue.keys()), "Bounds of what waits for the target while it is slow or away."},
		{"refused", reload, Group(b.Refused.keys()), "What becomes of messages that the target does not take. See docs/bridges.md."},
	}
	for _, k := range b.kinds() {
		ks = append(ks, Key{k.name, reload, Group(k.settings.keys()), k.doc})
	}
	ks.walk("", func(_ string, k *Key) { k.when = reload }) // secrets, too: a reload compares whole bridges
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
		{"maximum_messages", reload, Number(&q.MaximumMessages, 1_000_000, 1, math.MaxInt32), "Messages that may wait."},
		{"maximum_bytes", reload, Size(&q.MaximumBytes, 1<<30, 1<<10, math.MaxInt64), "Their size."},
		{
			"policy", reload, Choice(&q.Policy, "drop_oldest", "drop_newest", "drop_oldest", "reject_publish"),
			"What happens when the queue is full: the new message is dropped; the oldest is; or the publisher is refused before anybody gets the message.",
		},
		{"qos0_messages", reload, Boolean(&q.QoS0, true), "Whether messages of QoS 0 wait as those of QoS 1 do. Else they are forwarded only while the target takes them."},
	}
}

// ClientEvents are the client events that a bridge forwards besides messages.
var ClientEvents = []string{"connected", "disconnected", "subscribed", "unsubscribed"}

var bridgeEvents = append([]string{"started"}, ClientEvents...)

func validBridgeEvent(text string) error {
	if !slices.Contains(bridgeEvents, text) {
		return errEvent
	}
	return nil
}

var errBridgeName = errors.New("not the name of a bridge")

// ValidBridgeName returns an error unless a bridge or a rule can have the name.
func ValidBridgeName(text string) error {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	if len(text) > 64 || strings.Trim(text, letters+strings.ToUpper(letters)+"0123456789._-") != "" {
		return errBridgeName
	}
	return nil
}

// hasLogin reports whether an address contains a user name or password.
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
		v.add(path+".name", "there is none: write one, like %s", example)
	} else if twice {
		v.add(path+".name", "%s is the name of %s already: give this one another", name, before)
	} else {
		taken[name] = path
	}
}

func (v *validation) bridge(path string, b *Bridge) {
	given := b.given()
	switch {
	case len(given) == 0:
		v.add(path, "it has no target: give it one of %s", Either(BridgeKinds()))
		return
	case len(given) > 1:
		v.add(path+"."+given[1].name, "the bridge has the target %s already: make a bridge for each", given[0].name)
		return
	}
	kind := &given[0]
	switch {
	case !kind.topics && len(b.Filters)+len(b.Events) == 0 && !v.c.usedByRule(b.Name):
		v.add(path+".filters", "nothing is forwarded: write topic filters like [sensors/#], or events")
	case kind.topics && len(b.Filters) > 0:
		v.add(path+".filters", "it has no effect with %s: use %s.topics", kind.name, kind.name)
	}
	if kind.topics && len(b.Events) > 0 {
		v.add(path+".events", "it has no effect with %s, only with other targets: leave it out", kind.name)
	}
	kind.settings.validate(v, path+"."+kind.name)
}

// bridgeAddresses refuses a bridge that has no address.
func (v *validation) bridgeAddresses(path string, all []string, example string) {
	if len(all) == 0 {
		v.add(path, "there are none: write one like %s", example)
	}
}

// bridgePassword refuses a password without a user name.
func (v *validation) bridgePassword(path, username string, password Secret) {
	if username == "" && password.Given() {
		v.add(path+".password", "it has no effect without a username")
	}
}
