package config

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// Rule uses expressions to decide what happens to messages.
type Rule struct {
	Name      string
	Enabled   bool
	Filters   []string // of topics whose messages it looks at
	Events    []string // empty: published
	Observers []string // client IDs
	When      string
	Value     string
	Split     string
	Per       string
	// Envelope says that Value or Split gives whole messages, not only payloads.
	Envelope bool
	Watch    []string // filters of the topics for latest()
	Window   time.Duration
	Every    time.Duration // 0: Window
	Silence  time.Duration // 0: the rule forwards messages, rather than reporting their absence
	State    RuleState
	To       []RuleTarget
	Queue    BridgeQueue
	Refused  BridgeRefused

	SeparateQueues bool
}

// HasSeveralDestinations reports whether the rule sends to a bridge, and also to another one or to this broker.
func (r *Rule) HasSeveralDestinations() bool {
	return slices.ContainsFunc(r.To, func(t RuleTarget) bool { return t.Bridge != r.To[0].Bridge })
}

func validRuleEvent(event string) error {
	if !slices.Contains([]string{"published", "acknowledged", "dropped"}, event) {
		return fmt.Errorf("unknown event %q", event)
	}
	return nil
}

func validObserver(clientID string) error {
	if clientID == "" {
		return errors.New("a client ID must not be empty")
	}
	return nil
}

// isOnOutcomes reports whether the rule runs when a message is acknowledged or dropped.
func (r *Rule) isOnOutcomes() bool {
	return slices.ContainsFunc(r.Events, func(event string) bool { return event != "published" })
}

// RuleState limits what a rule remembers.
type RuleState struct {
	MaximumKeys int
	IdleTimeout time.Duration
}

func (s *RuleState) keys() Keys {
	return Keys{
		{
			"maximum_keys", or(Number(&s.MaximumKeys, 0, 1, 100_000_000), &s.MaximumKeys, "none").defaulting("none"),
			"Maximum number of keys (topics, or values of per) for which the rule holds state. At the limit, messages with a new key fail and an alarm is raised. " +
				"limits.memory_budget always applies.",
		},
		{
			"idle_timeout", Duration(&s.IdleTimeout, time.Hour, time.Second, 366*day, time.Second),
			"Time that a key must be idle before a new key can replace it. Keys are evicted only when the state is full.",
		},
	}
}

// RuleTarget is where messages are forwarded: a topic of this broker, a bridge, or the list of alarms.
type RuleTarget struct {
	Publish string // template of a topic
	QoS     byte
	Retain  bool
	Within  []string // filters of the topics that Publish may give

	Bridge string // name
	Topic  string // template; "" is as the bridge says
	Key    string // template; "" is as the bridge says

	Alarm         string        // template of its text
	AlarmDuration time.Duration // 0 depends on the kind of rule; see also Rule.AlarmFollowsCondition

	Payload string // template; "" is the payload as the rule made it
}

// NewRule returns a rule with the defaults, without a name and a target.
func NewRule() Rule {
	var r Rule
	r.keys().reset()
	return r
}

func (r *Rule) keys() Keys { return onNewStack(r.buildKeys) }

