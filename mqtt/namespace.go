package mqtt

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// A namespace confines a client to the topics below a prefix: its tenant's name, its listener's mount point, or
// both. The client uses local names, and everything that the server routes or stores has full names. So routing,
// queues, retained messages and histories know nothing of namespaces. Names are translated at these points:
//
//	in       PUBLISH (enterNamespace), SUBSCRIBE and UNSUBSCRIBE (after the hooks), the Will (at CONNECT)
//	out      encoding a PUBLISH (localize, appendPlainLocked), which drops any message from outside the namespace
//	hooks    those that decide on or change a request get local names (authorize, confine, publishIn)

// Namespace translates between a client's local names, such as sensors/1, and the full names that the methods of
// Server use, such as acme/sensors/1. A nil Namespace changes nothing.
//
// Hooks that decide on or change a request, and those that see raw packets, get local names. Hooks that report
// events get full names, and so does OnWill.
type Namespace struct {
	server  *Server
	tenant  *Tenant // nil for a mount point alone
	prefix  string  // a tenant's ends with a slash
	visible string  // the end of prefix that ACLs see too, as with Mosquitto's mount points; usually ""
}

// Namespace returns the client's namespace. It is nil before authentication, and without a tenant or mount point.
func (c *Client) Namespace() *Namespace { return c.ns }

// Tenant returns the namespace's tenant, or nil. It stays the same object when the tenant is deleted and its name is reused.
func (ns *Namespace) Tenant() *Tenant {
	if ns == nil {
		return nil
	}
	return ns.tenant
}

// FullTopic returns the full name of a Topic Name. A $delayed prefix stays in front.
func (ns *Namespace) FullTopic(topic string) string {
	if ns == nil {
		return topic
	}
	parsed := ns.server.Prefixes().ParseName(topic)
	if parsed.Topic == "" || ns.server.isDelayed(parsed.Topic) {
		return topic // invalid, and a prefix would make it valid
	}
	return parsed.Prefix + ns.prefix + parsed.Topic
}

// FullFilter returns the full name of a Topic Filter. A $share, $exclusive or $history prefix stays in front.
func (ns *Namespace) FullFilter(filter string) string {
	if ns == nil {
		return filter
	}
	return ns.insert(ns.prefix, filter)
}

// insert puts a prefix before the real filter. An invalid filter stays invalid.
func (ns *Namespace) insert(prefix, filter string) string {
	if prefix == "" || topics.ValidFilter(filter) != nil {
		return filter
	}
	parsed := ns.server.Prefixes().ParseFilter(filter)
	if parsed.Topic == "" {
		return prefix + filter
	}
	return parsed.Prefix + prefix + parsed.Topic
}

// Local returns the local name of a full Topic Name or Filter; ok is false if it is outside the namespace.
func (ns *Namespace) Local(full string) (local string, ok bool) {
	if ns == nil {
		return full, true
	}
	parsed := ns.server.Prefixes().ParseFilter(full)
	if parsed.Kind == 0 {
		parsed = ns.server.Prefixes().ParseName(full)
	}
	if !ns.contains(parsed.Topic) {
		return "", false
	}
	return parsed.Prefix + parsed.Topic[len(ns.prefix):], true
}

// FullID returns the full name of a ClientID, such as @acme/sensor1. A mount point does not change it.
func (ns *Namespace) FullID(clientID string) string {
	if ns == nil || ns.tenant == nil {
		return clientID
	}
	return tenantIDPrefix + ns.tenant.ns.prefix + clientID
}

// HiddenPrefix returns the beginning of the full names that ACLs do not see. It can exclude a mount point.
func (ns *Namespace) HiddenPrefix() string {
	if ns == nil {
		return ""
	}
	return ns.prefix[:len(ns.prefix)-len(ns.visible)]
}

func (ns *Namespace) contains(topic string) bool {
	return len(topic) > len(ns.prefix) && topic[:len(ns.prefix)] == ns.prefix
}

