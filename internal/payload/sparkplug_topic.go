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

// trimSparkplug returns the part of a topic that begins with spBv1.0, or "" if it is not that of a Sparkplug message.
// tenant is the level before it, with its slash, or "".
func trimSparkplug(topic string, tenants bool) (tenant, rest string) {
	rest = strings.TrimPrefix(topic, sparkplugCertificates)
	if !strings.HasPrefix(rest, "spBv1.0/") && tenants {
		tenant = topic[:strings.IndexByte(topic, '/')+1]
		rest = strings.TrimPrefix(topic[len(tenant):], sparkplugCertificates)
	}
	if !strings.HasPrefix(rest, "spBv1.0/") || !topics.Match(sparkplugFilter, rest) {
		return "", ""
	}
	return tenant, rest
}

// sparkplugTopic returns tenant, group, node and device of a topic as one string, and the kind of its messages.
func (s *Births) sparkplugTopic(topic string) (device string, kind messageKind) {
	tenant, topic := trimSparkplug(topic, s.tenants.Load())
	if topic == "" {
		return "", notSparkplug
	}
	if tenant != "" {
		tenant = tenantMark + tenant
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
	return tenant + group + topic[len("spBv1.0//")+len(group)+len(name):], kind
}
