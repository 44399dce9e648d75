// Package publishermark lets a consumer group order a rule's messages by the client that caused them. The rule adds a hash
// of that client's ID to the message's route, where it survives further rules, queues, histories and dead letters. A
// second mark names the tenant whose share of the group's queue the message uses.
package publishermark

import (
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/packets"
)

const (
	// RouteProperty is the User Property with a message's route.
	RouteProperty = "linnet-route"

	rulePrefix = "linnet:bridge:rule:"
	// markPrefix has a colon, so that no release counts the mark as a hop.
	markPrefix   = "by:"
	tenantPrefix = "for:"

	// Boundary follows the marks that a tenant has sent. It has a colon, so that no release counts it as a hop.
	Boundary = "from:tenant"
)

// IsRule reports whether a ClientID is that of a rule. Only a rule's marks can be trusted.
func IsRule(clientID string) bool { return strings.HasPrefix(clientID, rulePrefix) }

// Of returns the mark for a client.
func Of(clientID string) string {
	return markPrefix + strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(clientID))), 36)
}

// Find returns the mark that was added last, or "". Earlier ones may have come from the client.
func Find(user []packets.UserProperty) string { return findLast(user, markPrefix) }

// OfTenant returns the mark for a tenant's ID.
func OfTenant(id string) string { return tenantPrefix + id }

// FindTenant returns the ID in the last mark of OfTenant, or "".
func FindTenant(user []packets.UserProperty) string {
	return strings.TrimPrefix(findLast(user, tenantPrefix), tenantPrefix)
}

// findLast returns the last mark with a prefix, or "" if there is none or a tenant has sent it.
func findLast(user []packets.UserProperty, prefix string) (found string) {
	for _, u := range user {
		if u.Key != RouteProperty {
			continue
		}
		for mark := range strings.FieldsSeq(u.Value) {
			if mark == Boundary {
				found = ""
			} else if strings.HasPrefix(mark, prefix) {
				found = mark
			}
		}
		break // rules append to the first route
	}
	return found
}