// topicForACL returns what access hooks see of a full name that has no $ prefix. That is its local name, unless a
// mount point is configured to be part of it.
func (ns *Namespace) topicForACL(full string) string {
	if ns == nil || !ns.contains(full) {
		return full
	}
	return full[len(ns.prefix)-len(ns.visible):]
}

// filterForACL returns what ACLs see of a local filter.
func (ns *Namespace) filterForACL(local string) string {
	if ns == nil {
		return local
	}
	return ns.insert(ns.visible, local)
}

// maximumNameBytes is the protocol's limit for a string, which full names must keep too.
const maximumNameBytes = 1<<16 - 1

var (
	errTopicTooLong     = protocolErrorf(packets.ErrTopicNameInvalid, "the topic is too long for the server to add its prefix")
	errFilterPrefix     = protocolErrorf(packets.ErrTopicFilterInvalid, "the filter is invalid or too long once the server has added its prefix")
	errOutsideNamespace = protocolErrorf(packets.ErrNotAuthorized, "the topic is outside the client's tenant or mount point")
)

// qualify gives a message its full names.
func (ns *Namespace) qualify(topic *string, properties *packets.Properties) error {
	*topic = ns.FullTopic(*topic)
	return ns.qualifyResponse(*topic, properties)
}

// qualifyResponse gives a Response Topic its full name, and checks the length of both topics. As in Mosquitto
// and EMQX, mount points do not apply to Response Topics.
func (ns *Namespace) qualifyResponse(topic string, properties *packets.Properties) error {
	if properties.ResponseTopic != "" && ns.tenant != nil {
		properties.ResponseTopic = ns.tenant.ns.prefix + properties.ResponseTopic
	}
	if max(len(topic), len(properties.ResponseTopic)) > maximumNameBytes {
		return errTopicTooLong
	}
	return nil
}

// localizeResponse is the inverse of qualifyResponse, and reports whether it changed anything.
func (ns *Namespace) localizeResponse(properties *packets.Properties) bool {
	if ns.tenant == nil || !ns.tenant.ns.contains(properties.ResponseTopic) {
		return false
	}
	properties.ResponseTopic = properties.ResponseTopic[len(ns.tenant.ns.prefix):]
	return true
}

// enterNamespace gives a PUBLISH from the client its full names, charges it to the tenant, and returns its route.
func (in *inbound) enterNamespace(ns *Namespace, pk *packets.Publish, size int) (rt *route, err error) {
	if pk.Topic == "" || pk.Topic[0] == '$' {
		rt = in.lookupNext(ns.FullTopic(pk.Topic))
	} else { // without an allocation; lookup copies the topic
		in.topicBuf = append(append(in.topicBuf[:0], ns.prefix...), pk.Topic...)
		rt = in.lookupNext(unsafe.String(&in.topicBuf[0], len(in.topicBuf))) //nolint:gosec // see above
	}
	if err = ns.qualifyResponse(rt.topic, &pk.Properties); err == nil && ns.tenant != nil {
		err = ns.tenant.charge(in.now, size)
	}
	return rt, err
}

// localize gives an outgoing PUBLISH its local names. It returns false if the topic is outside the namespace, as
// when a session is resumed under another mount point.
func (ns *Namespace) localize(out *outgoing) bool {
	if !ns.contains(out.topic) {
		return false
	}
	out.topic = out.topic[len(ns.prefix):]
	if ns.tenant == nil || !mayContain(out.properties, ns.tenant.ns.prefix) {
		return true
	}
	if properties := decodeForwarded(out.properties); ns.localizeResponse(&properties) {
		out.properties, _ = appendForwarded(nil, properties) // they were valid, and are shorter now
	}
	return true
}

// mayContain is a cheap test that saves decoding most properties.
func mayContain(properties []byte, text string) bool {
	return strings.Contains(unsafe.String(unsafe.SliceData(properties), len(properties)), text) //nolint:gosec // it is not kept
}

