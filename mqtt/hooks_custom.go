package mqtt

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/packets"
)

// customHooks is the part of a hookSet for the hooks of a custom build. A request needs the consent of the built-in
// hooks and of every custom one, so a custom hook never widens access. Its refusals carry its name.
type customHooks struct {
	adding     bool // see CustomHooks
	aclCount   int  // they are the first of hookSet.aclCheckers
	logins     []func(*Client, *packets.Connect) error
	deliveries []func(c *Client, topic string) error // only for explanations
	meters     *slowness.Group                       // by hook; nil unless one was added like a hook
}

// addCustom adds a hook's methods, and replaces those that make decisions.
func (set *hookSet) addCustom(hook any) error {
	name, before := hookName(hook), *set
	var own hookSet
	if err := cmp.Or(addEvents(&own, hook, name), addEvents(set, hook, name)); err != nil {
		return err
	}
	if _, resolves := hook.(TenantResolver); resolves || own.enhanced != nil {
		return fmt.Errorf("add hook %s: OnEnhancedAuth and ResolveTenant would bypass the configured authentication; remove them, or embed the broker", name)
	}
	set.logins, set.authenticators, set.aclCheckers = before.logins, before.authenticators, before.aclCheckers
	set.allowsByDefault, set.hasAllowList = before.allowsByDefault, before.hasAllowList
	set.onConnect, set.onPublish = before.onConnect, before.onPublish

	set.custom.addLogins(&own, hook, name)
	for _, check := range own.aclCheckers {
		set.aclCheckers = slices.Insert(slices.Clone(set.aclCheckers), set.custom.aclCount, func(c *Client, topic string, write bool) (Decision, error) {
			decision, err := check(c, topic, write)
			return Pass, refusedBy(name, cmp.Or(err, denialOf(decision, own.hasAllowList)))
		})
		set.custom.aclCount++
		set.filterCheckerAt++
	}
	for _, check := range own.onConnect {
		set.onConnect = append(set.onConnect, func(c *Client, pk *packets.Connect) error { return refusedBy(name, check(c, pk)) })
	}
	for _, change := range own.onPublish {
		set.onPublish = append(set.onPublish, func(c *Client, pk *packets.Publish) (*packets.Publish, error) {
			pk, err := change(c, pk)
			return pk, refusedBy(name, err)
		})
	}
	for _, checkFor := range own.deliveryCheckers {
		set.custom.deliveries = append(set.custom.deliveries, func(c *Client, topic string) error {
			if allows := checkFor(c, topic); allows != nil && !allows(topic) {
				return refusedBy(name, packets.ErrNotAuthorized)
			}
			return nil
		})
	}
	if set.custom.meters != nil {
		set.meterAdded(&before, set.custom.meters.Meter(name))
	}
	return nil
}

func (h *customHooks) addLogins(own *hookSet, hook any, name string) {
	_, returnsBool := hook.(BoolAuthenticator)
	for _, accepts := range own.logins {
		h.logins = append(h.logins, func(c *Client, pk *packets.Connect) error {
			return refusedBy(name, denialOf(allowIf(accepts(c, pk.Username, pk.Password)), true))
		})
	}
	for _, check := range own.authenticators {
		h.logins = append(h.logins, func(c *Client, pk *packets.Connect) error {
			decision, err := check(c, pk)
			return refusedBy(name, cmp.Or(err, denialOf(decision, returnsBool)))
		})
	}
}

// denialOf returns an error for Deny. A method that returns a bool has no other way to refuse than false, which is Pass.
func denialOf(d Decision, fromBool bool) error {
	if d == Deny || fromBool && d == Pass {
		return packets.ErrNotAuthorized
	}
	return nil
}

// refusedBy adds a hook's name to its error, which may be nil.
func refusedBy(name string, err error) error {
	if err == nil {
		return nil
	}
	if detailed, ok := errors.AsType[*packets.Error](err); ok {
		return protocolErrorf(detailed.Code, "refused by hook %s: %s", name, detailed.Detail)
	}
	if code, ok := errors.AsType[packets.Code](err); ok {
		return protocolErrorf(code, "refused by hook %s", name)
	}
	return fmt.Errorf("hook %s: %w", name, err)
}

// checkLogin is called for a client that the built-in hooks have authenticated.
func (h *customHooks) checkLogin(c *Client, pk *packets.Connect) error {
	for _, check := range h.logins {
		if err := check(c, pk); err != nil {
			return err
		}
	}
	return nil
}

func (h *customHooks) explainDelivery(c *Client, topic string) error {
	for _, check := range h.deliveries {
		if err := check(c, topic); err != nil {
			return err
		}
	}
	return nil
}

// CustomHooks is a marker that is added like a hook. The hooks between a true and a false one are those of a custom
// build: they can refuse what other hooks allow, but allow nothing themselves.
type CustomHooks bool
