package access

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/topics"
)

// Manage adds access explanations, bans and users to the management API's options.
func (a *Access) Manage(o *rest.Options) {
	o.Explain, o.Bans, o.UserFile = a.Explain, a.Bans(), a.users()
}

// Explain answers the management API: a ban first, then the chain of access.
func (a *Access) Explain(ctx context.Context, q rest.AccessQuestion) (rest.AccessAnswer, error) {
	return adapt.Explain(a.explainNow)(ctx, q)
}

// explainNow is like explain, but also considers bans and the client's live connection.
func (a *Access) explainNow(r *auth.Request) (auth.Explanation, error) {
	asked := r.Remote.Addr()
	if err := completeListener(a.live.Load(), r); err != nil {
		return auth.Explanation{}, fmt.Errorf("unknown listener %q", r.Listener)
	}
	if cl, ok := a.server.Client(r.ClientID); ok && cl.Username() == r.Username {
		live := auth.RequestOf(cl)
		r.Certificate = live.Certificate
		if r.Listener == live.Listener && asked == cl.RemoteIP() {
			r.Remote, r.Via = live.Remote, live.Via
		}
	}
	if ban, banned := a.bans.Find(r.ClientID, r.Username, asked); banned && r.Action == auth.Connect {
		return auth.Explanation{Decision: mqtt.Deny, Rule: "the client is banned", Steps: []auth.Step{{
			Rule: datadir.BansFile, Text: ban.Reason, Decision: mqtt.Deny, Why: "the client matches all criteria of the ban",
		}}}, nil
	}
	return a.explain(r)
}

// explain explains the decision on a request: first who owns the client identifier, if the
// request has one, then the access chain.
func (a *Access) explain(r *auth.Request) (auth.Explanation, error) {
	if r.Action == auth.Connect && r.ClientID != "" {
		if why := (clientIDs{&a.live}).denialReason(r.ClientID, r.Username, r.Listener); why != "" {
			return auth.Explanation{Decision: mqtt.Deny, Rule: "the client ID is not allowed: " + why}, nil
		}
	}
	if r.Action == auth.Connect && a.userDB != nil {
		if why, err := a.userDB.Refusal(r); why != "" || err != nil {
			return auth.Explanation{Decision: mqtt.Deny, Rule: why}, err
		}
	}
	if r.Action == auth.Publish && a.config.Capabilities.ControlTopicsReserved &&
		topics.FirstLevel(topics.DelayedPrefix.ParseName(r.Topic).Topic) == controlTopics {
		return a.explainControl(r)
	}
	if r.Action == auth.Subscribe && a.userDB != nil {
		if e := a.filterRules().explainShared(r); e.Decision != mqtt.Pass {
			return e, nil
		}
	}
	return a.explainer.Explain(r)
}

// completeListener fills in the listener, and whether a client at the address would be local there.
func completeListener(cfg *config.Config, r *auth.Request) error {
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
