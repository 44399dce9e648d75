package access

import (
	"cmp"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// filterRules applies the user database's rules about unsubscribing and about $share, which no other backend has.
type filterRules struct {
	users    *userdb.DB
	prefixes func() topics.Prefixes
	alone    bool // nothing else can allow what the database leaves undecided
}

func (a *Access) filterRules() filterRules {
	cfg := &a.config.Access
	others := cfg.ACLFile != "" || cfg.LedgerFile != "" || len(cfg.Databases()) > 0 || cfg.Order.Otherwise == "allow" ||
		slices.ContainsFunc(a.config.Listeners, func(l config.Listener) bool { return l.ACLFile != "" })
	if _, rights := cfg.Order.Asked(); !slices.Contains(rights, config.UserDatabase) {
		return filterRules{}
	}
	return filterRules{users: a.userDB.DB, prefixes: a.server.Prefixes, alone: !others}
}

// decide returns the database's decision on a filter; ok is false if it does not apply or cannot be read.
func (f filterRules) decide(cl *mqtt.Client, action userdb.Action, filter string) (d userdb.Decision, ok bool) {
	if f.users == nil || isDashboardClient(cl) {
		return d, false
	}
	d, err := f.users.Decide(cl, action, (f.prefixes() &^ topics.SharePrefix).ParseFilter(filter).Topic)
	return d, err == nil
}

// CheckShared decides on a shared subscription if its prefix changes the database's decision.
func (f filterRules) CheckShared(cl *mqtt.Client, filter string) mqtt.Decision {
	_, rest, _ := topics.SplitShare(filter)
	shared, ok := f.decide(cl, userdb.Subscribe, filter)
	plain, _ := f.decide(cl, userdb.Subscribe, rest)
	if !ok {
		return mqtt.Pass
	}
	return byPrefix(shared.Result, plain.Result)
}

// byPrefix combines the decisions on a filter with and without $share. It returns Pass if they are the same.
func byPrefix(shared, plain mqtt.Decision) mqtt.Decision {
	if shared == plain {
		return mqtt.Pass
	}
	return cmp.Or(shared, mqtt.Deny)
}

// explainShared explains the decision of CheckShared.
func (f filterRules) explainShared(r *auth.Request) (e auth.Explanation) {
	_, rest, isShared := topics.SplitShare(r.Topic)
	if f.users == nil || !isShared {
		return e
	}
	q := userdb.Request{Username: r.Username, ClientID: r.ClientID, Action: userdb.Subscribe, Topic: r.Topic}
	shared, _ := f.users.Try(q, nil) // after an error both pass, and the other explanation reports it
	q.Topic = rest
	plain, _ := f.users.Try(q, nil)
	return auth.Explanation{Decision: byPrefix(shared.Result, plain.Result), Rule: cmp.Or(shared.Rule, "no rule allows the filter with its $share prefix"), Steps: shared.Steps}
}

// MayUnsubscribe reports whether a client may remove a subscription. Users of other backends need no permission.
func (f filterRules) MayUnsubscribe(cl *mqtt.Client, filter string) bool {
	d, ok := f.decide(cl, userdb.Unsubscribe, filter)
	return !ok || d.Result == mqtt.Allow || d.Result == mqtt.Pass && (!f.alone || d.UnknownUser)
}

// mayKeep reports whether a subscription is still allowed. A disabled user keeps all, to resume them later.
func (f filterRules) mayKeep(cl *mqtt.Client, filter string) bool {
	if why, _ := f.users.Refusal(&auth.Request{Client: cl, ClientID: cl.LocalID(), Username: cl.Username()}); why != "" {
		return true
	}
	d, ok := f.decide(cl, userdb.Subscribe, filter)
	return !ok || d.Result == mqtt.Allow || d.Result == mqtt.Pass && !f.alone
}
