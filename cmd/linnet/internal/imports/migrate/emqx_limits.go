package migrate

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/topics"
)

// emqxSize reads a number, or a size like 1MB, in which a kilobyte has 1024 bytes.
func emqxSize(text string) (int64, bool) {
	digits := strings.TrimRight(text, "kKmMgGbB")
	shift, known := map[string]int{"": 0, "b": 0, "kb": 10, "mb": 20, "gb": 30}[strings.ToLower(text[len(digits):])]
	n, err := strconv.ParseUint(digits, 10, 32)
	return int64(n) << shift, known && err == nil
}

// emqxDuration reads a time like 2h, 1d or 1h30m. A number alone is milliseconds.
func emqxDuration(text string) (time.Duration, bool) {
	if _, err := strconv.Atoi(text); err == nil {
		text += "ms"
	}
	days, rest, found := strings.Cut(strings.ToLower(text), "d")
	if !found {
		days, rest = "0", days
	}
	n, err1 := strconv.ParseUint(days, 10, 16)
	d, err2 := time.ParseDuration(cmp.Or(rest, "0"))
	return time.Duration(n)*24*time.Hour + d, err1 == nil && err2 == nil && d >= 0
}

// mqtt returns a setting under mqtt, or the zone's override of it.
func (im *emqxImporter) mqtt(zone, key string) *hocon.Node {
	general := im.root.Get("mqtt." + key)
	if own := im.root.Get("zones").Field(zone).Get("mqtt." + key); own != nil {
		general.Take() // it is overridden
		return own
	}
	return general
}

// The units of limits. Each is the suffix that follows the number in our configuration.
const (
	asCount    = ""
	asSize     = "B"
	asDuration = "ms"
	asBoolean  = "?"
)

// emqxLimits are the settings under mqtt that have an equivalent, with EMQX's defaults. Its default for max_mqueue_len
// is left out, because it drops acknowledged messages.
var emqxLimits = []struct{ key, def, unit, ours string }{
	{"max_packet_size", "1MB", asSize, "capabilities.maximum_packet_size"},
	{"max_qos_allowed", "2", asCount, "capabilities.maximum_qos"},
	{"max_topic_alias", "65535", asCount, "capabilities.topic_alias_maximum"},
	{"max_inflight", "32", asCount, "capabilities.maximum_inflight"},
	{"retain_available", "true", asBoolean, "capabilities.retain_available"},
	{"wildcard_subscription", "true", asBoolean, "capabilities.wildcard_subscription_available"},
	{"shared_subscription", "true", asBoolean, "capabilities.shared_subscription_available"},
	{"exclusive_subscription", "false", asBoolean, "capabilities.exclusive_subscription_available"},
	{"server_keepalive", "disabled", "s", "capabilities.server_keep_alive"},
	{"max_topic_levels", "128", asCount, "limits.topic_levels"},
	{"max_subscriptions", "infinity", asCount, "limits.maximum_subscriptions_per_client"},
	{"idle_timeout", "15s", asDuration, "limits.connect_timeout"},
	{"max_mqueue_len", "infinity", asCount, "queues.maximum_messages"},
	{"mqueue_store_qos0", "true", asBoolean, "queues.qos0_messages"},
	{"retry_interval", "infinity", asDuration, "sessions.retry_interval"},
}

// noLimit is the value of a disabled limit.
const noLimit = math.MaxInt64

// emqxUnlimited are the limits that 0 or infinity switches off, and the nearest value in Linnet.
var emqxUnlimited = map[string]int64{
	"max_mqueue_len": noLimit, "max_inflight": math.MaxUint16, "max_topic_levels": noLimit, "idle_timeout": time.Hour.Milliseconds(),
}

// amount reads a limit as a number; false is 0.
func (im *emqxImporter) amount(n *hocon.Node, def, unit string) int64 {
	text := n.Text(def)
	amount, ok := emqxSize(text)
	switch {
	case unit == asBoolean:
		return map[bool]int64{true: 1}[im.boolean(n, def == "true")]
	case text == "infinity" || text == "disabled":
		return noLimit
	case unit == asDuration:
		var d time.Duration
		d, ok = emqxDuration(text)
		amount = d.Milliseconds()
	}
	if !ok {
		im.fail(n, "%q is not valid; use a value such as %s", text, def)
	}
	return amount
}

