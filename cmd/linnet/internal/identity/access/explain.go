package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/dynsec"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

// Manage adds access explanations, principals, bans and users to the management API's options.
func (a *Access) Manage(o *rest.Options) {
	o.Explain, o.Bans = a.Explain, a.Bans()
	o.RestoredAt = a.newRestore
	o.Principal = func(clientID string) *apitypes.Principal {
		if cl, connected := o.Server.Client(clientID); connected && !cl.Inline() {
			return new(a.current.Load().Principal(cl))
		}
		return nil
	}
	o.Reserved, o.TenantOfUser = a.isReserved, a.tenantOfUser
	a.manageUsers(o)
}

func (a *Access) isReserved(filter string, write bool) bool {
	action := userdb.Receive
	if write {
		action = userdb.Publish
	}
	db := a.UserDatabase()
	return db != nil && db.Reserved(action, filter)
}

func (a *Access) tenantOfUser(username string) string {
	db := a.current.Load().userDB
	if db == nil || username == "" {
		return ""
	}
	user, _ := db.Status(&auth.Request{Username: username}) // the login has reported the error
	return user.Tenant
}

// Explain answers the management API.
func (a *Access) Explain(ctx context.Context, q rest.AccessQuestion) (apitypes.AccessAnswer, error) {
	return adapt.Explain(func(r *auth.Request) (auth.Explanation, error) {
		return a.current.Load().explain(ctx, r, cmp.Or(q.FullClientID, q.ClientID), r.Action.String())
	})(ctx, q)
}

// noRuleMatches is the auth hook's explanation for a request that no backend decides.
const noRuleMatches = "no ACL rule matches"

// test answers the user database's test, for which ctx may have unsaved changes. Pass means that nothing has decided.
func (a *policy) test(ctx context.Context, q userdb.Request) (auth.Explanation, error) {
	action, _ := auth.ParseAction(strings.TrimPrefix(string(q.Action), "un")) // the API has validated it
	e, err := a.explain(ctx, &auth.Request{Username: q.Username, ClientID: q.ClientID, Action: action, Topic: q.Topic}, q.ClientID, string(q.Action))
	if e.Rule == noRuleMatches {
		e.Decision, e.Rule = mqtt.Pass, ""
	}
	return e, err
}

// explain decides a request and explains why. If the client is connected with that username, its certificate, token and
// backend apply, and by default its listener and address.
func (a *policy) explain(ctx context.Context, asked *auth.Request, fullID, action string) (auth.Explanation, error) {
	r := *asked
	addr := asked.Remote.Addr()
	cl, connected := a.server.Client(fullID)
	connected = connected && cl.Username() == r.Username && a.config.Listener(cl.Listener()) != nil
	if connected {
		r.Listener = cmp.Or(r.Listener, cl.Listener())
	}
	if err := CompleteListener(a.config, &r); err != nil {
		return auth.Explanation{}, fmt.Errorf("unknown listener %q", r.Listener)
	}
	if connected && r.Listener == cl.Listener() {
		live := a.requestOf(cl)
		if addr = cmp.Or(addr, cl.RemoteIP()); addr != cl.RemoteIP() {
			live.Remote, live.Via = r.Remote, r.Via
		}
		live.Action, live.Topic = r.Action, r.Topic
		r = *live
	} else if l := a.listener(r.Listener); l.IgnoreUsers && l.TLS.Identity == "" {
		r.Username = ""
	} else if l.UsernameAsID {
		fullID, r.ClientID = strings.TrimSuffix(fullID, r.ClientID)+r.Username, r.Username
	}
	if r.Action == auth.Connect {
		return a.explainLogin(&r, fullID, addr)
	}
	return a.explainRequest(ctx, &r, fullID, action)
}

// explainRequest has the server check a request, while the auth hook records its steps.
func (a *policy) explainRequest(ctx context.Context, r *auth.Request, fullID, action string) (auth.Explanation, error) {
	valid, kind := topics.ValidName, "topic"
	if r.Action == auth.Subscribe {
		valid, kind = topics.ValidFilter, "filter"
	}
	if err := valid(r.Topic); err != nil {
		return auth.Explanation{}, fmt.Errorf("explain: %s %q: %w", kind, r.Topic, err)
	}
	cl := a.server.DryRun().NewClient(fullID, r.Username, r.Listener)
	result := func() (auth.Explanation, error) { return a.explainer.Explain(r) }
	if a.rules != nil {
		result = a.rules.DryRun(ctx, cl, r)
	}
	denial := a.server.DryRun().Check(cl, action, r.Topic)
	if denial == nil && r.Action == auth.Publish {
		denial = a.checkAfterACL(cl, r.Topic)
	}
	e, err := result()
	if denial != nil && e.Decision != mqtt.Deny { // a limit or a reserved topic, for example
		e = denied(e, denial)
	}
	return e, err
}

// checkAfterACL runs the checks that can refuse a PUBLISH that the ACL allows.
func (a *policy) checkAfterACL(cl *mqtt.Client, topic string) (err error) {
	if a.commands != nil && topic == dynsec.Topic {
		if err = a.commands.Authorize(cl); errors.Is(err, packets.ErrNotAuthorized) {
			return &packets.Error{Code: packets.ErrNotAuthorized, Detail: dynsec.NeedsRule}
		}
		return err
	}
	if a.rewriter != nil {
		_, err = a.rewriter.OnPublish(cl, &packets.Publish{Topic: a.server.Prefixes().ParseName(topic).Topic})
	}
	return err
}

// denied ends an explanation with a check other than the ACL.
func denied(e auth.Explanation, why error) auth.Explanation {
	text := why.Error()
	if detailed, ok := errors.AsType[*packets.Error](why); ok {
		text = detailed.Detail
	} else if r, ok := errors.AsType[refusal](why); ok {
		text = string(r)
	}
	return auth.Explanation{Decision: mqtt.Deny, Rule: text, Steps: append(e.Steps, auth.Step{Rule: "broker", Decision: mqtt.Deny, Why: text})}
}

// CompleteListener fills in the listener, and whether a client at the address would be local there.
func CompleteListener(cfg *config.Config, r *auth.Request) error {
	var ids []string
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if !l.ForClients() {
			continue
		}
		ids = append(ids, l.ID)
		r.Listener = cmp.Or(r.Listener, l.ID)
		if l.ID == r.Listener {
			if seen := RemoteAtListener(l, r.Remote); seen != r.Remote {
				r.Remote, r.Via = seen, r.Remote.Addr()
			}
			return nil
		}
	}
	return cli.Usagef("flag --listener: unknown client listener %q; use %s", r.Listener, strings.Join(ids, " or "))
}

// RemoteAtListener returns where a listener sees a client of which only the address is known.
func RemoteAtListener(l *config.Listener, r mqtt.Remote) mqtt.Remote {
	switch l.Protocol {
	case config.Unix:
		r.Local = r.Local || !r.IsValid()
	case config.WebSocket, config.WebSockets:
		trusted, _ := l.TrustedProxies() // they are valid
		if r.Local && !slices.ContainsFunc(trusted, func(n netip.Prefix) bool { return n.Contains(r.Addr()) }) {
			return mqtt.Remote{}
		}
	}
	return r
}
