package access

import (
	"errors"
	"slices"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// readmission is the hook that checks logins again, which may have been accepted by an earlier policy.
type readmission struct{ a *policy }

// ID names the hook.
func (readmission) ID() string { return "readmission" }

// OnSessionEstablish checks a login that overlaps a reload, before it can take over a session.
func (h readmission) OnSessionEstablish(cl *mqtt.Client, _ *packets.Connect) {
	if err := h.OnReadmit(cl); err != nil {
		cl.HoldBack(err)
	}
}

// OnReadmit checks the clients whose login began before the policy was installed.
func (h readmission) OnReadmit(cl *mqtt.Client) error {
	if installed := h.a.installed.Load(); installed != nil && cl.ConnectedAt().After(*installed) {
		return nil
	}
	return h.a.readmit(cl)
}

// readmit returns why the policy refuses a client that is already authenticated, or nil.
func (a *policy) readmit(cl *mqtt.Client) error {
	if cl.Inline() || isDashboardClient(cl) {
		return nil
	}
	if err := a.checkLogin(cl); err != nil {
		return err
	}
	if err := a.explainer.OnReadmit(cl); err != nil || !a.checksPrincipals() {
		return err
	}
	return a.recheckPrincipal(cl)
}

// checkLogin checks a client's ID, and the way in which it was authenticated.
func (a *policy) checkLogin(cl *mqtt.Client) error {
	if why := (clientIDs{a}).denialReason(cl.LocalID(), cl.Username(), cl.Listener()); why != "" {
		return refusal(why)
	}
	return a.checkBackend(a.requestOf(cl))
}

func (a *policy) recheckPrincipal(cl *mqtt.Client) error {
	if err := (logins{a}).OnReadmit(cl); err != nil || !a.acceptOldChanged {
		return err
	}
	return a.recheckReusedNames(cl)
}

// recheckReusedNames refuses a client that only tenants.accept_old_credentials had let in. While the store is down,
// clients stay connected.
func (a *policy) recheckReusedNames(cl *mqtt.Client) error {
	p, err := a.admitClient(cl)
	if err == nil {
		err = a.checkReusedNames(p)
	}
	if errors.Is(err, packets.ErrServerUnavailable) {
		return nil
	}
	return err
}

// checkBackend refuses a client unless what has authenticated it is still in use on its listener. Passwords and tokens
// are not kept, so the client must log in again for another backend to verify them.
func (a *policy) checkBackend(r *auth.Request) error {
	l, by := a.listener(r.Listener), r.AuthenticatedBy()
	switch {
	case by == nil && l.TLS.Identity != "" && r.Certificate != nil:
		return nil
	case l.IgnoreUsers && (r.Username != "" || r.Secret != auth.Secret{}):
		return refusal("the listener now has ignore_users")
	case by == nil || keyOf(by) == anonymousBackend:
		return a.checkAnonymous(r)
	}
	key := keyOf(by)
	_, external := by.(externalSource)
	if !a.config.Authenticates(key, l) || !slices.ContainsFunc(a.sources, func(s auth.Source) bool { return s == by || !external && keyOf(s) == key }) {
		return refuse("authentication backend %s was changed, or is no longer used on this listener", key)
	}
	return nil
}

// checkAnonymous checks a client whose name nothing has verified.
func (a *policy) checkAnonymous(r *auth.Request) error {
	d, why, _ := (&anonymousSource{a.anonymous}).Recheck(r) // it never fails
	if d == mqtt.Pass {
		return refusal("the username was not authenticated, which is now required")
	}
	if l := a.listener(r.Listener); a.ledger != nil && a.config.Authenticates("ledger_file", l) && (!l.IgnoreUsers || !a.config.Access.Order.Given()) {
		if listed, rule, _ := a.ledger.Recheck(r); listed != mqtt.Pass { // a ledger can decide by address or client ID
			d, why = listed, rule
		}
	}
	if d == mqtt.Deny {
		return refusal(why)
	}
	return nil
}

var (
	_ mqtt.OnSessionEstablish = readmission{}
	_ mqtt.OnReadmit          = readmission{}
)
