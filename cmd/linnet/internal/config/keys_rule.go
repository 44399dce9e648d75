package config

import (
	"fmt"
	"slices"
	"time"
)

// Rule uses expressions to decide what happens to messages.
type Rule struct {
	Name    string
	Enabled bool
	Filters []string // of topics whose messages it looks at
	When    string
	Value   string
	Split   string
	Per     string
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
}

// RuleState limits what a rule remembers.
type RuleState struct {
	MaximumKeys int
	IdleTimeout time.Duration
}

func (s *RuleState) keys() Keys {
	return Keys{
		{
			"maximum_keys", reload, Number(&s.MaximumKeys, 10_000, 1, 100_000_000),
			"How many topics, or values of per, the rule has state for. At the limit, messages with a new key fail and an alarm is raised.",
		},
		{
			"idle_timeout", reload, Duration(&s.IdleTimeout, time.Hour, time.Second, 366*day, time.Second),
			"How long a key must have been unused before a new one may replace it. Keys expire only when there is no room.",
		},
	}
}

// RuleTarget is where messages are forwarded: a topic of this broker, or a bridge.
type RuleTarget struct {
	Publish string // template of a topic
	QoS     byte
	Retain  bool
	Within  []string // filters of the topics that Publish may give

	Bridge string // name
	Topic  string // template; "" is as the bridge says
	Key    string // template; "" is as the bridge says

	Payload string // template; "" is the payload as the rule made it
}

// NewRule returns a rule with the defaults, without a name and a target.
func NewRule() Rule {
	var r Rule
	r.keys().reset()
	return r
}

