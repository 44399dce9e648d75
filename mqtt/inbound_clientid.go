package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/internal/accessext"
	"github.com/linnetmq/linnet/packets"
)

type clientIDReplacer = accessext.ClientIDReplacer[*Client]

// replaceClientID lets a hook replace the ClientID. pk keeps the original,
// which determines whether the CONNACK names the ID [MQTT-3.2.2-16].
func (set *hookSet) replaceClientID(c *Client, pk *packets.Connect) error {
	if set.clientIDReplacer == nil {
		return nil
	}
	id, err := set.clientIDReplacer.ReplaceClientID(c, pk)
	switch {
	case id == "" || err != nil:
		return err
	case strings.HasPrefix(id, CollectorPrefix):
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "client IDs that start with %s are reserved for the server", CollectorPrefix)
	}
	c.clientID = id
	c.hookCache.Store(nil)
	return nil
}
