package stores

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/badger"
	"github.com/linnetmq/linnet/hooks/storage/bolt"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
)

// dirName is where a broker keeps its store, inside the data directory.
const dirName = "store"

// engine opens the files of one kind of store.
type engine struct {
	name string
	open storage.OpenDir
}

var engines = map[string]engine{
	"pebble": {"pebble", openPebble(pebble.Options{})},
	"bolt":   {"bolt", openBolt},
	"badger": {"badger", openBadger},
}

func openPebble(o pebble.Options) storage.OpenDir {
	return func(dir string) (kv.KV, error) {
		o := o
		o.Dir = dir
		return engineOf(pebble.Open(o))
	}
}

func openBolt(dir string) (kv.KV, error) { return engineOf(bolt.Open(bolt.Options{Dir: dir})) }

func openBadger(dir string) (kv.KV, error) { return engineOf(badger.Open(badger.Options{Dir: dir})) }

// engineOf avoids returning a nil pointer in a non-nil interface.
func engineOf[S kv.KV](s S, err error) (kv.KV, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}

// findEngine detects from its files which engine wrote the store in dir.
func findEngine(dir string) (engine, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return engine{}, fmt.Errorf("store %s: %w", dir, cli.PlainPath(err))
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case name == "linnet.bolt":
			return engines["bolt"], nil
		case name == "KEYREGISTRY" || strings.HasSuffix(name, ".vlog"):
			return engines["badger"], nil
		case strings.HasPrefix(name, "marker.") || strings.HasPrefix(name, "MANIFEST-"):
			return engines["pebble"], nil
		}
	}
	return engine{}, fmt.Errorf(`no store found in %s; pass the broker's data directory with --data (to back up a Redis store, run "redis-cli BGSAVE")`, dir)
}

// offlineStore is a store that no broker uses.
type offlineStore struct {
	engine
	dir string
}

func findStore(data string) (offlineStore, error) {
	dir := filepath.Join(data, dirName)
	found, err := findEngine(dir)
	return offlineStore{found, dir}, err
}

// DirSize returns the total size of the files of a store or backup.
func DirSize(dir string) (total int64, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			total += info.Size()
		}
		if errors.Is(err, fs.ErrNotExist) { // deleted by a running broker, which opening the store then reports
			return nil
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("store %s: %w", dir, err)
	}
	return total, nil
}

// use opens the engine, calls do and closes it.
func (s offlineStore) use(do func(kv.KV) error) error {
	opened, err := s.open(s.dir)
	if err != nil {
		return s.withRemedy(err)
	}
	return errors.Join(do(opened), opened.Close())
}

// withRemedy adds a suggested fix to the error of a corrupt store. It suggests salvage only for Pebble, since
// salvage opens the other engines just as startup does.
func (e engine) withRemedy(err error) error {
	if _, damaged := errors.AsType[*kv.CorruptError](err); !damaged {
		return err
	}
	remedy := "restore a backup with \"linnet store restore\""
	if e.name == config.Pebble {
		remedy += `, or recover the readable records with "linnet store salvage"`
	}
	return fmt.Errorf("%w\n%s", err, remedy)
}
