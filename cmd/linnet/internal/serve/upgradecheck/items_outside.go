package upgradecheck

import (
	"context"
	"errors"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// outsideItems concern databases and backups.
var outsideItems = []item{
	{
		release: "0.9", name: "durability of Redis", find: unsyncedRedis,
		text: "the broker does not start if Redis's settings give less than store.durability; " +
			"set appendonly yes, appendfsync always and maxmemory-policy noeviction there, or lower store.durability",
	},
	{
		release: "0.9", name: "MySQL bridges", find: mysqlBridges,
		text: "they now use strict mode, so a value that does not fit its column is dead-lettered; to store the nearest value instead, use INSERT IGNORE",
	},
	{
		release: "0.9", name: "scheduled backups", find: scheduledArchives,
		text: "each is now an archive, NAME.tar, with the configuration and all secrets; adapt scripts that copy them, and protect the copies",
	},
}

func unsyncedRedis(ctx context.Context, in *Installation) ([]string, error) {
	if store := &in.Config.Store; store.Engine != config.Redis || store.Durability == config.None || in.Config.TakesRedisAsItIs() {
		return nil, nil
	}
	var state apitypes.StoreState
	if err := in.Get(ctx, "/store", nil, &state); err != nil {
		return nil, err
	}
	if state.Synced {
		return nil, errors.New("the running broker does not report whether Redis may evict keys")
	}
	return []string{"store.durability"}, nil
}

func mysqlBridges(_ context.Context, in *Installation) (names []string, _ error) {
	for i := range in.Config.Bridges {
		b := &in.Config.Bridges[i]
		url, err := b.SQL.URL.Reveal()
		if err != nil {
			return names, err
		}
		if strings.HasPrefix(url, "mysql:") {
			names = append(names, b.Name)
		}
	}
	return names, nil
}

func scheduledArchives(_ context.Context, in *Installation) ([]string, error) {
	if b := &in.Config.Backups; b.Interval == 0 || !b.Archive || in.Config.IsSet("backups.archive") {
		return nil, nil
	}
	return []string{"backups.interval"}, nil
}
