package broker

import (
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// Report sets the User Properties of the state message "1" on the remote broker, and publishes that message again if they
// have changed. It has no effect without MQTT 5.0, or if the state is not published there. The Target keeps the slice.
func (t *Target) Report(user []packets.UserProperty) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.Equal(t.report, user) {
		return
	}
	t.report = user
	if c := t.conn; c != nil && c.version == packets.V5 && t.sendsState() {
		c.append(t.onlineState(c))
	}
}

// onlineState returns the state message for the remote broker, with the report if that fits. The caller holds t.mu.
func (t *Target) onlineState(c *conn) *packets.Publish {
	pk := t.state(true)
	pk.Retain, pk.Properties.User = c.retain, t.report
	if b, err := pk.Append(nil, c.version); err != nil || (c.maxPacketSize > 0 && len(b) > c.maxPacketSize) {
		pk.Properties.User = nil
	}
	return pk
}
