package access

import (
	"cmp"
	"context"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/dynsec"
	"github.com/linnetmq/linnet/cmd/linnet/internal/userdb"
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
	setup.DataDir, setup.DefaultDir, setup.Tenants = a.config.DataDir, a.config.DataDir == config.DefaultData, a.config.Tenants.Enabled
	if err := setup.Apply(context.Background(), a.userDB.DB); err != nil {
		return a.config.KeyError(dynamicSecurityKey, err)
	}
	a.commands = dynsec.New(a.server, a.userDB.DB, dynsec.Options{
		Authenticated: func(cl *mqtt.Client) bool { return !isDashboardClient(cl) }, MaySubscribe: a.mayKeep, Logger: a.log,
		Tenant: cfg.Tenant, CheckUser: userReviewer{a}.tenantProblem,
	})
	return a.server.AddHook(a.commands, nil)
}

// CheckDynamicSecurity reports why Mosquitto's file could not be imported.
func CheckDynamicSecurity(cfg *config.Config) error {
	if !cfg.Access.DynamicSecurity.Enabled {
		return nil
	}
	file := cfg.Access.DynamicSecurity.Import
	return cmp.Or(dynsec.Check(file), dynsec.CheckDataDir(file, cfg.DataDir))
}

// mayKeep reports whether a subscription is still allowed by the database, whose change the chain has not seen yet. A
// disabled user keeps all, to resume them later.
func (a *Access) mayKeep(cl *mqtt.Client, filter string) bool {
	r := a.requestOf(cl)
	if p, err := a.identify(r, r.AuthenticatedBy()); err != nil || p.user.Refusal != "" || a.sharesOperatorName(p) {
		return true
	}
	d, err := a.userDB.Decide(cl, userdb.Subscribe, a.withSharePrefixOnly(filter))
	return err != nil || d.Result == mqtt.Allow || d.Result == mqtt.Pass && !databaseDecidesAlone(a.config)
}
