package redis

import (
	"context"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

var _ kv.DurabilityReporter = (*Store)(nil)

// Durability returns kv.Disk if the server keeps an append-only file and syncs it before it answers: with
// appendfsync always, or with everysec because Apply waits for that sync (WAITAOF, where it can be trusted).
// Otherwise, or if the server does not reveal its settings, it returns kv.Volatile. The server's settings are
// rechecked on each heartbeat.
func (s *Store) Durability() kv.Durability {
	if s.synced.Load() {
		return kv.Disk
	}
	return kv.Volatile
}

// Persistence is which failures a server's data survives.
type Persistence uint8

// The values of Persistence, from the weakest.
const (
	NotPersistent Persistence = iota // the server loses data when it is killed, or evicts it
	Written                          // data survives a crash of the server
	Synced                           // data survives a crash of its host
)

// checkPersistence returns an error if the server's settings visibly give less than the options require. Otherwise it
// logs the level, unless that is the highest.
func (s *Store) checkPersistence() error {
	ctx, cancel := s.timeout()
	defer cancel()
	// Hosted servers forbid CONFIG, so only INFO is known about them.
	settings, _ := s.client.Config(ctx, "*append*")
	info, _ := s.client.Info(ctx)
	have, fix := persistenceOf(settings, info, s.synced.Load())
	if have < s.opts.Persistence {
		return &PersistenceError{Have: have, Fix: fix}
	}
	if have < Synced {
		s.opts.Logger.Info("redis limits the durability level", "store", s.name(), "level", have.Level(), "fix", fix)
	}
	return nil
}

// Level returns the durability level of a broker on such a server: "none", "os" or "fsync".
func (p Persistence) Level() string { return [...]string{"none", "os", "fsync"}[p] }

// PersistenceError is the error of a server whose settings give less than Options.Persistence.
type PersistenceError struct {
	Have Persistence
	Fix  string // the settings that make the server Synced
}

func (e *PersistenceError) Error() string {
	return fmt.Sprintf("the Redis server gives only the durability level %s, so it can lose acknowledged messages; set %s in its configuration", e.Have.Level(), e.Fix)
}

// persistenceOf returns the most that a server can give, by the settings that it reveals, and those that would make it
// Synced (https://redis.io/docs/latest/operate/oss_and_stack/management/persistence/). Eviction policies that begin with
// volatile- are safe: they evict only keys with a time to live, and the store's records have none.
func persistenceOf(settings map[string]string, info map[string]map[string]string, synced bool) (have Persistence, fix string) {
	have = Synced
	memory := info["Memory"]
	var fixes []string
	lower := func(applies bool, to Persistence, setting string) {
		if applies {
			have, fixes = min(have, to), append(fixes, setting)
		}
	}
	lower(settings["appendonly"] == "no" || info["Persistence"]["aof_enabled"] == "0", NotPersistent, "appendonly yes")
	lower(!synced && settings["appendfsync"] != "" && settings["appendfsync"] != "always", Written, "appendfsync always")
	lower(settings["no-appendfsync-on-rewrite"] == "yes", Written, "no-appendfsync-on-rewrite no")
	lower(strings.HasPrefix(memory["maxmemory_policy"], "allkeys-") && memory["maxmemory"] != "0", NotPersistent, "maxmemory-policy noeviction")
	return have, strings.Join(fixes, " and ")
}

func (s *Store) checkDurability(ctx context.Context) error {
	// Hosted servers forbid these commands, so nothing is known about them.
	settings, err := s.client.Config(ctx, "*append*")
	if err != nil && ctx.Err() != nil {
		return err
	}
	info, err := s.client.Info(ctx, "server")
	if err != nil && ctx.Err() != nil {
		return err
	}
	synced, wait := syncs(settings, info["Server"])
	s.waitAOF.Store(wait)
	s.synced.Store(synced)
	return nil
}

// syncs reports whether a server with these settings, and this Server section of
// INFO, can have a commit on its disk when Apply returns, and whether Apply must
// wait for that with WAITAOF.
func syncs(settings, server map[string]string) (synced, wait bool) {
	if settings["appendonly"] != "yes" || settings["no-appendfsync-on-rewrite"] == "yes" {
		return false, false
	}
	switch settings["appendfsync"] {
	case "always":
		return true, false
	case "everysec":
		wait = waitAOFSyncs(server)
		return wait, wait
	}
	return false, false // with "appendfsync no", WAITAOF would wait forever
}

// waitAOFSyncs reports whether the server's WAITAOF answers after the sync. From
// Redis 7.4 it answered before, and so do the Valkey releases derived from it; Redis
// 8.0 has the fix (redis/redis#13793). Valkey calls itself redis_version 7.2.4.
func waitAOFSyncs(server map[string]string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(server["redis_version"], "%d.%d", &major, &minor); err != nil {
		return false
	}
	_, other := server["server_name"]
	return !other && (major >= 8 || major == 7 && minor == 2)
}
