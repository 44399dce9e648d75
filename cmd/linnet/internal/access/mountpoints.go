package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// mountPoints is the hook that prefixes the topics of a listener's clients.
type mountPoints struct{ live *liveConfig }

func (a *Access) addMountPoints() error { return a.server.AddHook(mountPoints{&a.live}, nil) }

// ID names the hook.
func (mountPoints) ID() string { return "mount-points" }

// MountPoint is called by the server; see mqtt/namespace_connect.go. A placeholder without a value is refused,
// since all such clients would share their topics, and so is one with a slash, which would reach another client's.
func (h mountPoints) MountPoint(cl *mqtt.Client) (prefix string, inACL bool, err error) {
	l := h.live.listener(cl.Listener())
	if !strings.Contains(l.MountPoint, "%") {
		return l.MountPoint, l.MountPointInACL, nil
	}
	values := []string{"%u", cl.Username(), "%c", cl.LocalID()}
	for pair := range slices.Chunk(values, 2) {
		if strings.Contains(l.MountPoint, pair[0]) && (pair[1] == "" || strings.ContainsAny(pair[1], "/+#")) {
			return "", false, fmt.Errorf("%w: the value for %s in mount_point is empty or contains /, + or #", packets.ErrNotAuthorized, pair[0])
		}
	}
	return strings.NewReplacer(values...).Replace(l.MountPoint), l.MountPointInACL, nil
}
