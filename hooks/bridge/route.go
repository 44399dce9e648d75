package bridge

import (
	"slices"
	"strings"

	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// routeProperty is the User Property that lists the marks of the bridges and rules that a message has passed
// through. None of them accepts the same message twice, which breaks loops in a ring of brokers or
// between rules. MQTT 3 has no properties, so there only a pair of brokers is safe from loops. The marks of
// rules contain a colon; those of bridges do not.
const routeProperty = routemark.Property

// Passed reports whether the route in the User Properties contains mark, that is, whether the message has
// already passed through that bridge or rule.
func Passed(user []packets.UserProperty, mark string) bool {
	return slices.ContainsFunc(user, func(u packets.UserProperty) bool {
		if u.Key != routeProperty {
			return false
		}
		for passed := range strings.FieldsSeq(u.Value) {
			if passed == mark {
				return true
			}
		}
		return false
	})
}

// Marked returns a copy of the User Properties with mark added to the route. The mark must not contain
// spaces.
func Marked(user []packets.UserProperty, mark string) []packets.UserProperty {
	all := append(make([]packets.UserProperty, 0, len(user)+1), user...)
	for i := range all {
		if all[i].Key == routeProperty {
			all[i].Value += " " + mark
			return all
		}
	}
	return append(all, packets.UserProperty{Key: routeProperty, Value: mark})
}

// hopLimit returns the function that skips the outbound messages beyond Options.Hops, or nil. Between brokers the limit
// prevents loops, and those brokers may log in to each other as a tenant. So a broker target also counts the hops that a
// tenant's client claims, and other targets count from that client.
func (b *Bridge) hopLimit(o *Options) func(*packets.Publish, *mqtt.Collected) bool {
	limit := o.Hops
	if limit == 0 {
		return nil
	}
	if _, isBroker := o.Target.(BrokerTarget); !isBroker {
		return func(pk *packets.Publish, about *mqtt.Collected) bool {
			return trustedHops(pk.Properties.User, about) >= limit
		}
	}
	return func(pk *packets.Publish, about *mqtt.Collected) bool {
		reached := hops(pk.Properties.User, pk.Payload, about) >= limit
		if reached {
			b.looped.Add(pk.Topic, true)
		}
		return reached
	}
}

// hops returns the number of bridges that a message is known to have crossed. MQTT 3 bridges leave no mark,
// and count as one in total.
func hops(user []packets.UserProperty, payload []byte, about *mqtt.Collected) int {
	switch {
	case slices.ContainsFunc(user, func(u packets.UserProperty) bool { return u.Key == routeProperty }):
		return routemark.Hops(user, payload)
	case about.Bridge, strings.HasPrefix(about.ClientID, SessionPrefix):
		return 1
	}
	return 0
}

// countMarks returns the number of bridges in a route, including those of the messages that it was derived from.
func countMarks(user []packets.UserProperty) (n int) {
	for _, u := range user {
		if u.Key != routeProperty {
			continue
		}
		for word := range strings.FieldsSeq(u.Value) {
			if routemark.IsBridge(word) {
				n++
			}
		}
	}
	return n
}

// trustedHops is like hops, but covers the whole route, and ignores what a tenant's client claims.
func trustedHops(user []packets.UserProperty, about *mqtt.Collected) int {
	fromBridge := about.Bridge && !routemark.IsTenant(about.ClientID) || strings.HasPrefix(about.ClientID, SessionPrefix)
	if fromBridge && routemark.Count(user, about.ClientID, func(string) bool { return true }) == 0 {
		return 1
	}
	return routemark.Count(user, about.ClientID, routemark.IsBridge)
}
