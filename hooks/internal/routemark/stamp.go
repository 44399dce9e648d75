package routemark

import (
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/routestamp"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// RulePrefix begins the mark of a rule.
const RulePrefix = "rule:"

// Stamp describes a message as it crosses a bridge.
type Stamp = routestamp.Stamp

// NewStamp returns the stamp of a message that a bridge receives on one topic, and publishes on another.
func NewStamp(from, to string, payload []byte) Stamp { return routestamp.New(from, to, payload) }

// PublishedAt returns when an earlier broker accepted a client's message, or zero if the route does not state that.
func PublishedAt(user []packets.UserProperty, clientID, topic string, payload []byte) time.Time {
	if len(user) == 0 {
		return time.Time{}
	}
	tenant, _ := mqtt.SplitClientID(clientID)
	return routestamp.PublishedAt(user, tenant, topic, payload)
}

// RemoveStamps modifies the User Properties of a rule's result, which must not reveal a checksum of the rule's input.
// Without the stamps, every time in the route would apply, so the times are removed too unless keepTimes is set.
func RemoveStamps(user []packets.UserProperty, keepTimes bool) {
	removes := func(word string) bool {
		_, isStamp := routestamp.Parse(word)
		return isStamp || (!keepTimes && routestamp.IsTime(word))
	}
	for i, u := range user {
		if u.Key == Property && strings.Contains(u.Value, " ") {
			user[i].Value = strings.Join(slices.DeleteFunc(strings.Fields(u.Value), removes), " ")
		}
	}
}
