package config

// bridgeKind is a kind of system that a bridge forwards to. All that this package knows of
// one is in its settings and in its row of the table.
type bridgeKind struct {
	name     string // the name of its section in a bridge's configuration
	settings bridgeSettings
	topics   bool   // the settings select the topics, so the bridge's filters and events do not apply
	key      string // the setting that a rule's key replaces; "" if there is none
	doc      string
}

// bridgeSettings are the settings for one kind of target.
type bridgeSettings interface {
	keys() Keys

	// validate reports settings that cannot work.
	validate(v *validation, path string)

	// forRule applies a rule's target t to the settings, for a rule that has its own connection. It appends
	// suffix to names that must be unique for each connection. It returns a template for the topic of the
	// messages, or "" to keep their topic.
	forRule(t *RuleTarget, suffix string) (topic string)
}

// kinds is the table of bridge kinds. A bridge has exactly one.
func (b *Bridge) kinds() []bridgeKind {
	return []bridgeKind{
		{name: "mqtt", settings: &b.MQTT, topics: true, doc: "Bridge to another MQTT broker. See docs/guides/bridge-mqtt.md."},
		{name: "kafka", settings: &b.Kafka, key: "key", doc: "Forward messages to Apache Kafka. See docs/reference/bridge-targets.md."},
		{name: "rabbitmq", settings: &b.RabbitMQ, key: "routing_key", doc: "Forward messages to RabbitMQ. See docs/reference/bridge-targets.md."},
		{name: "rocketmq", settings: &b.RocketMQ, doc: "Forward messages to Apache RocketMQ. See docs/reference/bridge-targets.md."},
		{name: "http", settings: &b.HTTP, doc: "Forward messages to an HTTP service. See docs/reference/bridge-targets.md."},
		{name: "sql", settings: &b.SQL, doc: "Write messages to a table in PostgreSQL, MySQL or MariaDB. See docs/reference/bridge-targets.md."},
		{name: "file", settings: &b.File, doc: "Write messages to files in a directory, one message per line. See docs/reference/bridge-targets.md."},
	}
}

// BridgeKinds lists the kinds of systems that a bridge can forward to, by their keys.
func BridgeKinds() []string {
	var names []string
	for _, k := range new(Bridge).kinds() {
		names = append(names, k.name)
	}
	return names
}

// given lists the kinds of which any key is given.
func (b *Bridge) given() []bridgeKind { return onNewStack(b.findGiven) }

func (b *Bridge) findGiven() []bridgeKind {
	var all []bridgeKind
	for _, k := range b.kinds() {
		if !isDefault(Group(k.settings.keys())) {
			all = append(all, k)
		}
	}
	return all
}

// Target names the kind of target that a bridge has, by its key; "" if it has none.
func (b *Bridge) Target() string {
	if given := b.given(); len(given) > 0 {
		return given[0].name
	}
	return ""
}
