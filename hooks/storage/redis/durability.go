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

// warnVolatile warns at startup if the server loses acknowledged data when it
// stops, which no durability class expresses.
func (s *Store) warnVolatile() {
	ctx, cancel := s.timeout()
	defer cancel()
	settings, err := s.client.ConfigGet(ctx, "appendonly").Result()
	if err == nil && settings["appendonly"] == "no" {
		s.opts.Logger.Warn("redis loses all writes since its last snapshot when it stops, or all data if snapshots are disabled; set appendonly yes in the Redis configuration",
			"store", s.name())
	}
}

// warnEviction warns at startup if the server evicts acknowledged data when its memory
// is full. Policies that begin with volatile- do not: they evict only keys with a time
// to live, and the store's records have none.
func (s *Store) warnEviction() {
	ctx, cancel := s.timeout()
	defer cancel()
	info, err := s.client.InfoMap(ctx, "memory").Result()
	memory := info["Memory"]
	if policy := memory["maxmemory_policy"]; err == nil && strings.HasPrefix(policy, "allkeys-") && memory["maxmemory"] != "0" {
		s.opts.Logger.Warn("redis evicts stored sessions and messages when its memory is full; set maxmemory-policy noeviction in the Redis configuration",
			"store", s.name(), "maxmemory_policy", policy, "maxmemory", memory["maxmemory"])
	}
}

func (s *Store) checkDurability(ctx context.Context) error {
	// Hosted servers forbid these commands, so nothing is known about them.
	settings, err := s.client.ConfigGet(ctx, "*append*").Result()
	if err != nil && ctx.Err() != nil {
		return err
	}
	info, err := s.client.InfoMap(ctx, "server").Result()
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