func (r *Rule) keys() Keys {
	return Keys{
		{
			"name", reload, Checked(&r.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"What it is called in commands, metrics and the log. What waits is found by it after a restart.",
		},
		{"enabled", reload, Boolean(&r.Enabled, true), "Whether it runs. One that does not is still checked, and can be tried."},
		{"filters", reload, Words(&r.Filters, "topic filters like sensors/#, without $share", validPlainFilter), "Topics whose messages the rule looks at."},
		{
			"when", reload, AnyText(&r.When, "", `an expression like payload.temp > 30`),
			"Which of them go on: an expression that is true or false. Not given: all.",
		},
		{
			"value", reload, AnyText(&r.Value, "", `an expression like payload.temp * 1.8 + 32`),
			"The payload with which they go on: an expression. Not given: as it came.",
		},
		{
			"split", reload, AnyText(&r.Split, "", `an expression like payload.values`),
			"A list, each element of which goes on as the payload of a message of its own: an expression.",
		},
		{
			"envelope", reload, Boolean(&r.Envelope, false),
			"Whether value or split gives whole messages, like {topic: \"a/b\", payload: 1, retain: true}, instead of payloads. See docs/rules.md.",
		},
		{
			"window", reload, or(Duration(&r.Window, 0, time.Second, 31*day, time.Second), &r.Window, "off").defaulting("off"),
			"Sums messages up: one goes on at the end of each such span of the clock. Expressions name window.count, window.average(payload) and the like.",
		},
		{
			"every", reload, or(Duration(&r.Every, 0, time.Second, 31*day, time.Second), &r.Every, "window").defaulting("window"),
			"How often a window ends, if windows are to overlap. It goes into window at most 60 times.",
		},
		{
			"per", reload, AnyText(&r.Per, "", `an expression like topic[1]`),
			"For what windows, and functions like changed(), remember things separately: an expression. Not given: for each topic.",
		},
		{
			"watch", reload, Words(&r.Watch, "topic filters like limits/+, without $share", validPlainFilter),
			"Topics whose last messages latest() knows, besides those that it names in quotes. Not given: those of filters.",
		},
		{
			"silence", reload, or(Duration(&r.Silence, 0, time.Second, 31*day, time.Second), &r.Silence, "off").defaulting("off"),
			"Turns the rule around: the last message of a topic goes on when no further one has come for so long.",
		},
		{"state", reload, Group(r.State.keys()), "Limits on the state of windows, silence, and functions like changed() and latest()."},
		{
			"to", reload, ListOf("target", &r.To, (*RuleTarget).keys, func() []RuleTarget { return nil }),
			"Where they go, all of them to each. The rule takes the next when all targets have the one before.",
		},
		{"queue", reload, Group(r.queue()), "Bounds of what waits for a target that is slow or away."},
		{"refused", reload, Group(r.Refused.keys()), "What becomes of messages that a target does not take. See docs/bridges.md."},
	}
}

// queue is like a bridge's, but publishers are not refused when it is full: that would also
// refuse messages that the rule does not take.
func (r *Rule) queue() Keys {
	all := r.Queue.keys()
	for i := range all {
		if k := &all[i]; k.Name == "policy" {
			k.Value = Choice(&r.Queue.Policy, "drop_oldest", "drop_newest", "drop_oldest")
			k.doc = "What happens when the queue is full: the new message is dropped, or the oldest."
		}
	}
	return all
}

func (t *RuleTarget) keys() Keys {
	return Keys{
		{
			"publish", reload, AnyText(&t.Publish, "", "a topic like alarms/${topic[1]}"),
			"Topic of this broker to publish to. Names in ${} stand for what a message has, see docs/rules.md.",
		},
		{
			"payload", reload, AnyText(&t.Payload, "", `a text like {"temp": ${payload.temp}}`),
			"What is sent. Not given: the payload of the message.",
		},
		{"qos", reload, Number(&t.QoS, 1, 0, 2), "QoS with which it is published."},
		{"retain", reload, Boolean(&t.Retain, false), "Whether it is retained."},
		{
			"within", reload, Words(&t.Within, "topic filters like alarms/#", validPlainFilter),
			"Filters that the topic must match. They are needed when its first level comes from a message.",
		},
		{
			"bridge", reload, AnyText(&t.Bridge, "", "the name of a bridge"),
			"Bridge whose target it goes to. The rule has a connection of its own with the settings of that bridge.",
		},
		{"topic", reload, AnyText(&t.Topic, "", "a topic like alarms/${topic[1]}"), "Topic there. Not given: as the bridge has it."},
		{"key", reload, AnyText(&t.Key, "", "a text like ${client_id}"), "Key there, in the place of " + Either(ruleKeys()) + ". Not given: as the bridge has it."},
	}
}

// rules validates the rules.
func (v *validation) rules() {
	taken := map[string]string{}
	for i := range v.c.Rules {
		r, path := &v.c.Rules[i], Element("rules", i)
		v.uniqueName(taken, path, r.Name, "hot")
		if len(r.Filters) == 0 {
			v.add(path+".filters", "the rule looks at nothing: write topic filters like [sensors/#]")
		}
		if r.Envelope && r.Value+r.Split == "" {
			v.add(path+".envelope", `the rule computes no message: write a value like {topic: "a/b", payload: 1}`)
		}
		if len(r.To) == 0 {
			v.add(path+".to", `its messages go nowhere: write a topic like [{publish: "alarms/${topic[1]}"}], or a bridge`)
		}
		for j := range r.To {
			v.ruleTarget(Element(path+".to", j), &r.To[j])
		}
	}
}

func (v *validation) ruleTarget(path string, t *RuleTarget) {
	switch {
	case t.Publish == "" && t.Bridge == "":
		v.add(path+".publish", "there is no topic: write one like alarms/${topic[1]}, or name a bridge")
		return
	case t.Publish != "" && t.Bridge != "":
		v.add(path+".bridge", "the target has publish already: make a target for each")
		return
	case t.Bridge == "":
		if t.Topic+t.Key != "" {
			v.add(path, "topic and key have no effect with publish, only with bridge: leave them out")
		}
		return
	}
	if t.Retain || t.QoS != 1 || len(t.Within) > 0 {
		v.add(path, "qos, retain and within have no effect with bridge, only with publish: leave them out")
	}
	b := v.c.Bridge(t.Bridge)
	if b == nil {
		v.add(path+".bridge", "there is no bridge %s: write its name as in bridges", t.Bridge)
		return
	}
	if given := b.given(); t.Key != "" && len(given) > 0 && given[0].key == "" {
		v.add(path+".key", "it takes the place of %s, and %s forwards by %s: leave it out", Either(ruleKeys()), t.Bridge, given[0].name)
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

// usedByRule reports whether a rule forwards to a bridge.
func (c *Config) usedByRule(bridge string) bool {
	for i := range c.Rules {
		if slices.ContainsFunc(c.Rules[i].To, func(t RuleTarget) bool { return t.Bridge == bridge }) {
			return true
		}
	}
	return false
}

// BridgeForRule returns the bridge that one of a rule's targets names, with the settings of a
// connection of the rule's own, and a template for the topic there; "" leaves topics as they
// are. It returns nil for a target that is a topic of this broker.
func (c *Config) BridgeForRule(r *Rule, number int) (b *Bridge, topic string) {
	found := c.Bridge(r.To[number].Bridge)
	if found == nil {
		return nil, ""
	}
	own, suffix := *found, r.suffix(number)
	own.Name += suffix
	for _, k := range own.given() {
		topic = k.settings.forRule(&r.To[number], suffix)
	}
	if len(own.MQTT.Topics) > 0 {
		own.MQTT.Member = c.Members.Name
		if r.Envelope { // its QoS applies; the last topic is the rule's own
			own.MQTT.Topics[len(own.MQTT.Topics)-1].QoS = 2
		}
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
