package routemark

import (
	"slices"
	"strings"

	"github.com/linnetmq/linnet/internal/routestamp"
	"github.com/linnetmq/linnet/packets"
)

// RulePrefix begins the mark of a rule.
const RulePrefix = "rule:"

// Stamp describes a message as it crosses a bridge.
type Stamp = routestamp.Stamp

// NewStamp returns the stamp of a message that a bridge receives on one topic, and publishes on another.
func NewStamp(from, to string, payload []byte) Stamp { return routestamp.New(from, to, payload) }

// RemoveStamps modifies the User Properties of a rule's result, which must not reveal a checksum of the rule's input.
func RemoveStamps(user []packets.UserProperty) {
	isStamp := func(word string) bool {
		_, ok := routestamp.Parse(word)
		return ok
	}
	for i, u := range user {
		if u.Key == Property && strings.Contains(u.Value, " ") {
			user[i].Value = strings.Join(slices.DeleteFunc(strings.Fields(u.Value), isStamp), " ")
		}
	}
}
