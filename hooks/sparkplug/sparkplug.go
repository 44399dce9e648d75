// Package sparkplug provides a hook that makes the broker a "Sparkplug Aware MQTT Server", as defined in
// section 10.1.4 of Sparkplug 3.0.
//
// The newest NBIRTH of each edge node and DBIRTH of each device is retained under $sparkplug/certificates/
// followed by its own topic, and an NDEATH gets the time of its delivery as its timestamp. Clients cannot
// publish under $sparkplug. To read a certificate, they need permission to read both its topic and the
// birth's. The birth's topic is checked by mqtt.DeliveryChecker hooks, such as that of hooks/auth; a hook
// that has only OnACLCheck must guard $sparkplug itself.
//
// The hook uses only topics and the first field of a payload, and knows nothing about metrics.
package sparkplug

import (
	"errors"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

const (
	namespace    = "spBv1.0"
	reservedRoot = "$sparkplug"
	certificates = reservedRoot + "/certificates/"
)

// Options configures a Hook. There are none yet.
type Options struct{}

// Hook makes the broker aware of Sparkplug. The zero value works. One Hook is for one server.
type Hook struct{ server *mqtt.Server }

// New creates a hook for mqtt.Options.Hooks or AddHook. It returns an error like the constructors of other
// hooks, though all Options are valid.
func New(Options) (*Hook, error) { return new(Hook), nil }

// ID returns the hook's ID.
func (*Hook) ID() string { return "sparkplug" }

var _ mqtt.Attacher = (*Hook)(nil)

// Attach receives the server, which publishes the certificates and keeps others from forging them.
func (h *Hook) Attach(s *mqtt.Server) {
	h.server = s
	s.ReserveTopics(reservedRoot, "topics under "+reservedRoot+" are reserved for the server")
}

// OnPublish sets the timestamp of an NDEATH. That is usually a Will Message, written when its node connected.
func (*Hook) OnPublish(_ *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	if matches(pk.Topic, namespace+"/+/NDEATH/+") {
		stamped := *pk
		stamped.Payload = withTimestamp(pk.Payload, time.Now())
		return &stamped, nil
	}
	return pk, nil
}

// OnPublished retains a birth message as a certificate.
func (h *Hook) OnPublished(c *mqtt.Client, pk *packets.Publish) {
	topic, _ := c.Namespace().Local(pk.Topic)
	if !matches(topic, namespace+"/+/NBIRTH/+") && !matches(topic, namespace+"/+/DBIRTH/+/+") {
		return
	}
	if len(pk.Payload) == 0 {
		return // no birth, and it would remove the certificate
	}
	certificate := &packets.Publish{Topic: c.Namespace().FullTopic(certificates + topic), Payload: pk.Payload, QoS: pk.QoS, Retain: true}
	err := h.server.PublishFrom(h, certificate)
	if overQuota := c.Tenant() != "" && errors.Is(err, packets.ErrQuotaExceeded); err != nil && !overQuota { // the server logs that, once a minute
		h.server.Options().Logger.Warn("cannot store sparkplug birth certificate", "client_id", c.ID(), "topic", pk.Topic, "err", err)
	}
}

// matches matches a topic against a filter in the Sparkplug namespace, and is fast for all other topics.
func matches(topic, filter string) bool {
	return strings.HasPrefix(topic, namespace) && topics.Match(filter, topic)
}

// OnDeliveryCheck gives a certificate only to clients that may receive the birth itself.
func (*Hook) OnDeliveryCheck(c *mqtt.Client, filter string) func(topic string) bool {
	// ACLs may see a mount point before all of the client's topics.
	ns := c.Namespace()
	mount := strings.TrimSuffix(strings.TrimPrefix(ns.FullTopic(namespace), ns.HiddenPrefix()), namespace)
	filter = strings.TrimPrefix(filter, mount)
	// Below a mount point, wildcards match topics that begin with $.
	if !topics.Overlaps(filter, certificates+namespace+"/#") && (ns == nil || strings.IndexAny(filter, "+#") != 0) {
		return nil
	}
	births, below := strings.CutPrefix(filter, certificates)
	if !below || topics.FirstLevel(births) != namespace {
		births = namespace + "/#"
	}
	allowed := c.DeliveryCheck(mount + births)
	if allowed == nil {
		return nil
	}
	return func(topic string) bool {
		birth, certificate := strings.CutPrefix(strings.TrimPrefix(topic, mount), certificates)
		return !certificate || allowed(mount+birth)
	}
}

var (
	_ mqtt.OnPublish       = (*Hook)(nil)
	_ mqtt.OnPublished     = (*Hook)(nil)
	_ mqtt.DeliveryChecker = (*Hook)(nil)
)
