package rest

import (
	"cmp"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/internal/recorder"
)

// silence selects the clients that have published nothing since a time. Without a known message, the client's last
// connection or disconnection counts, so that neither a new device nor a restart of the broker looks like silence.
type silence struct {
	api   *clientAPI
	since int64 // Unix time, so that requests within a second share a scan
}

// SelectsSession implements mqtt.SessionSelector.
func (s silence) SelectsSession(clientID string) bool {
	last := s.api.recorder.LastMessageAt(clientID)
	if last.IsZero() {
		info, _ := s.api.server.Session(clientID)
		last = cmp.Or(info.ConnectedAt, info.DisconnectedAt)
	}
	return !isInternalSession(clientID) && last.Unix() < s.since
}

// selectsDevice is true for the zero value.
func (s silence) selectsDevice(d *recorder.Device) bool {
	switch {
	case s.api == nil:
		return true
	case d.LeftAt.IsZero():
		return s.SelectsSession(d.ClientID)
	}
	return !d.OnlyRefused && cmp.Or(d.LastMessageAt, d.LeftAt).Unix() < s.since
}

var _ mqtt.SessionSelector = silence{}
