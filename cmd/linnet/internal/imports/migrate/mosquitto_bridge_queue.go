package migrate

import (
	"cmp"
	"math"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// mosquittoInflight is the default of max_inflight_messages.
const mosquittoInflight = 20

// mosquittoQueueBurst replaces the socket buffers, to which Mosquitto writes a burst without queuing it. In Linnet,
// every message passes through the bridge's queue.
const mosquittoQueueBurst = 16 << 20

// importBridgeQueue applies the limits in the file to a bridge, which Mosquitto treats as a client. Limits that
// the file does not set keep Linnet's defaults.
func (m *mosquittoFile) importBridgeQueue(b *mosquittoBridge) {
	queues := &m.im.Config.Queues
	messages, hasMessages := m.number("max_queued_messages", nil)
	bytes, _ := m.number("max_queued_bytes", nil)
	if messages > 0 {
		b.Queue.MaximumMessages = queues.MaximumMessages
	}
	if bytes > 0 {
		b.Queue.MaximumBytes = queues.MaximumBytes
	}
	limited := messages > 0 || bytes > 0
	if limited { // the window also fills during an outage, so it must be small compared with the queue
		b.Queue.Policy, b.Window = "drop_newest", min(mosquittoInflight, cmp.Or(b.Queue.MaximumMessages, math.MaxInt))
		b.MQTT.QueueBurst = mosquittoQueueBurst
		m.im.skipMinor("connection %s: while the bridge is connected, queue_burst raises its queue limit.", b.name)
	}
	if _, ok := m.number("max_inflight_messages", nil); ok {
		b.Window = min(int(m.im.Config.Capabilities.MaximumInflight), cmp.Or(b.Queue.MaximumMessages, math.MaxInt))
	}
	_, hasQoS0 := m.lines[scopedName{name: "queue_qos0_messages"}]
	switch {
	case b.MQTT.Start == "lazy":
	case *cmp.Or(b.localClean, &b.MQTT.CleanStart):
		b.MQTT.OfflineQueue = "none"
		return
	case !queues.QoS0 && (hasQoS0 || limited):
		b.MQTT.OfflineQueue = "except_qos0"
	case !queues.QoS0 && slices.ContainsFunc(b.MQTT.Topics, func(t config.BridgeTopic) bool { return t.Direction != "in" }):
		m.im.warn("connection %s: QoS 0 messages are queued during an outage and arrive late, whereas Mosquitto discards them. "+
			"If they are commands, set queue_qos0_messages to false.", b.name)
	}
	if !hasMessages && !limited {
		m.im.skipMinor("connection %s: during an outage, the bridge queues as many messages as fit instead of 1000; see max_queued_messages.", b.name)
	}
}
