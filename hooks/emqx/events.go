package emqx

import (
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// events lists the client events. Their payloads have the same fields as in EMQX.
// https://docs.emqx.com/en/emqx/latest/observability/mqtt-system-topics.html
var events = []string{"connected", "disconnected", "subscribed", "unsubscribed"}

type fields = map[string]any

var noWildcards = strings.NewReplacer("+", "%2B", "#", "%23")

func (h *Hook) wants(event string) bool { return slices.Contains(h.options.Events, event) }

// publishEvent publishes an event, adding the fields that all events have.
func (h *Hook) publishEvent(c *mqtt.Client, event string, f fields) {
	f["clientid"], f["username"], f["protocol"], f["ts"] = c.ID(), c.Username(), "mqtt", time.Now().UnixMilli()
	if c.Username() == "" {
		f["username"] = "undefined"
	}
	payload, err := json.Marshal(f)
	if err == nil {
		err = h.server.Publish(h.nodeTopic("clients/"+noWildcards.Replace(c.ID())+"/"+event), payload, false, 0)
	}
	h.warn(err, "client_id", c.ID())
}

func connectionOf(c *mqtt.Client) fields {
	f := fields{"proto_name": "MQTT", "proto_ver": int(c.Version()), "connected_at": c.ConnectedAt().UnixMilli(), "sockport": 0}
	f["ipaddress"], _, _ = net.SplitHostPort(c.RemoteAddr()) // empty for a Unix socket
	if c.Version() == packets.V31 {
		f["proto_name"] = "MQIsdp"
	}
	if conn := c.Conn(); conn != nil {
		if at, ok := conn.LocalAddr().(*net.TCPAddr); ok {
			f["sockport"] = at.Port
		}
	}
	return f
}

func (h *Hook) connected(c *mqtt.Client, pk *packets.Connect) {
	if h.wants("connected") {
		f := connectionOf(c)
		f["keepalive"], f["clean_start"] = int(c.KeepAlive().Seconds()), c.CleanStart()
		f["expiry_interval"] = int64(pk.Properties.SessionExpiryInterval) * 1000
		h.publishEvent(c, "connected", f)
	}
}

// reasons maps reason codes to EMQX's disconnect reasons.
var reasons = map[packets.Code]string{
	packets.ErrSessionTakenOver:     "takenover",
	packets.ErrKeepAliveTimeout:     "keepalive_timeout",
	packets.ErrAdministrativeAction: "kicked",
	packets.ErrNotAuthorized:        "not_authorized",
}

// OnDisconnect announces that a client has disconnected.
func (h *Hook) OnDisconnect(c *mqtt.Client, err error, _ bool) {
	if !h.wants("disconnected") {
		return
	}
	f := connectionOf(c)
	f["disconnected_at"] = time.Now().UnixMilli()
	switch code, coded := errors.AsType[packets.Code](err); {
	case err == nil:
		f["reason"] = "normal"
	case !coded:
		f["reason"] = "tcp_closed"
	case reasons[code] != "":
		f["reason"] = reasons[code]
	default:
		f["reason"] = "internal_error"
	}
	h.publishEvent(c, "disconnected", f)
}

// OnSubscribed announces the subscriptions that were granted.
func (h *Hook) OnSubscribed(c *mqtt.Client, pk *packets.Subscribe, codes []packets.Code) {
	number := map[bool]int{true: 1}
	for i, sub := range pk.Subscriptions {
		if h.wants("subscribed") && !c.Inline() && !codes[i].Failed() {
			options := fields{"qos": int(codes[i]), "nl": number[sub.NoLocal], "rap": number[sub.RetainAsPublished], "rh": sub.RetainHandling}
			h.publishEvent(c, "subscribed", fields{"topic": sub.Filter, "subopts": options})
		}
	}
}

// OnUnsubscribed announces the subscriptions that a client has removed.
func (h *Hook) OnUnsubscribed(c *mqtt.Client, pk *packets.Unsubscribe) {
	for _, filter := range pk.Filters {
		if h.wants("unsubscribed") && !c.Inline() && pk.PacketID != 0 {
			h.publishEvent(c, "unsubscribed", fields{"topic": filter})
		}
	}
}

var (
	_ mqtt.OnDisconnect   = (*Hook)(nil)
	_ mqtt.OnSubscribed   = (*Hook)(nil)
	_ mqtt.OnUnsubscribed = (*Hook)(nil)
)
