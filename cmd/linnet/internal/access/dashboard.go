package access

import (
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// isDashboardClient reports whether a client is one of the dashboard's test clients. The
// management API has already authenticated and authorized those.
func isDashboardClient(cl *mqtt.Client) bool { return cl.Listener() == config.TryID }

// accessRules applies auth.Hook to all clients except the dashboard's test clients.
type accessRules struct {
	*auth.Hook
	status *userStatus
	// mosquittoCodes refuses wrong credentials as not authorized, as dynamic security does.
	mosquittoCodes bool
}

// OnConnectAuthenticate asks the sources.
func (r accessRules) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if isDashboardClient(cl) {
		return mqtt.Allow, nil
	}
	d, err := r.Hook.OnConnectAuthenticate(cl, pk)
	if d == mqtt.Allow && err == nil {
		if err := r.status.check(cl); err != nil {
			return mqtt.Deny, err
		}
	}
	if r.mosquittoCodes && errors.Is(err, packets.ErrBadUsernameOrPassword) {
		err = fmt.Errorf("%w: %w", packets.ErrNotAuthorized, err)
	}
	return d, err
}

// OnACLCheck consults the backends, or the cache of their answers.
func (r accessRules) OnACLCheck(cl *mqtt.Client, topic string, write bool) (mqtt.Decision, error) {
	if isDashboardClient(cl) {
		return mqtt.Allow, nil
	}
	return r.Hook.OnACLCheck(cl, topic, write)
}

// OnDeliveryCheck asks the sources about single messages, where that is necessary.
func (r accessRules) OnDeliveryCheck(cl *mqtt.Client, filter string) func(topic string) bool {
	if isDashboardClient(cl) {
		return nil
	}
	return r.Hook.OnDeliveryCheck(cl, filter)
}

// OnExclusiveCheck asks the sources.
func (r accessRules) OnExclusiveCheck(cl *mqtt.Client, filter string) error {
	if isDashboardClient(cl) {
		return nil
	}
	return r.Hook.OnExclusiveCheck(cl, filter)
}
