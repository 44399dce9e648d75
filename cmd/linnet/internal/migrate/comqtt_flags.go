package migrate

import (
	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// ComqttFlags are the flags of comqtt that correspond to configuration keys
// here. They are accepted where they mean the same.
type ComqttFlags struct {
	storageWay, authWay, authSource uint
	redis, redisPass                string
	redisDB                         uint
}

// Register adds the flags without showing them in the usage.
func (f *ComqttFlags) Register(flags *pflag.FlagSet) {
	flags.UintVar(&f.storageWay, "storage-way", 1, "`number` of a store: 0 none, 1 bolt, 2 badger, 3 redis")
	flags.StringVar(&f.redis, "redis", "127.0.0.1:6379", "`address` of the Redis server")
	flags.StringVar(&f.redisPass, "redis-pass", "", "`password` of the Redis server")
	flags.UintVar(&f.redisDB, "redis-db", 0, "`number` of the Redis database")
	flags.UintVar(&f.authWay, "auth-way", 0, "`number` of a way: 0 anonymous")
	flags.UintVar(&f.authSource, "auth-ds", 0, "`number` of a data source: 0 none")
	for _, name := range []string{"storage-way", "redis", "redis-pass", "redis-db", "auth-way", "auth-ds"} {
		flags.Lookup(name).Hidden = true
	}
}

// Apply overrides a configuration with the flags that were set.
func (f *ComqttFlags) Apply(cfg *config.Config, flags *pflag.FlagSet) error {
	if flags.Changed("storage-way") {
		if f.storageWay >= uint(len(comqttEngines)) {
			return cli.Usagef("flag -storage-way: %d: write 0 for no store, 1 for bolt, 2 for badger, 3 for redis", f.storageWay)
		}
		cfg.Store.Engine = comqttEngines[f.storageWay]
	}
	toRedis := flags.Changed("redis") || flags.Changed("redis-pass") || flags.Changed("redis-db")
	if toRedis || cfg.Store.Engine == config.Redis && !cfg.Store.RedisURL.Given() {
		if cfg.Store.Engine != config.Redis {
			return cli.Usagef("flags -redis, -redis-pass and -redis-db need -storage-way 3, or the key store.engine: redis")
		}
		cfg.Store.RedisURL = redisURL(f.redis, "", f.redisPass, int64(f.redisDB))
	}
	if f.authWay > 0 {
		return cli.Usagef("flag -auth-way: %d: the keys below access of a configuration file say who is admitted, from files, databases or services", f.authWay)
	}
	if f.authSource > 0 {
		return cli.Usagef("flag -auth-ds: %d: users and rules in databases need a configuration file: linnet config import comqtt makes one from yours", f.authSource)
	}
	if flags.Changed("auth-way") {
		cfg.SetAnonymous(config.Everybody)
	}
	return nil
}
