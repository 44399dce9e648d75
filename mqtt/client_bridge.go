package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// This file handles other brokers that connect as bridge clients. In MQTT 3 they set a flag in CONNECT, see
// packets.Connect.Bridge. Mosquitto sets it by default (try_private in mosquitto.conf(5)).

// asBridge gives a bridge's subscription the equivalent MQTT 5.0 options: No Local and Retain As Published.
func (c *Client) asBridge(wanted packets.Subscription) packets.Subscription {
	if c.bridge {
		_, _, shared := topics.SplitShare(wanted.Filter)
		wanted.NoLocal, wanted.RetainAsPublished = !shared, true // [MQTT-3.8.3-4]
	}
	return wanted
}

// isBridgeStateTopic reports whether a bridge is publishing its connection state on the $SYS topic that
// Mosquitto's bridges use. ClientIDs that would yield a different $SYS topic are rejected, so that a client
// cannot forge another's presence event.
func (c *Client) isBridgeStateTopic(topic string, payload []byte) bool {
	name := c.LocalID()
	switch {
	case c.isCollector: // our own bridges use the same name at both ends
		name = strings.TrimSuffix(strings.TrimPrefix(topic, "$SYS/broker/connection/"), "/state")
	case !c.bridge && c.version < packets.V5: // MQTT 5.0 has no bridge flag
		return false
	}
	return name != "" && name != "clients" && !strings.ContainsAny(name, "/+#") &&
		topic == "$SYS/broker/connection/"+name+"/state" &&
		(string(payload) == "0" || string(payload) == "1")
}

// notifyBridgeState calls the OnBridgeState hooks, but not for this broker's own bridges or for a Will.
func (c *Client) notifyBridgeState(set *hookSet, pk *packets.Publish) {
	if c.isCollector || c.conn == nil || c.Ending() {
		return
	}
	for _, notify := range set.onBridgeState {
		notify(c, pk)
	}
}
