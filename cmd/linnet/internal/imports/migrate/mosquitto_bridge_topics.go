package migrate

import (
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/topics"
)

// withOverlapQoS adds entries so that an outbound topic does not lower the QoS of a later one that it overlaps.
// In Linnet the first match determines both the prefixes and the QoS. Mosquitto subscribes to each topic
// separately, and prefers the more specific subscription.
func withOverlapQoS(all []config.BridgeTopic) (result []config.BridgeTopic) {
	for i, first := range all {
		var added []config.BridgeTopic
		for _, later := range all[i+1:] {
			a, b := first.Local+first.Filter, later.Local+later.Filter
			if first.Direction == "in" || later.Direction == "in" || later.QoS <= first.QoS || !topics.Overlaps(a, b) || a != b && topics.Covers(b, a) {
				continue
			}
			if filter, ok := strings.CutPrefix(commonFilter(a, b), first.Local); ok && (filter != "" || first.Remote != "") {
				added = append(added, config.BridgeTopic{Filter: filter, Direction: "out", Priority: "normal", QoS: later.QoS, Local: first.Local, Remote: first.Remote})
			}
		}
		slices.SortStableFunc(added, func(a, b config.BridgeTopic) int { return int(b.QoS) - int(a.QoS) })
		result = append(append(result, added...), first)
	}
	return result
}

// commonFilter returns the filter for the topics that both of two overlapping filters match.
func commonFilter(a, b string) string {
	var levels []string
	for i := 0; ; i++ {
		level, _ := topics.Level(a, i)
		switch other, _ := topics.Level(b, i); {
		case other == "#":
			b = a
		case level == "#":
			a, level = b, other
		case level == "+":
			level = other
		}
		if i >= topics.Levels(a) {
			return strings.Join(levels, "/")
		}
		levels = append(levels, level)
	}
}

// importBridgeVersion keeps Mosquitto's default of MQTT 3.1.1 for a bridge whose topics depend on it.
func (m *mosquittoFile) importBridgeVersion(b *mosquittoBridge) {
	if why := reasonForMQTT3(&b.MQTT); why != "" && b.MQTT.Version == "auto" {
		b.MQTT.Version = "3.1.1"
		m.im.skipMinor("connection %s: uses MQTT 3.1.1 as in Mosquitto, because with MQTT 5.0 %s.", b.name, why)
	}
}

// reasonForMQTT3 returns what MQTT 5.0 would change for a bridge's topics, or "".
func reasonForMQTT3(b *config.BridgeMQTT) string {
	for _, in := range b.Topics {
		for _, other := range b.Topics {
			switch filter, otherFilter := in.Remote+in.Filter, other.Remote+other.Filter; {
			case in.Direction == "out" || !topics.Overlaps(filter, otherFilter):
			case other.Direction != "out" && filter != otherFilter && !includes(in, other) && !includes(other, in):
				return "messages that match both " + filter + " and " + otherFilter + " could arrive twice"
			case other.Direction != "in" && !b.Private && !topics.Overlaps(in.Local+in.Filter, other.Local+other.Filter):
				return "the bridge would not receive its own messages on " + filter
			}
		}
	}
	return ""
}

// includes reports whether the bridge's subscription for one inbound topic also serves another, so that messages
// arrive once. The bridge never raises a subscription of QoS 0 for that.
func includes(wide, narrow config.BridgeTopic) bool {
	return (wide.QoS > 0 || narrow.QoS == 0) && topics.Covers(wide.Remote+wide.Filter, narrow.Remote+narrow.Filter)
}
