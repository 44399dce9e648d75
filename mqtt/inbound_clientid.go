package mqtt

import (
	"strings"

	"github.com/linnetmq/linnet/packets"
)

// ClientIDReplacer is a hook that can replace the client ID of a CONNECT.
type ClientIDReplacer interface {
	// ReplaceClientID is called before OnConnect. It returns "" to leave the ID unchanged.
	ReplaceClientID(c *Client, pk *packets.Connect) (string, error)
}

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
