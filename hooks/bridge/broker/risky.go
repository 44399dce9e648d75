package broker

import (
	"slices"
	"strings"
	"unicode"

	"github.com/linnetmq/linnet/packets"
)

// maxTopicLevels is Mosquitto's limit on topic levels: TOPIC_HIERARCHY_LIMIT in its source.
const maxTopicLevels = 200

// isRisky reports whether brokers are known to disconnect on a message with this topic and properties.
func isRisky(topic string, p *packets.Properties) bool {
	return len(topic) >= maxTopicLevels && strings.Count(topic, "/") >= maxTopicLevels || //arch:ok the levels are only counted
		hasDisallowedRune(topic) || hasDisallowedRune(p.ContentType) || hasDisallowedRune(p.ResponseTopic) ||
		slices.ContainsFunc(p.User, func(u packets.UserProperty) bool { return hasDisallowedRune(u.Key) || hasDisallowedRune(u.Value) })
}

// hasDisallowedRune reports whether a string contains a control character or a noncharacter, for which a
// receiver may close the connection (MQTT 5.0, 1.5.4).
func hasDisallowedRune(text string) bool {
	for _, r := range text {
		if r < ' ' || r > '~' && (unicode.IsControl(r) || unicode.Is(unicode.Noncharacter_Code_Point, r)) {
			return true
		}
	}
	return false
}
