// Package routemark reads a message's route: whether it has already crossed a bridge, and which marks can be trusted.
//
// A tenant's client can send any route, and
// must not be able to skip the operator's bridges with it. Its marks are not removed, because its own brokers need them to
// detect loops. Instead, whatever forwards its message appends Boundary, and only later marks are trusted.
package routemark

import (
	"strings"

	"github.com/linnetmq/linnet/internal/publishermark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

const (
	// Property is the User Property that holds the marks, separated by spaces.
	Property = "linnet-route"
	// Boundary follows the marks that a tenant has sent.
	Boundary = publishermark.Boundary
)

// IsTenant reports whether a ClientID is that of a tenant's client.
func IsTenant(clientID string) bool {
	name, _ := mqtt.SplitClientID(clientID)
	return name != ""
}

// Bounded returns the User Properties to forward a client's message with. A tenant's routes are joined, and end in Boundary.
func Bounded(user []packets.UserProperty, clientID string) []packets.UserProperty {
	if !IsTenant(clientID) {
		return user
	}
	all := make([]packets.UserProperty, 0, len(user)+1)
	var routes []string
	for _, u := range user {
		if u.Key == Property {
			routes = append(routes, u.Value)
		} else {
			all = append(all, u)
		}
	}
	route := strings.Join(append(routes, Boundary), " ")
	if len(route) > maximumTenantRoute {
		route = Boundary
	}
	return append(all, packets.UserProperty{Key: Property, Value: route})
}

// maximumTenantRoute leaves room for further marks in a string of 65,535 bytes. No real route is that long.
const maximumTenantRoute = 32 << 10

// Count returns the number of trusted marks that match, in a message that a client has published.
func Count(user []packets.UserProperty, clientID string, match func(mark string) bool) (n int) {
	for _, u := range user {
		if u.Key != Property || IsTenant(clientID) {
			continue
		}
		for mark := range strings.FieldsSeq(u.Value) {
			if mark == Boundary {
				n = 0
			} else if match(mark) {
				n++
			}
		}
	}
	return n
}

// Has reports whether a mark is among the trusted ones.
func Has(user []packets.UserProperty, clientID, mark string) bool {
	return Count(user, clientID, func(other string) bool { return other == mark }) > 0
}
