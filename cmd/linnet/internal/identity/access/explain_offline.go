package access

import (
	"context"
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

// ExplainOffline asks a server that has the broker's access hooks, but no listeners, store, tenants or bans.
// serverOptions returns the options of a broker with a configuration.
func ExplainOffline(ctx context.Context, cfg *config.Config, serverOptions func(*config.Config, *slog.Logger) *mqtt.Options, r *auth.Request) (e auth.Explanation, err error) {
	log := slog.New(slog.DiscardHandler)
	o := serverOptions(cfg, log)
	o.Tenants = false
	server := mqtt.New(o)
	defer func() { _ = server.Close() }() // it has nothing to save
	a, err := Open(server, cfg, log)
	if err != nil {
		return auth.Explanation{}, err
	}
	if err := a.addHooks(); err != nil {
		return e, err
	}
	if e, err = a.current.Load().explain(ctx, r, r.ClientID, r.Action.String()); err != nil {
		return e, cli.WrongUsage(err)
	}
	return e, nil
}