func (r *Rule) buildKeys() Keys {
	return Keys{
		{
			"name", Checked(&r.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"Name used in commands, metrics and logs. It also identifies the rule's queue across restarts.",
		},
		{"enabled", Boolean(&r.Enabled, true), "Enable the rule. A disabled rule is still validated and can be tested."},
		{"filters", Words(&r.Filters, "topic filters such as sensors/#, without $share", validPlainFilter), "Topic filters that select the rule's input messages."},
		{
			"events", Words(&r.Events, "events: published, or acknowledged and dropped", validRuleEvent),
			"When the rule runs. published (the default): when a message arrives. acknowledged, dropped: when a QoS 1 or 2 message has that outcome " +
				"for a subscriber; expressions can then use event, receiver and reason. See docs/guides/device-commands.md.",
		},
		{
			"observers", Words(&r.Observers, "client IDs", validObserver),
			"Client IDs that do not count as receivers in a rule on outcomes, such as a monitor on cmd/#. They get no receipts, " +
				"and a message that only they receive is dropped with no_subscriber. A tenant's client is @TENANT/ID, and a bridge is linnet:bridge:NAME.",
		},
		{
			"when", AnyText(&r.When, "", "an expression such as payload.temp > 30"),
			"Condition: a boolean expression that selects which messages pass. Default: all messages pass.",
		},
		{
			"value", AnyText(&r.Value, "", "an expression such as payload.temp * 1.8 + 32"),
			"Expression that computes the output payload. Default: the payload is unchanged.",
		},
		{
			"split", AnyText(&r.Split, "", "an expression such as payload.values"),
			"Expression that returns a list. Each element becomes the payload of a separate message.",
		},
		{
			"envelope", Boolean(&r.Envelope, false),
			`Treat the result of value or split as complete messages, such as {topic: "a/b", payload: 1, retain: true}, instead of payloads. See docs/reference/rule-reference.md.`,
		},
		{
			"window", or(Duration(&r.Window, 0, time.Second, 31*day, time.Second), &r.Window, "off").defaulting("off"),
			"Length of an aggregation window, aligned to the clock. The rule emits one message at the end of each window. Expressions can use window.count, " +
				"window.average(payload) and similar aggregates.",
		},
		{
			"every", or(Duration(&r.Every, 0, time.Second, 31*day, time.Second), &r.Every, "window").defaulting("window"),
			"Interval between the ends of overlapping (sliding) windows. The window can be at most 60 times this interval.",
		},
		{
			"per", AnyText(&r.Per, "", "an expression such as topic[1]"),
			"Expression for the grouping key. Windows and functions such as changed() hold separate state for each key. Default: the topic.",
		},
		{
			"watch", Words(&r.Watch, "topic filters such as limits/+, without $share", validPlainFilter),
			"Topic filters whose latest messages are available to latest(), in addition to topics passed to it as string literals. Default: the value of filters.",
		},
		{
			"silence", or(Duration(&r.Silence, 0, time.Second, 31*day, time.Second), &r.Silence, "off").defaulting("off"),
			"Detect inactivity: instead of passing messages as they arrive, emit the last message of a topic when no new message has arrived for this long.",
		},
		{"state", Group(r.State.keys()), "Limits on the state used by windows, silence, and functions such as changed() and latest()."},
		{
			"to", ListOf("target", &r.To, (*RuleTarget).keys, func() []RuleTarget { return nil }),
			"Targets of the rule. Every output message is sent to every target.",
		},
		{
			"separate_queues", Boolean(&r.SeparateQueues, false),
			"Name the queue and dead-letter queue rule:RULE:BRIDGE even if that bridge is the only target, so that the names stay when you add another. With several targets, each bridge always has its own.",
		},
		{"queue", Group(r.Queue.keys()), "Limits on the messages queued while a target is slow or unreachable."},
		{"refused", Group(r.Refused.keys()), "Dead-letter queue for messages that a target refuses. See docs/guides/bridges.md."},
	}
}

func (t *RuleTarget) keys() Keys {
	return Keys{
		{
			"publish", AnyText(&t.Publish, "", "a topic such as alarms/${topic[1]}"),
			"Topic on this broker to publish to. Placeholders in ${} are replaced with values from the message. See docs/reference/rule-reference.md.",
		},
		{
			"payload", AnyText(&t.Payload, "", `a string such as {"temp": ${payload.temp}}`),
			"Payload template. Default: the payload of the message.",
		},
		{"qos", Number(&t.QoS, 1, 0, 2), "QoS of the published message."},
		{"retain", Boolean(&t.Retain, false), "Publish the message as retained."},
		{
			"within", Words(&t.Within, "topic filters such as alarms/#", validPlainFilter),
			"Topic filters that the output topic must match. Required if the first topic level comes from the message.",
		},
		{
			"bridge", AnyText(&t.Bridge, "", "the name of a bridge"),
			"Bridge whose target receives the message. The rule opens its own connection with that bridge's settings.",
		},
		{"topic", AnyText(&t.Topic, "", "a topic such as alarms/${topic[1]}"), "Topic at the bridge's target. Default: the bridge's setting."},
		{"key", AnyText(&t.Key, "", "a string such as ${client_id}"), "Key at the bridge's target, which overrides " + Either(ruleKeys()) +
			". Default: the bridge's setting."},
		{
			"alarm", AnyText(&t.Alarm, "", "a string such as sensor ${topic[1]} is silent"),
			"Raise an alarm with this text, one for each topic. The text appears in notifications, in the log, and for logins with the read scope.",
		},
		{
			"alarm_duration", t.alarmDuration(),
			"How long the alarm lasts. condition: until a message on the topic no longer meets the rule's condition. " +
				"A duration: the alarm expires this long after the rule's last output for the topic. auto: condition if the rule allows that, and otherwise 15 minutes. " +
				"With silence, the topic's next message always resolves the alarm.",
		},
	}
}

// rules validates the rules.
func (v *validation) rules() {
	taken := map[string]string{}
	for i := range v.c.Rules {
		r, path := &v.c.Rules[i], Element("rules", i)
		v.uniqueName(taken, path, r.Name, "hot")
		if len(r.Filters) == 0 {
			v.add(path+".filters", "at least one topic filter is required, for example [sensors/#]")
		}
		if r.Envelope && r.Value+r.Split == "" {
			v.add(path+".envelope", `envelope requires value or split, for example the value {topic: "a/b", payload: 1}`)
		}
		if len(r.To) == 0 {
			v.add(path+".to", `at least one target is required: a topic, for example [{publish: "alarms/${topic[1]}"}], or a bridge`)
		}
		for j := range r.To {
			v.ruleTarget(Element(path+".to", j), &r.To[j])
			if r.To[j].AlarmDuration != whileCondition {
				continue
			}
			if why := r.whyAlarmNeedsTimer(); why != "" {
				v.add(Element(path+".to", j)+".alarm_duration", "%s", why)
			}
		}
	}
}

func (v *validation) ruleTarget(path string, t *RuleTarget) {
	switch {
	case t.Alarm != "":
		if t.Publish+t.Bridge+t.Topic+t.Key+t.Payload != "" || t.Retain || t.QoS != 1 || len(t.Within) > 0 {
			v.add(path+".alarm", "alarm can be combined only with alarm_duration; create a separate target for the other settings")
		}
		return
	case t.AlarmDuration != 0:
		v.add(path+".alarm_duration", "alarm_duration applies only to alarm; remove it")
		return
	case t.Publish == "" && t.Bridge == "":
		v.add(path+".publish", "alarm, publish or bridge is required, for example the topic alarms/${topic[1]}")
		return
	case t.Publish != "" && t.Bridge != "":
		v.add(path+".bridge", "publish and bridge cannot be combined; create a separate target for each")
		return
	case t.Bridge == "":
		if t.Topic+t.Key != "" {
			v.add(path, "topic and key apply only to bridge, not to publish; remove them")
		}
		return
	}
	if t.Retain || t.QoS != 1 || len(t.Within) > 0 {
		v.add(path, "qos, retain and within apply only to publish, not to bridge; remove them")
	}
	b := v.c.Bridge(t.Bridge)
	if b == nil {
		v.add(path+".bridge", "unknown bridge %s; use a name from bridges", t.Bridge)
		return
	}
	if given := b.given(); t.Key != "" && len(given) > 0 && given[0].key == "" {
		v.add(path+".key", "key overrides %s, but bridge %s has the target %s; remove it", Either(ruleKeys()), t.Bridge, given[0].name)
	}
}

// ruleKeys are the keys of bridges that a rule's key replaces.
func ruleKeys() []string {
	var all []string
	for _, k := range new(Bridge).kinds() {
		if k.key != "" {
			all = append(all, k.name+"."+k.key)
		}
	}
	return all
}

// Bridge returns the bridge with a name, nil if there is none.
func (c *Config) Bridge(name string) *Bridge {
	for i := range c.Bridges {
		if c.Bridges[i].Name == name {
			return &c.Bridges[i]
		}
	}
	return nil
}

// BridgeForRule returns the bridge that one of a rule's targets names, with the settings of a
// connection of the rule's own, and a template for the topic there; "" leaves topics as they
// are. It returns nil for a target that is a topic of this broker.
func (c *Config) BridgeForRule(r *Rule, number int) (b *Bridge, topic string) {
	found := c.Bridge(r.To[number].Bridge)
	if found == nil {
		return nil, ""
	}
	own, suffix := c.Resolved(found), r.suffix(number)
	own.Name += suffix
	for _, k := range own.given() {
		topic = k.settings.forRule(&r.To[number], suffix)
	}
	if len(own.MQTT.Topics) > 0 && r.Envelope { // its QoS applies; the last topic is the rule's own
		own.MQTT.Topics[len(own.MQTT.Topics)-1].QoS = 2
	}
	return &own, topic
}

// suffix distinguishes the connections that rules make to a bridge's target, including several of one rule.
// Rule names cannot contain a tilde.
func (r *Rule) suffix(number int) string {
	suffix, nth := "."+r.Name, 1
	for i := range number {
		if r.To[i].Bridge == r.To[number].Bridge {
			nth++
		}
	}
	if nth > 1 {
		suffix += fmt.Sprintf("~%d", nth)
	}
	return suffix
}
