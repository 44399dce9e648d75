package stores

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/footprint"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/migration"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/badger"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/hooks/storage/redis"
	"github.com/linnetmq/linnet/internal/redisclient"
	"github.com/linnetmq/linnet/mqtt"
)

// Open opens the store of a data directory that this process has locked. It returns nil if no store is
// configured.
func Open(cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	open, err := Prepare(cfg)
	if err != nil {
		return nil, err
	}
	return open(log)
}

// Prepare is the part of Open that changes nothing and needs no lock. It returns the rest.
func Prepare(cfg *config.Config) (open func(*slog.Logger) (mqtt.Store, error), err error) {
	switch cfg.Store.Engine {
	case config.None:
		return func(*slog.Logger) (mqtt.Store, error) { return nil, nil }, nil
	case config.Redis:
		url, err := cfg.Store.RedisURL.Reveal()
		if err != nil {
			return nil, cfg.KeyError("store.redis_url_file", err)
		}
		if _, err := redisclient.Parse(url, redisclient.Options{}); err != nil {
			return nil, cfg.KeyError("store.redis_url", err)
		}
		return func(log *slog.Logger) (mqtt.Store, error) { return openRedis(cfg, url, log) }, nil
	}
	if datadir.Exists(cfg.DataDir, datadir.RedisMarkerFile) && !datadir.Exists(cfg.DataDir, datadir.StoreDir) {
		return nil, fmt.Errorf("the store was moved to Redis; set store.engine to redis, or delete %s to start with an empty store", filepath.Join(cfg.DataDir, datadir.RedisMarkerFile))
	}
	dir := filepath.Join(cfg.DataDir, datadir.StoreDir)
	if _, _, err := opener(cfg, dir, nil); err != nil {
		return nil, err
	}
	return func(log *slog.Logger) (mqtt.Store, error) { return openDir(cfg, dir, log) }, checkImportReadable(cfg)
}

// openDir opens a store that is kept in files.
func openDir(cfg *config.Config, dir string, log *slog.Logger) (mqtt.Store, error) {
	open, name, err := opener(cfg, dir, log)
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
		return nil, Engines[cfg.Store.Engine].WithRemedy(err)
	}
	store, err := initialize(s, cfg, log)
	if im := cfg.Imported; err == nil && im != nil && im.Stays && cfg.DataDir == config.DefaultData {
		recordImport(cfg, log) // so that this directory stays in use even if another start creates the new one
	}
	return store, err
}

// initialize gives a new store its initial data, and converts that of a former member. It returns the store, or closes it.
func initialize(s *storage.Store, cfg *config.Config, log *slog.Logger) (mqtt.Store, error) {
	if err := importIfNew(s, cfg, log); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if err := migration.ConvertMembers(s, log); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// openRedis takes over a store in a Redis server.
func openRedis(cfg *config.Config, url string, log *slog.Logger) (mqtt.Store, error) {
	s, err := redis.NewStore(redis.Options{URL: url, Prefix: cfg.Store.RedisName, Persistence: requiredOfRedis(cfg)}, storage.Options{Logger: log})
	if e, ok := errors.AsType[*redis.PersistenceError](err); ok {
		return nil, cfg.KeyError("store.durability", fmt.Errorf("%w, or accept that with store.durability: %s", e, e.Have.Level()))
	}
	if err != nil {
		return nil, err // avoid a nil pointer in a non-nil interface
	}
	return initialize(s, cfg, log)
}

// requiredOfRedis returns the persistence that the highest durability level in a configuration needs.
func requiredOfRedis(cfg *config.Config) (required redis.Persistence) {
	if cfg.TakesRedisAsItIs() {
		return redis.NotPersistent
	}
	needs := map[string]redis.Persistence{config.Fsync: redis.Synced, config.OS: redis.Written}
	required = needs[cfg.Store.Durability]
	for i := range cfg.Listeners {
		required = max(required, needs[cfg.Listeners[i].Durability])
	}
	for _, topic := range cfg.Store.Topics {
		required = max(required, needs[topic.Durability])
	}
	return required
}

// OpenScratch returns an empty store in memory in place of the configured one, or nil if none is configured.
func OpenScratch(cfg *config.Config) (mqtt.Store, error) {
	if cfg.Store.Engine == config.None {
		return nil, nil
	}
	s, err := memory.NewStore(storage.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	return s, nil
}

// StartsEmpty reports whether a broker is known to start with a new store. It is false for Redis and for a cluster.
func StartsEmpty(cfg *config.Config) bool {
	return cfg.Store.Engine == config.None || cfg.Store.Engine != config.Redis && cfg.Cluster.Address == "" && !datadir.Exists(cfg.DataDir, datadir.StoreDir)
}

// checkImportReadable returns an error if a start would import a Mosquitto database that it cannot open.
func checkImportReadable(cfg *config.Config) error {
	if !Imports(cfg) {
		return nil
	}
	f, err := os.Open(cfg.Store.MosquittoDB)
	if err == nil {
		return f.Close()
	}
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w; make it readable by the user that runs Linnet", err)
	}
	return cfg.KeyError("store.mosquitto_db", err)
}

// TryImport imports a Mosquitto database into memory, if a start would import it.
func TryImport(cfg *config.Config) error {
	if !Imports(cfg) || cfg.Store.Engine == config.None {
		return nil
	}
	log := slog.New(slog.DiscardHandler)
	s, err := memory.NewStore(storage.Options{Logger: log})
	if err != nil {
		return err
	}
	return errors.Join(importInto(s, cfg, log), s.Close())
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
func opener(cfg *config.Config, dir string, log *slog.Logger) (open func() (kv.KV, error), name string, err error) {
	if existing, err := findEngine(dir); err == nil && existing.Name != cfg.Store.Engine {
		return nil, "", fmt.Errorf("the store in %s uses the %s engine, not %s; set store.engine to %s, run linnet store convert, or move the directory away to start with an empty store", dir, existing.Name, cfg.Store.Engine, existing.Name)
	}
	switch cfg.Store.Engine { // the engines that take a logger
	case config.Pebble:
		o := pebble.Options{Dir: dir, Logger: log, MaximumBytes: uint64(cfg.Store.Maximum)}
		o.MemTableSize, o.CacheSize = footprint.Allowed(cfg.Limits.MemoryBudget).StoreBuffers(o.MaximumBytes)
		return func() (kv.KV, error) { return engineOf(pebble.Open(o)) }, dir, nil
	case config.Badger:
		o := badger.Options{Dir: dir, Logger: log}
		return func() (kv.KV, error) { return engineOf(badger.Open(o)) }, dir, nil
	}
	return func() (kv.KV, error) { return Engines[cfg.Store.Engine].Open(dir) }, dir, nil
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