// set assigns an amount to one of our options, if it is in range.
func (im *emqxImporter) set(from *hocon.Node, path string, amount int64, unit string) {
	text := strconv.FormatInt(amount, 10) + unit
	if unit == asBoolean {
		text = strconv.FormatBool(amount != 0)
	}
	if amount == noLimit {
		return
	}
	if err := im.Config.Overlay([]string{"LINNET_" + strings.ToUpper(strings.ReplaceAll(path, ".", "_")) + "=" + text}); err != nil {
		im.skipImportant("%s is not imported, because Linnet's %s cannot be %s.", describeSetting(from), path, text)
	}
}

// limits imports the settings under mqtt. Here they apply to all listeners, so the strictest zone wins.
func (im *emqxImporter) limits() {
	for _, l := range emqxLimits {
		var from *hocon.Node
		var amounts []int64
		for _, zone := range im.zones {
			n := im.mqtt(zone, l.key)
			amount := im.amount(n, l.def, l.unit)
			if hi, ok := emqxUnlimited[l.key]; ok && (amount == 0 || amount == noLimit) {
				amount = hi
			}
			if amounts = append(amounts, amount); amount == slices.Min(amounts) {
				from = n
			}
		}
		if len(amounts) == 0 {
			return
		}
		lo := slices.Min(amounts)
		if lo != slices.Max(amounts) {
			im.skipImportant("mqtt.%s differs between zones. Linnet has a single setting, %s, so the lowest value applies to all listeners.", l.key, l.ours)
		}
		if l.unit == asSize {
			lo = min(lo, 268_435_455) // 256MB stands for the most that MQTT allows
		}
		im.set(from, l.ours, lo, l.unit)
	}
	for name, zone := range im.root.Get("zones").Fields() {
		if !slices.Contains(im.zones, name) && zone.Unread() != nil {
			im.skipMinor("%s: not used by any imported listener.", describeSetting(zone.Take()))
		}
	}
	im.sessions()
	im.retainer()
	im.delayed()
	if n := im.root.Get("flapping_detect"); !im.boolean(n.Get("enable"), false) {
		n.Take()
	} else {
		im.set(n, "limits.flapping.count", im.amount(n.Get("max_count"), "15", asCount), asCount)
		im.set(n, "limits.flapping.window", im.amount(n.Get("window_time"), "1m", asDuration), asDuration)
		im.set(n, "limits.flapping.ban", im.amount(n.Get("ban_time"), "5m", asDuration), asDuration)
	}
}

// emqxStrategies maps EMQX's shared subscription strategies to ours. On a single node, local is the same as
// random.
var emqxStrategies = map[string]string{
	"round_robin": "round_robin", "round_robin_per_group": "round_robin", "random": "random", "local": "random", "sticky": "sticky",
	"hash_clientid": "hash_client", "hash_topic": "hash_topic",
}

// emqxDurableQueue is the least that max_mqueue_len means for a durable session, whose queue is not in memory here.
const emqxDurableQueue = 100_000

func (im *emqxImporter) sessions() {
	c := im.Config
	c.Capabilities.ResponseInformation = im.mqtt("default", "response_information").Text("")
	if q := &c.Queues; q.MaximumMessages > 0 {
		q.Policy, q.MaximumDurableQueueMessages = "drop_oldest", max(emqxDurableQueue, q.MaximumMessages)
	}
	strategy := cmp.Or(im.mqtt("default", "shared_subscription_strategy"), im.root.Get("broker.shared_subscription_strategy").Take())
	if c.Sessions.SharedStrategy = emqxStrategies[strategy.Text("round_robin")]; c.Sessions.SharedStrategy == "" {
		im.fail(strategy, "%q is not valid; use %s", strategy.Text(""), config.Either(slices.Sorted(maps.Keys(emqxStrategies))))
	}
	im.note("capabilities.maximum_session_expiry_interval", "By default, EMQX expires durable MQTT 3.x sessions after 2h. A limit set here would also apply to MQTT 5.0 sessions.")
}

