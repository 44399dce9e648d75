package broker

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// A tenant's client sees a bridge's mark on inbound messages, and must not be able to skip the bridge by sending it back.
// But the client may also be a broker in a ring. So a tenant's message gets a second mark, which is valid only for its
// payload, and only that one counts when a tenant sends it.

var markKey = []byte(rand.Text())

func isFromTenant(m *bridge.Message) bool {
	tenant, _ := mqtt.SplitClientID(m.ClientID)
	return tenant != ""
}

// payloadMark returns the second mark. It has a colon, so that it does not count as a hop.
func (t *Target) payloadMark(payload []byte) string {
	mac := hmac.New(sha256.New, markKey)
	mac.Write([]byte(t.mark))
	mac.Write(payload)
	return "sent:" + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:9])
}

// hasCrossed reports whether an outbound message has already passed through this bridge.
func (t *Target) hasCrossed(m *bridge.Message) bool {
	return bridge.Passed(m.Properties.User, t.mark) && (!isFromTenant(m) || bridge.Passed(m.Properties.User, t.payloadMark(m.Payload)))
}

// withMarks returns the User Properties to send a message with.
func (t *Target) withMarks(m *bridge.Message) []packets.UserProperty {
	user := t.markOnly
	if len(m.Properties.User) > 0 {
		user = bridge.Marked(m.Properties.User, t.mark)
	}
	if isFromTenant(m) {
		user = bridge.Marked(user, t.payloadMark(m.Payload))
	}
	return user
}