// publishIn runs the OnPublish hooks with local names, so that they cannot move a message out of the namespace.
func (set *hookSet) publishIn(ns *Namespace, c *Client, pk *packets.Publish) (*packets.Publish, error) {
	full, local := pk.Topic, pk.Topic[len(ns.prefix):]
	pk.Topic = local
	ns.localizeResponse(&pk.Properties)
	changed, err := set.publish(c, pk)
	topic := changed.Topic
	if pk.Topic = full; err != nil { // the caller may still use pk
		return nil, err
	}
	if changed.Topic = full; topic != local {
		if err := ns.server.refuseReserved(ns.server.Prefixes().ParseName(topic).Topic); err != nil {
			return nil, err
		}
		changed.Topic = ns.FullTopic(topic)
	}
	return changed, ns.qualifyResponse(changed.Topic, &changed.Properties)
}

// confine returns the delivery check for a full filter: the topic must be in the namespace, and pass the hooks' checks.
func (ns *Namespace) confine(set *hookSet, c *Client, filter string) *deliveryCheck {
	if !ns.contains(filter) { // the session was created under another mount point
		filter = ns.prefix + "#"
	}
	allowed := set.hookDeliveryCheck(c, ns.topicForACL(filter))
	return new(deliveryCheck(func(topic string) bool {
		return ns.contains(topic) && (allowed == nil || (*allowed)(ns.topicForACL(topic)))
	}))
}

// isFalseMatch reports whether a topic matches only the full filter of a tenant's subscription, and not the local
// one: acme/# also matches the topics acme and acme/$x [MQTT-4.7.2-1].
func (sub *subscription) isFalseMatch(topic string) bool {
	if sub.session == nil || sub.session.tenancy == nil {
		return false
	}
	ns := &sub.session.tenant().ns
	_, filter, _ := topics.SplitShare(sub.plain())
	if !ns.contains(topic) || !ns.contains(filter) {
		return true
	}
	first := filter[len(ns.prefix)]
	return topic[len(ns.prefix)] == '$' && (first == '+' || first == '#')
}

// trueMatches removes the false matches from the result of an index lookup; ts may be nil.
func (ts *Tenants) trueMatches(subs []*subscription, topic string) []*subscription {
	if ts == nil {
		return subs
	}
	if level := usage.Level(topic); level != "" && topic[len(level)+1] != '$' {
		return subs
	}
	return slices.DeleteFunc(subs, func(sub *subscription) bool {
		if sub.group == nil {
			return sub.isFalseMatch(topic)
		}
		if q := sub.group.queue.Load(); q != nil {
			return (&subscription{session: q.session, filter: sub.filter}).isFalseMatch(topic)
		}
		for _, subscriber := range sub.group.subscribers.all() {
			if subscriber.isFalseMatch(topic) {
				return true
			}
		}
		return false
	})
}

// fullSubscribe returns a SUBSCRIBE with full filters.
func (ns *Namespace) fullSubscribe(pk *packets.Subscribe) *packets.Subscribe {
	if ns == nil {
		return pk
	}
	full := *pk
	full.Subscriptions = slices.Clone(pk.Subscriptions)
	for i := range full.Subscriptions {
		full.Subscriptions[i].Filter = ns.FullFilter(full.Subscriptions[i].Filter)
	}
	return &full
}

// localizeFilters gives local filters to a SUBSCRIBE or UNSUBSCRIBE from the program. It does not change the
// original slices.
func (ns *Namespace) localizeFilters(pk packets.Packet) (err error) {
	if ns == nil {
		return nil
	}
	localize := func(filter *string) {
		local, ok := ns.Local(*filter) //arch:ok not a time
		if !ok {
			err = protocolErrorf(packets.ErrNotAuthorized, "filter %.200q is outside the client's topics, which begin with %s", *filter, ns.prefix)
		}
		*filter = local
	}
	switch pk := pk.(type) {
	case *packets.Subscribe:
		pk.Subscriptions = slices.Clone(pk.Subscriptions)
		for i := range pk.Subscriptions {
			localize(&pk.Subscriptions[i].Filter)
		}
	case *packets.Unsubscribe:
		pk.Filters = slices.Clone(pk.Filters)
		for i := range pk.Filters {
			localize(&pk.Filters[i])
		}
	}
	return err
}
