package access

import (
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// isDashboardClient reports whether a client is one of the dashboard's test clients. The
// management API has already authenticated and authorized those.
func isDashboardClient(cl *mqtt.Client) bool { return cl.Listener() == config.TryID }

// accessRules applies auth.Hook to all clients except the dashboard's test clients.
type accessRules struct {
	*auth.Hook
	a *policy
}

// Stop leaves the backends to the lifecycle hook, because a reload may be replacing them.
func (accessRules) Stop() error { return nil }

// OnConnectAuthenticate authenticates a client by its certificate or else by the backends, and checks its principal.
func (r accessRules) OnConnectAuthenticate(cl *mqtt.Client, pk *packets.Connect) (d mqtt.Decision, err error) {
	if isDashboardClient(cl) {
		return mqtt.Allow, nil
	}
	if hook := r.a.certificateHook(cl); hook != nil {
		d, err = hook.OnConnectAuthenticate(cl, pk)
	}
	if d == mqtt.Pass {
		d, err = r.Hook.OnConnectAuthenticate(cl, pk)
	}
	if d == mqtt.Allow && err == nil && r.a.checksPrincipals() {
		if _, err := r.a.admitClient(cl); err != nil {
			return mqtt.Deny, err
		}
	}
	if r.a.commands != nil && errors.Is(err, packets.ErrBadUsernameOrPassword) { // as dynamic security reports it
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

// ChecksOnlyFilters implements mqtt.FiltersOnly: OnDeliveryCheck makes the same decisions as OnACLCheck.
func (accessRules) ChecksOnlyFilters() {}

// OnExclusiveCheck asks the sources.
func (r accessRules) OnExclusiveCheck(cl *mqtt.Client, filter string) error {
	if isDashboardClient(cl) {
		return nil
	}
	return r.Hook.OnExclusiveCheck(cl, filter)
}

// AuthorizeShared asks the sources about a shared subscription.
func (r accessRules) AuthorizeShared(cl *mqtt.Client, filter string) (mqtt.Decision, error) {
	if isDashboardClient(cl) {
		return mqtt.Allow, nil
	}
	return r.AuthorizeShare(cl, filter)
}

// MayUnsubscribe asks the sources that have rules about unsubscribing, all of which need the user database.
func (r accessRules) MayUnsubscribe(cl *mqtt.Client, filter string) bool {
	return isDashboardClient(cl) || r.a.userDB == nil || r.AuthorizeUnsubscribe(cl, r.a.withSharePrefixOnly(filter))
}

// withSharePrefixOnly removes a filter's $exclusive or $history prefix.
func (a *policy) withSharePrefixOnly(filter string) string {
	return (a.server.Prefixes() &^ topics.SharePrefix).ParseFilter(filter).Topic
}

var (
	_ mqtt.FilterChecker = accessRules{}
	_ mqtt.FiltersOnly   = accessRules{}
)
