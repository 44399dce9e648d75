package payload

import (
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// sparkplugFilter matches spBv1.0/group/type/node with or without a device, but not the shorter
// topics of STATE, which have JSON.
const sparkplugFilter = "spBv1.0/+/+/+/#"

// sparkplugCertificates is the topic prefix under which a Sparkplug-aware broker retains births.
const sparkplugCertificates = "$sparkplug/certificates/"

// messageKind classifies the message types of Sparkplug.
type messageKind int

const (
	notSparkplug messageKind = iota
	birthMessage
	dataMessage
	otherMessage // a command or a death certificate
)

// sparkplugTopic returns group, node and device of a topic as one string, and the kind of its messages.
func sparkplugTopic(topic string) (device string, kind messageKind) {
	topic = strings.TrimPrefix(topic, sparkplugCertificates)
	if !strings.HasPrefix(topic, "spBv1.0/") || !topics.Match(sparkplugFilter, topic) {
		return "", notSparkplug
	}
	group, _ := topics.Level(topic, 1)
	name, _ := topics.Level(topic, 2)
	switch name {
	case "NBIRTH", "DBIRTH":
		kind = birthMessage
	case "NDATA", "DDATA":
		kind = dataMessage
	default:
		kind = otherMessage
	}
	return group + topic[len("spBv1.0//")+len(group)+len(name):], kind
}
