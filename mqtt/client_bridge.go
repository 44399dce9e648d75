package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Other brokers that connect as clients. Those of MQTT 3 say so in their CONNECT, see
// packets.Connect.Bridge; Mosquitto does by default (try_private in mosquitto.conf(5)).

// asBridge gives a bridge's subscription the options that MQTT 5.0 has for bridges: its own
// messages do not come back to it, and retained ones stay retained.
func (c *Client) asBridge(wanted packets.Subscription) packets.Subscription {
	if c.bridge {
		_, _, shared := topics.SplitShare(wanted.Filter)
		wanted.NoLocal, wanted.RetainAsPublished = !shared, true // [MQTT-3.8.3-4]
	}
	return wanted
}

// isBridgeStateTopic reports whether a bridge is publishing its connection state on the topic that
// Mosquitto's bridges use. A ClientID that is part of another topic must not forge the
// notice of another client.
func (c *Client) isBridgeStateTopic(pk *packets.Publish) bool {
	name := c.clientID
	switch {
	case c.isCollector: // this program's bridges have the same name at both ends
		name = strings.TrimSuffix(strings.TrimPrefix(pk.Topic, "$SYS/broker/connection/"), "/state")
	case !c.bridge && c.version < packets.V5: // which has no bridge flag
		return false
	}
	return name != "" && name != "clients" && !strings.ContainsAny(name, "/+#") &&
		pk.Topic == "$SYS/broker/connection/"+name+"/state" &&
		(string(pk.Payload) == "0" || string(pk.Payload) == "1")
}
