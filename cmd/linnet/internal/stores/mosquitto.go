package stores

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/mosquittodb"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Marker files in a data directory.
const (
	importMark        = config.MosquittoMark // store.mosquitto_db has been imported or skipped
	partialImportMark = "mosquitto.part"     // the store may hold a partial import
)

func markImport(data string) error {
	return os.WriteFile(filepath.Join(data, importMark), nil, 0o600)
}

// Imports reports whether the next start imports store.mosquitto_db, because there is no store yet. It
// returns false for Redis and for a cluster, whose stores it cannot check.
func Imports(cfg *config.Config) bool {
	if cfg.Store.MosquittoDB == "" || cfg.Store.Engine == config.Redis || cfg.Cluster.Address != "" || imported(cfg) {
		return false
	}
	_, err := findEngine(filepath.Join(cfg.DataDir, dirName))
	return err != nil
}

// imported reports whether store.mosquitto_db has already been imported or skipped.
func imported(cfg *config.Config) bool {
	_, err := os.Stat(filepath.Join(cfg.DataDir, importMark))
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
		open, _, err := opener(&cfg.Store, partial, log)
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
	partialMark := filepath.Join(cfg.DataDir, partialImportMark)
	used, err := inUse(s, partialMark)
	if err != nil {
		return err
	}
	if used {
		return warnUsed(s, cfg, log)
	}
	if imported(cfg) {
		log.Warn("this store is new, and does not get what Mosquitto has stored: that was taken over before, or an earlier store was in use already. To have it all the same, stop the broker and remove the store and the mark",
			"file", cfg.Store.MosquittoDB, "mark", filepath.Join(cfg.DataDir, importMark))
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
		without := "remove this key"
		if cfg.Imported != nil {
			without = "move the file away"
		}
		err = fmt.Errorf("%w; to go on, put a backup of the file in its place, or begin without what Mosquitto has stored: %s", err, without)
	}
	if err != nil {
		return fmt.Errorf("store.mosquitto_db: %w", err)
	}
	log.Info("took over what Mosquitto had stored", "file", file, "sessions", found.Sessions, "subscriptions", found.Subscriptions,
		"messages", found.Messages, "retained", found.Retained)
	warnings := found.Warnings(file)
	if im := cfg.Imported; im != nil {
		warnings = append(warnings, im.Unstored...)
	}
	for _, w := range warnings {
		log.Warn("not everything that Mosquitto had stored is here", "reason", w)
	}
	return nil
}

func recordImport(cfg *config.Config, log *slog.Logger) {
	if err := markImport(cfg.DataDir); err != nil {
		log.Warn("the next start will not know that Mosquitto's data was taken over", "err", err)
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
		log.Warn("the data of Mosquitto is not imported, since this store was in use before: to import it, start with a new store, for example with another --data",
			"file", cfg.Store.MosquittoDB, "data_dir", cfg.DataDir)
		return nil
	}
	log.Warn("this store was in use before, so store.mosquitto_db is not read; if its data was taken over earlier, all is well. If not, stop the broker and remove the store and the mark to have it",
		"file", cfg.Store.MosquittoDB, "mark", filepath.Join(cfg.DataDir, importMark))
	if err := markImport(cfg.DataDir); err != nil {
		log.Warn("the next start will warn again", "err", err)
	}
	return nil
}

func (s *storeCommand) newImport() *cobra.Command {
	var engine string
	cmd := &cobra.Command{
		Use:   "import <mosquitto.db>",
		Short: "Make the store from what Mosquitto has stored; the data directory must not have one",
		Long: `Make the store from mosquitto.db, the file in which Mosquitto keeps retained
messages, sessions, their subscriptions and what is queued for them. The file is
not changed. Stop Mosquitto first: it writes the file when it ends.`,
		Args: withPath("the file mosquitto.db"),
		RunE: func(_ *cobra.Command, args []string) error { return s.importMosquitto(args[0], engine) },
	}
	cmd.Flags().StringVar(&engine, "engine", config.Pebble, "`kind` of the store: pebble, bolt or badger, as store.engine says")
	return cmd
}

func (s *storeCommand) importMosquitto(file, kind string) error {
	eng, known := engines[kind]
	if !known {
		return cli.Usagef("store import: engine %q: use pebble, bolt or badger; a store in a Redis server is filled by the broker, with store.mosquitto_db", kind)
	}
	target, release, err := s.newDir(s.data)
	if err != nil {
		return err
	}
	defer release()
	var found *mosquittodb.Imported
	err = storage.Build(target, func(partial string) error {
		store, err := storage.New(func() (kv.KV, error) { return eng.open(partial) }, storage.Options{Name: target})
		if err != nil {
			return err
		}
		found, err = mosquittodb.Import(file, store)
		return errors.Join(err, store.Close())
	})
	if err == nil {
		err = markImport(s.data)
	}
	if err != nil {
		return err
	}
	for _, w := range found.Warnings(file) {
		cli.Eprintf(s.std.Err, "warning: %s\n", w)
	}
	_, err = fmt.Fprintf(s.std.Out, "store %s: %s\n", target, strings.Join([]string{
		pluralize(found.Sessions, "session"), pluralize(found.Subscriptions, "subscription"),
		pluralize(found.Messages, "queued message"), pluralize(found.Retained, "retained message"),
	}, ", "))
	return err
}

func pluralize(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprint(n, " ", what, "s")
}
