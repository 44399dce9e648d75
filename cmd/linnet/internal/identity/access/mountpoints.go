package access

import (
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
)

// mountPoints is the hook that prefixes the topics of a listener's clients.
type mountPoints struct{ a *policy }

// ID names the hook.
func (mountPoints) ID() string { return "mount-points" }

var _ mqtt.Mounter = mountPoints{}

// MountPoint is called by the server; see mqtt/namespace_connect.go. A placeholder without a value is refused,
// since all such clients would share their topics, and so is one with a slash, which would reach another client's.
func (h mountPoints) MountPoint(cl *mqtt.Client) (prefix string, inACL bool, err error) {
	l := h.a.listener(cl.Listener())
	prefix, err = mountPoint(l, cl.Username(), cl.LocalID())
	return prefix, l.MountPointInACL, err
}

func mountPoint(l *config.Listener, username, clientID string) (string, error) {
	t := topictemplate.New(l.MountPoint, topictemplate.Percent|topictemplate.Braces)
	prefix, ok := t.Expand(topictemplate.OneLevel, &topictemplate.Values{Username: username, ClientID: clientID})
	if !ok {
		return "", refusal("the username or client ID for mount_point is empty, contains /, + or #, or would begin the topic with $")
	}
	return prefix, nil
}