func (im *emqxImporter) retainer() {
	if n := im.root.Get("retainer"); n != nil && (!im.enabled(n) || !im.boolean(n.Get("backend.enable"), true)) {
		im.Config.Capabilities.RetainAvailable = false
	}
	for _, l := range []struct{ key, unit, path string }{
		{"retainer.msg_expiry_interval", asDuration, "capabilities.default_retained_expiry"},
		{"retainer.backend.max_retained_messages", asCount, "capabilities.maximum_retained_messages"},
		{"retainer.max_payload_size", asSize, "capabilities.maximum_retained_payload_size"},
	} {
		if n := im.root.Get(l.key); n.Text("0") != "0" {
			if amount := im.amount(n, "1000"+l.unit, l.unit); amount > 0 {
				im.set(n, l.path, amount, l.unit)
			}
		}
	}
}

func (im *emqxImporter) delayed() {
	im.Config.Delayed.Enabled = im.boolean(im.root.Get("delayed.enable"), true)
	if n := im.root.Get("delayed.max_delayed_messages"); n.Text("0") != "0" {
		im.set(n, "delayed.maximum_messages", im.amount(n, "1000", asCount), asCount)
	} else if im.Config.Delayed.Enabled {
		im.note("delayed.maximum_messages", "EMQX has no limit.")
	}
}

// clients imports EMQX's extensions to MQTT: $SYS topics and events, automatic subscriptions and topic
// rewrites.
func (im *emqxImporter) clients() {
	e := &im.Config.EMQX
	e.Enabled, e.Node = true, cmp.Or(im.variables["EMQX_NODE_NAME"], im.root.Get("node.name").Text(e.Node))
	if host := im.variables["EMQX_HOST"]; im.container != nil && host != "" && im.variables["EMQX_NODE_NAME"]+im.variables["EMQX_NODE__NAME"] == "" {
		e.Node = cmp.Or(im.variables["EMQX_NAME"], "emqx") + "@" + host // as the image's entry point does
	}
	sys := im.root.Get("sys_topics")
	if n := sys.Get("sys_msg_interval"); n.Text("") == "disabled" {
		im.Config.Sys.Interval = 0
	} else if n != nil {
		im.set(n, "sys.interval", im.amount(n, "1m", asDuration), asDuration)
	}
	for i, event := range []string{"connected", "disconnected", "subscribed", "unsubscribed"} {
		if im.boolean(sys.Get("sys_event_messages.client_"+event), i < 2) {
			e.Events = append(e.Events, event)
		}
	}
	if e.Events == nil {
		e.Events = []string{config.None}
	}
	for _, n := range im.root.Get("auto_subscribe.topics").List() {
		number := func(key string) byte { return byte(im.amount(n.Get(key), "0", asCount)) }
		e.Subscriptions = append(e.Subscriptions, config.AutoSubscription{
			Filter: n.Get("topic").Text(""), QoS: number("qos"), RetainHandling: number("rh"), NoLocal: number("nl") > 0, RetainAsPublished: number("rap") > 0,
		})
		im.warnAt("emqx.subscriptions", "Unlike in EMQX, the ACL must allow these subscriptions, and they are not created for a client whose client ID or username contains a slash.")
	}
	im.rewrites()
}

// rewrites imports the rules in reverse, since EMQX tries the last one first.
func (im *emqxImporter) rewrites() {
	for _, n := range slices.Backward(im.root.Get("rewrite").List()) {
		r := config.Rewrite{
			Action: im.choice(n.Get("action"), "all", "publish", "subscribe"),
			Filter: n.Get("source_topic").Text(""), Match: n.Get("re").Text(""), To: n.Get("dest_topic").Text(""),
		}
		if _, err := regexp.Compile(r.Match); err != nil || topics.ValidFilter(r.Filter) != nil {
			im.skipImportant("%s: the rewrite rule for %s is not imported. Rewrite its regular expression without PCRE-only features.", n.At(), r.Filter)
			continue
		}
		im.Config.EMQX.Rewrites = append(im.Config.EMQX.Rewrites, r)
		if r.Action != "publish" {
			im.skipImportant("%s: rewrite: write the ACL rules for these subscriptions in terms of %s. EMQX checks the ACL before it rewrites a filter; Linnet checks it afterward.", n.At(), r.To)
		}
	}
}
