package commands

import (
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
)

// comqttFlags are the flags of comqtt that correspond to configuration keys
// here. They are accepted where they mean the same.
type comqttFlags struct {
	storageWay, authWay, authSource uint
	redis, redisPass                string
	redisDB                         uint
}

// register adds the flags without showing them in the usage.
func (f *comqttFlags) register(flags *pflag.FlagSet) {
	flags.UintVar(&f.storageWay, "storage-way", 1, "storage engine `number`: 0 none, 1 bolt, 2 badger, 3 redis")
	flags.StringVar(&f.redis, "redis", "127.0.0.1:6379", "Redis server `address`")
	flags.StringVar(&f.redisPass, "redis-pass", "", "Redis `password`")
	flags.UintVar(&f.redisDB, "redis-db", 0, "Redis database `number`")
	flags.UintVar(&f.authWay, "auth-way", 0, "authentication mode `number`: 0 anonymous")
	flags.UintVar(&f.authSource, "auth-ds", 0, "authentication data source `number`: 0 none")
	for _, name := range []string{"storage-way", "redis", "redis-pass", "redis-db", "auth-way", "auth-ds"} {
		flags.Lookup(name).Hidden = true
	}
}

// apply overrides a configuration with the flags that were set.
func (f *comqttFlags) apply(cfg *config.Config, flags *pflag.FlagSet) error {
	if flags.Changed("storage-way") {
		if f.storageWay >= uint(len(migrate.ComqttEngines)) {
			return cli.Usagef("flag -storage-way: %d is not valid; use 0 for no store, 1 for bolt, 2 for badger or 3 for redis", f.storageWay)
		}
		cfg.Store.Engine, cfg.Store.FromComqttFlag = migrate.ComqttEngines[f.storageWay], true
	}
	toRedis := flags.Changed("redis") || flags.Changed("redis-pass") || flags.Changed("redis-db")
	if toRedis || cfg.Store.Engine == config.Redis && !cfg.Store.RedisURL.Given() {
		if cfg.Store.Engine != config.Redis {
			return cli.Usagef("flags -redis, -redis-pass and -redis-db require -storage-way 3 or the setting store.engine: redis")
		}
		cfg.Store.RedisURL = migrate.RedisURL(f.redis, "", f.redisPass, int64(f.redisDB))
	}
	if f.authWay > 0 {
		return cli.Usagef("flag -auth-way: %d is not supported; configure authentication with files, databases or services in the access section of a configuration file", f.authWay)
	}
	if f.authSource > 0 {
		return cli.Usagef("flag -auth-ds: %d is not supported; database authentication requires a configuration file, which linnet config import comqtt can generate from yours", f.authSource)
	}
	if flags.Changed("auth-way") {
		cfg.SetAnonymous(config.Everybody)
	}
	return nil
}
