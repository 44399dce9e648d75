package stores

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/badger"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/hooks/storage/redis"
	"github.com/linnetmq/linnet/mqtt"
)

// Open opens the store of a data directory that this process has locked. It returns nil if no store is
// configured.
func Open(cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	switch cfg.Store.Engine {
	case config.None:
		return nil, nil
	case config.Redis:
		return openRedis(cfg, log)
	}
	if exists(cfg.DataDir, movedToRedis) && !exists(cfg.DataDir, dirName) {
		return nil, fmt.Errorf("the store was moved to Redis; set store.engine to redis, or delete %s to start with an empty store", filepath.Join(cfg.DataDir, movedToRedis))
	}
	dir := filepath.Join(cfg.DataDir, dirName)
	open, name, err := opener(&cfg.Store, dir, log)
	if err != nil {
		return nil, err
	}
	if Imports(cfg) {
		if err := importMosquittoDB(cfg, dir, log); err != nil {
			return nil, err
		}
	}
	s, err := storage.New(open, storage.Options{Name: name, Logger: log})
	if err != nil {
		return nil, engines[cfg.Store.Engine].withRemedy(err)
	}
	store, err := initialize(s, cfg, log)
	if im := cfg.Imported; err == nil && im != nil && im.Stays && cfg.DataDir == config.DefaultData {
		recordImport(cfg, log) // so that this directory stays in use even if another start creates the new one
	}
	return store, err
}

// initialize gives a new store its initial data and returns it, or closes it.
func initialize(s *storage.Store, cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	if err := importIfNew(s, cfg, log); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// openRedis takes over a store in a Redis server.
func openRedis(cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	url, err := cfg.Store.RedisURL.Reveal()
	if err != nil {
		return nil, fmt.Errorf("store.redis_url: %w", err)
	}
	s, err := redis.NewStore(redis.Options{URL: url, Prefix: cfg.Store.RedisName}, storage.Options{Logger: log})
	if err != nil {
		return nil, err // avoid a nil pointer in a non-nil interface
	}
	return initialize(s, cfg, log)
}

// Close closes a store, if there is one.
func Close(s mqtt.Store) error {
	if s == nil {
		return nil
	}
	return s.Close()
}

// opener returns a function that opens the store's engine, and a description of its location. It returns an
// error for a directory with the files of another engine.
func opener(cfg *config.Store, dir string, log *slog.Logger) (open func() (kv.KV, error), name string, err error) {
	if existing, err := findEngine(dir); err == nil && existing.name != cfg.Engine {
		return nil, "", fmt.Errorf("the store in %s uses the %s engine, not %s; set store.engine to %s, run linnet store convert, or move the directory away to start with an empty store", dir, existing.name, cfg.Engine, existing.name)
	}
	switch cfg.Engine { // the engines that take a logger
	case config.Pebble:
		o := pebble.Options{Dir: dir, Logger: log, MaximumBytes: uint64(cfg.Maximum)}
		return func() (kv.KV, error) { return engineOf(pebble.Open(o)) }, dir, nil
	case config.Badger:
		o := badger.Options{Dir: dir, Logger: log}
		return func() (kv.KV, error) { return engineOf(badger.Open(o)) }, dir, nil
	}
	return func() (kv.KV, error) { return engines[cfg.Engine].open(dir) }, dir, nil
}

// diskHangThreshold is how long a write must take for the disk to count as hung: a busy one may need
// seconds.
const diskHangThreshold = 5 * time.Second

// WriteProblems returns the reasons why a store is not accepting writes.
func WriteProblems(s mqtt.Store) []string {
	if s == nil {
		return nil
	}
	if err := s.Err(); err != nil {
		return []string{"the store has failed: " + err.Error()}
	}
	if ours, ok := s.(*storage.Store); ok && ours.Waits() > diskHangThreshold {
		return []string{fmt.Sprintf("the store is not responding: a write has been pending for %v; check the system log for disk errors", ours.Waits().Round(time.Second))}
	}
	return nil
}
