package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// tenantView converts between the names that a caller uses and the server's full names. The zero value is an operator's,
// and changes nothing.
type tenantView struct {
	tenants  *mqtt.Tenants
	tenant   *mqtt.Tenant
	reserved func(filter string, write bool) bool // see Options.Reserved; may be nil
}

// viewOf returns the view of a request's caller.
func viewOf(ctx context.Context) tenantView { return identityOf(ctx).view }

func (v tenantView) confined() bool { return v.tenant != nil }

// active reports whether the view's tenant, if any, still exists and is not suspended.
func (v tenantView) active() bool {
	if !v.confined() {
		return true
	}
	t, err := activeTenant(v.tenants, v.name())
	return err == nil && t == v.tenant
}

// name returns the tenant's name, or "" for an operator.
func (v tenantView) name() string {
	if !v.confined() {
		return ""
	}
	return v.tenant.Name()
}

// selectTenant returns the tenant that a listing is restricted to, given the one that the request names, if any.
func (v tenantView) selectTenant(requested string) (string, error) {
	if v.confined() && requested != "" && requested != v.name() {
		return "", huma.Error403Forbidden("this login is confined to tenant " + v.name())
	}
	return cmp.Or(v.name(), requested), nil
}

// root returns the prefix of all of the view's topics.
func (v tenantView) root() string {
	if !v.confined() {
		return ""
	}
	return v.name() + "/"
}

// mayRead reports whether the caller may see the messages on a full topic.
func (v tenantView) mayRead(topic string) bool {
	return v.reserved == nil || !v.reserved(v.localTopic(topic), false)
}

// mayWrite reports whether the caller may publish to, and erase, all topics that a full topic or selector matches.
func (v tenantView) mayWrite(filter string) bool {
	return v.reserved == nil || !v.reserved(v.localTopic(filter), true)
}

func errReserved(name string) error {
	return huma.Error403Forbidden(fmt.Sprintf("%.200q matches a topic that the broker's operator has reserved", name))
}

// fullID converts a client ID. An empty one stays empty, as in fullTopic and fullFilter.
func (v tenantView) fullID(id string) string {
	if !v.confined() || id == "" {
		return id
	}
	return v.tenant.Namespace().FullID(id)
}

// localID converts a full client ID. It returns "" for a client outside the tenant.
func (v tenantView) localID(id string) string {
	if !v.confined() {
		return id
	}
	if tenant, local := mqtt.SplitClientID(id); tenant == v.name() {
		return local
	}
	return ""
}

// fullTopic converts a topic that has no prefix such as $delayed.
func (v tenantView) fullTopic(topic string) string {
	if topic == "" {
		return ""
	}
	return v.root() + topic
}

// localTopic is the inverse of fullTopic.
func (v tenantView) localTopic(topic string) string { return strings.TrimPrefix(topic, v.root()) }

// selector converts a filter that selects messages. The result matches only the view's topics, and all of them if the
// filter is empty.
func (v tenantView) selector(filter string) string {
	if v.confined() && (filter == "#" || filter == "") {
		filter = "+/#" // acme/# would also match acme, which is the operator's topic
	}
	return v.root() + filter
}

// fullFilter converts the filter of a subscription, which may have a prefix such as $share.
func (v tenantView) fullFilter(filter string) string {
	if !v.confined() || filter == "" {
		return filter
	}
	return v.tenant.Namespace().FullFilter(filter)
}

// local converts a full topic or filter that may have a prefix. It returns "" for one outside the tenant.
func (v tenantView) local(name string) string {
	if !v.confined() {
		return name
	}
	if local, ok := v.tenant.Namespace().Local(name); ok {
		return local
	}
	return ""
}

// mapNames returns a converted copy of a list.
func mapNames(names []string, convert func(string) string) (converted []string) {
	for _, name := range names {
		converted = append(converted, convert(name))
	}
	return converted
}

// message converts a message that a selector has matched.
func (v tenantView) message(pk *packets.Publish) apitypes.MessageView {
	m := viewMessage(pk)
	m.Topic, m.ResponseTopic = v.localTopic(m.Topic), v.local(m.ResponseTopic)
	return m
}

func (v tenantView) client(s *mqtt.SessionInfo) clientView {
	c := viewClient(s)
	if c.ClientID = v.localID(c.ClientID); c.Will != nil {
		c.Will.Topic = v.local(c.Will.Topic)
	}
	return c
}

// publish publishes a message with the view's names, within the quotas of its tenant. send is the tenant's method for that.
func (v tenantView) publish(server *mqtt.Server, pk *packets.Publish, send func(*mqtt.Tenant, *packets.Publish) error) error {
	if !v.confined() {
		return server.PublishExternal(pk)
	}
	if !v.mayWrite(v.fullTopic(server.Prefixes().ParseName(pk.Topic).Topic)) {
		return errReserved(pk.Topic)
	}
	err := send(v.tenant, pk)
	if errors.Is(err, packets.ErrQuotaExceeded) {
		return huma.Error429TooManyRequests(err.Error())
	}
	return err
}
