package access

import (
	"context"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/dynsec"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

const dynamicSecurityKey = "access.dynamic_security"

// addDynamicSecurity imports Mosquitto's file if that is due, and adds the hook that runs commands.
func (a *Access) addDynamicSecurity() error {
	cfg := &a.config.Access.DynamicSecurity
	if !cfg.Enabled {
		return nil
	}
	setup := dynsec.Setup{File: cfg.Import, PasswordFile: cfg.AdminPasswordFile, Cluster: a.config.Cluster.Address != "", Logger: a.log}
	if err := setup.Apply(context.Background(), a.userDB.DB); err != nil {
		return a.config.KeyError(dynamicSecurityKey, err)
	}
	a.commands = dynsec.New(a.server, a.userDB.DB, dynsec.Options{
		Authenticated: func(cl *mqtt.Client) bool { return !isDashboardClient(cl) }, MaySubscribe: a.filterRules().mayKeep, Logger: a.log,
	})
	return a.server.AddHook(a.commands, nil)
}

// CheckDynamicSecurity reports why Mosquitto's file could not be imported.
func CheckDynamicSecurity(cfg *config.Config) error {
	if !cfg.Access.DynamicSecurity.Enabled {
		return nil
	}
	return dynsec.Check(cfg.Access.DynamicSecurity.Import)
}

// explainControl explains a PUBLISH to a reserved $CONTROL topic.
func (a *Access) explainControl(r *auth.Request) (auth.Explanation, error) {
	switch {
	case a.commands == nil:
		return auth.Explanation{Decision: mqtt.Deny, Rule: controlRefusal}, nil
	case r.Topic != dynsec.Topic:
		return auth.Explanation{Decision: mqtt.Deny, Rule: "under $CONTROL, clients can publish only directly to " + dynsec.Topic}, nil
	}
	e, err := a.explainer.Explain(r)
	if err != nil || e.Decision != mqtt.Allow {
		return e, err
	}
	d, err := a.userDB.Try(userdb.Request{Username: r.Username, ClientID: r.ClientID, Action: userdb.Publish, Topic: r.Topic}, nil)
	if d.Result != mqtt.Allow {
		e.Decision, e.Rule = mqtt.Deny, dynsec.NeedsRule
	}
	return e, err
}
