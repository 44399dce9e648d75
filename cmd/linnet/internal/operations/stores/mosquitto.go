package stores

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/mosquittodb"
	"github.com/linnetmq/linnet/hooks/storage"
)

// MarkImport records in a data directory that mosquitto.db has been imported or skipped.
func MarkImport(data string) error {
	return os.WriteFile(filepath.Join(data, config.MosquittoMark), nil, 0o600)
}

// Imports reports whether the next start imports store.mosquitto_db, because there is no store yet. It
// returns false for Redis and for a cluster, whose stores it cannot check.
func Imports(cfg *config.Config) bool {
	if cfg.Store.MosquittoDB == "" || cfg.Store.Engine == config.Redis || cfg.Cluster.Address != "" || imported(cfg) {
		return false
	}
	_, err := findEngine(filepath.Join(cfg.DataDir, datadir.StoreDir))
	return err != nil
}

// imported reports whether store.mosquitto_db has already been imported or skipped.
func imported(cfg *config.Config) bool {
	_, err := os.Stat(filepath.Join(cfg.DataDir, config.MosquittoMark))
	return err == nil
}

// importMosquittoDB creates the store in dir from Mosquitto's data. After an error no store exists, so the
// next start tries again.
func importMosquittoDB(cfg *config.Config, dir string, log *slog.Logger) error {
	if info, err := os.Lstat(dir); err == nil && (!info.IsDir() || os.Remove(dir) != nil) {
		return nil // a symbolic link or mount point; importIfNew fills it in place
	}
	RemovePartial(log, cfg.DataDir) // without a store, no backup can be in progress
	err := storage.Build(dir, func(partial string) error {
		open, _, err := opener(cfg, partial, log)
		if err != nil {
			return err
		}
		s, err := storage.New(open, storage.Options{Name: dir, Logger: log})
		if err != nil {
			return err
		}
		return errors.Join(importInto(s, cfg, log), s.Close())
	})
	if err == nil {
		recordImport(cfg, log)
	}
	return err
}

// importIfNew initializes a store that was never used from a mosquitto.db.
func importIfNew(s *storage.Store, cfg *config.Config, log *slog.Logger) error {
	if cfg.Store.MosquittoDB == "" {
		return nil
	}
	partialMark := filepath.Join(cfg.DataDir, datadir.PartialImportFile)
	used, err := inUse(s, partialMark)
	if err != nil {
		return err
	}
	if used {
		return warnUsed(s, cfg, log)
	}
	if imported(cfg) {
		log.Warn("skipping the Mosquitto import for this new store, because the data was already imported or an earlier store was in use; to import it "+
			"anyway, stop the broker and remove the store and the marker file",
			"file", cfg.Store.MosquittoDB, "mark", filepath.Join(cfg.DataDir, config.MosquittoMark))
		return nil
	}
	if err := os.WriteFile(partialMark, nil, 0o600); err != nil {
		return fmt.Errorf("store.mosquitto_db: %w", err)
	}
	if err := importInto(s, cfg, log); err != nil {
		return err
	}
	recordImport(cfg, log)
	return os.Remove(partialMark)
}

// inUse reports whether a store has data that an import must not replace. A salvaged store may lack the
// record that Used checks for.
func inUse(s *storage.Store, partialMark string) (bool, error) {
	used, err := s.Used()
	if used || err != nil {
		return used, err
	}
	if _, err := os.Stat(partialMark); err == nil {
		return false, nil
	}
	empty, err := s.Empty()
	return !empty, err
}

func importInto(s *storage.Store, cfg *config.Config, log *slog.Logger) error {
	file := cfg.Store.MosquittoDB
	found, err := mosquittodb.Import(file, s)
	if _, unreadable := errors.AsType[*mosquittodb.FileError](err); unreadable {
		without := "remove this setting"
		if cfg.Imported != nil {
			without = "move the file away"
		}
		err = fmt.Errorf("%w; restore the file from a backup, or, to start without Mosquitto's data, %s", err, without)
	}
	if err != nil {
		return fmt.Errorf("store.mosquitto_db: %w", err)
	}
	log.Info("imported Mosquitto data", "file", file, "sessions", found.Sessions, "subscriptions", found.Subscriptions,
		"messages", found.Messages, "retained", found.Retained)
	warnings := found.Warnings(file)
	if im := cfg.Imported; im != nil {
		warnings = append(warnings, im.Unstored...)
	}
	for _, w := range warnings {
		log.Warn("some Mosquitto data was not imported", "reason", w)
	}
	return nil
}

func recordImport(cfg *config.Config, log *slog.Logger) {
	if err := MarkImport(cfg.DataDir); err != nil {
		log.Warn("cannot record that the Mosquitto data was imported", "err", err)
	}
}

// warnUsed warns that a mosquitto.db is not imported because the store was already in use. It
// does so at every start while the store is empty, and otherwise once: the store's data may
// have come from that file, through a release that left no mark, or through a backup.
func warnUsed(s *storage.Store, cfg *config.Config, log *slog.Logger) error {
	_, missing := os.Stat(cfg.Store.MosquittoDB)
	if imported(cfg) || errors.Is(missing, fs.ErrNotExist) {
		return nil
	}
	empty, err := s.Empty()
	if err != nil {
		return err
	}
	if empty {
		log.Warn("skipping the Mosquitto import because this store was already in use; to import the data, start with a new store, for example with another --data",
			"file", cfg.Store.MosquittoDB, "data_dir", cfg.DataDir)
		return nil
	}
	log.Warn("store.mosquitto_db is ignored because this store was already in use; if the data was not imported earlier, stop the broker and remove the store and the marker file",
		"file", cfg.Store.MosquittoDB, "mark", filepath.Join(cfg.DataDir, config.MosquittoMark))
	if err := MarkImport(cfg.DataDir); err != nil {
		log.Warn("cannot write the import marker file, so this warning will repeat", "err", err)
	}
	return nil
}
