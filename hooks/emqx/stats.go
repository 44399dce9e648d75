package emqx

import (
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// nodeTopic returns a topic under this node's prefix.
func (h *Hook) nodeTopic(topic string) string { return "$SYS/brokers/" + h.options.Node + "/" + topic }

// OnSysInfoTick publishes Linnet's statistics under EMQX's names.
// https://docs.emqx.com/en/emqx/latest/observability/mqtt-system-topics.html
func (h *Hook) OnSysInfoTick(st *mqtt.Stats) {
	publish := func(topic, value string, retain bool) {
		h.warn(h.server.Publish(topic, []byte(value), retain, 0), "topic", topic)
	}
	stats, first := h.counts(st)
	addMetrics(stats, st)
	if first {
		publish("$SYS/brokers", h.options.Node, true)
		publish(h.nodeTopic("version"), st.Version, true)
		publish(h.nodeTopic("sysdescr"), "Linnet", true)
	}
	publish(h.nodeTopic("datetime"), st.Time.Format(time.RFC3339Nano), false)
	for topic, n := range stats {
		publish(h.nodeTopic(topic), strconv.FormatInt(n, 10), false)
	}
}

// counts returns the current gauges and their peak values.
func (h *Hook) counts(st *mqtt.Stats) (stats map[string]int64, first bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if first = h.peaks == nil; first {
		h.peaks = map[string]int64{}
	}
	h.peaks["live_connections"] = st.ClientsMaximum
	stats = map[string]int64{"uptime": st.Uptime.Milliseconds()}
	sessions := st.ClientsConnected + st.ClientsDisconnected // EMQX counts each as a connection
	for name, n := range map[string]int64{
		"connections": sessions, "channels": sessions, "sessions": sessions, "live_connections": st.ClientsConnected,
		"subscriptions": st.Subscriptions, "subscribers": st.Subscriptions, "suboptions": st.Subscriptions, "retained": st.Retained,
	} {
		h.peaks[name] = max(h.peaks[name], n)
		stats["stats/"+name+"/count"], stats["stats/"+name+"/max"] = n, h.peaks[name]
	}
	return stats, first
}

// addMetrics adds the totals.
func addMetrics(to map[string]int64, st *mqtt.Stats) {
	for name, n := range map[string]int64{
		"bytes/received": st.BytesReceived, "bytes/sent": st.BytesSent,
		"packets/received": st.PacketsReceived, "packets/sent": st.PacketsSent,
		"messages/received": st.MessagesReceived, "messages/sent": st.MessagesSent, "messages/dropped": st.MessagesDropped,
		"authentication/success": st.Allowed["connect"], "authentication/failure": st.Denied["connect"],
		"authorization/allow": st.Allowed["publish"] + st.Allowed["subscribe"], "authorization/deny": st.Denied["publish"] + st.Denied["subscribe"],
	} {
		to["metrics/"+name] = n
	}
	for qos := range st.ReceivedByQoS {
		at := "metrics/messages/qos" + strconv.Itoa(qos)
		to[at+"/received"], to[at+"/sent"] = st.ReceivedByQoS[qos], st.SentByQoS[qos]
	}
	for t := packets.TypeConnect; t <= packets.TypeAuth; t++ {
		at := "metrics/packets/" + strings.ToLower(t.String())
		to[at+"/received"], to[at+"/sent"] = st.Received[t.String()], st.Sent[t.String()]
	}
}

var _ mqtt.OnSysInfoTick = (*Hook)(nil)
