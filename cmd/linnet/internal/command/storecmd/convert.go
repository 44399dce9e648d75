package storecmd

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/redis"
)

// convertBatchBytes is small enough for a transaction of every engine.
const convertBatchBytes = 256 << 10

// conversion is one run of "linnet store convert".
type conversion struct {
	*storeCommand
	engine, redisURLFile, redisPrefix string

	records int64 // that were copied
}

func (s *storeCommand) newConvert() *cobra.Command {
	c := &conversion{storeCommand: s}
	cmd := &cobra.Command{
		Use:   "convert",
		Short: "Move the store to another engine",
		Long: "Copy the store to another engine, and verify every record of the copy. The old\n" +
			"store is kept as store.ENGINE in the data directory. With --redis-url-file and an\n" +
			"engine other than redis, the store is copied out of Redis.",
		Args: cmdline.NoArgs,
		RunE: func(*cobra.Command, []string) error { return c.run() },
	}
	cmd.Flags().StringVar(&c.engine, "engine", "", "the new storage `engine`: pebble, bolt, badger or redis (required)")
	cmd.Flags().StringVar(&c.redisURLFile, "redis-url-file", "", "`file` that contains the URL of the Redis server")
	cmd.Flags().StringVar(&c.redisPrefix, "redis-prefix", config.Default().Store.RedisName, "`prefix` of the keys in Redis; must match store.redis_prefix")
	return cmd
}

func (c *conversion) run() error {
	convert := c.fromFiles
	switch _, local := stores.Engines[c.engine]; {
	case !local && c.engine != config.Redis:
		return cli.Usagef("store convert: set --engine to pebble, bolt, badger or redis")
	case !local && c.redisURLFile == "":
		return cli.Usagef("store convert: --engine redis requires --redis-url-file")
	case datadir.Exists(c.data, datadir.ClusterDir):
		return fmt.Errorf("%s belongs to a cluster node, which always uses pebble; restore a backup into a new data directory, and convert that", c.data)
	case local && c.redisURLFile != "":
		convert = c.fromRedis
	}
	old, err := convert()
	if err != nil {
		return err
	}
	return c.std.Print(fmt.Sprintf("%d records converted and verified; set store.engine to %s before you start the broker\nthe old store remains in %s\n", c.records, c.engine, old))
}

// fromFiles converts the store in the data directory, and returns where it has moved the original.
func (c *conversion) fromFiles() (old string, err error) {
	source, err := stores.Find(c.data)
	if err != nil {
		return "", err
	}
	old = source.Dir + "." + source.Name
	if source.Name == c.engine {
		return "", fmt.Errorf("the store in %s already uses %s", source.Dir, c.engine)
	}
	if datadir.Exists(c.data, filepath.Base(old)) {
		return "", fmt.Errorf("%s already exists; delete it or move it away", old)
	}
	held, err := c.hold(c.data)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, held.Close()) }()
	if c.engine == config.Redis {
		if err := c.copy(source, c.inRedis()); err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(c.data, datadir.RedisMarkerFile), nil, 0o600); err != nil {
			return "", err
		}
		return old, os.Rename(source.Dir, old)
	}
	converted := source.Dir + ".new"
	if err := c.build(source, converted); err != nil {
		return "", err
	}
	if err = os.Rename(source.Dir, old); err == nil {
		err = os.Rename(converted, source.Dir)
	}
	if err != nil {
		return "", fmt.Errorf("the converted store is in %s; move it to %s yourself: %w", converted, source.Dir, err)
	}
	return old, nil
}

func (c *conversion) fromRedis() (old string, err error) {
	target, release, err := c.newDir(c.data)
	if err != nil {
		return "", err
	}
	defer release()
	if err := c.build(c.inRedis(), target); err != nil {
		return "", err
	}
	return "Redis", os.RemoveAll(filepath.Join(c.data, datadir.RedisMarkerFile))
}

func (c *conversion) inRedis() stores.Offline {
	return stores.Engine{Name: config.Redis, Open: func(string) (kv.KV, error) {
		url, err := cli.ReadPasswordFile(c.redisURLFile)
		if err != nil {
			return nil, err
		}
		opened, err := redis.Open(redis.Options{URL: string(url), Prefix: c.redisPrefix, Owner: "linnet store convert, " + rand.Text()})
		if err != nil {
			return nil, err
		}
		return opened, nil
	}}.At(fmt.Sprintf("%q in Redis", c.redisPrefix))
}

func (c *conversion) build(source stores.Offline, dir string) error {
	return storage.Build(dir, func(partial string) error { return c.copy(source, stores.Engines[c.engine].At(partial)) })
}

// copy fills an empty store with the records of an intact one, and compares their digests.
func (c *conversion) copy(source, target stores.Offline) error {
	return source.Use(func(from kv.KV) error {
		want, err := storage.Check(c.counted(from), source.Dir, func(*storage.Problem) {})
		if err != nil {
			return source.WithRemedy(err)
		}
		if c.records = stores.CountRecords(want); c.records == 0 {
			return fmt.Errorf("store %s is empty", source.Dir)
		}
		if want.Damaged > 0 {
			return fmt.Errorf(`store %s has %d problems; recover it with "linnet store salvage" first`, source.Dir, want.Damaged)
		}
		return target.Use(func(to kv.KV) error {
			if err := copyRecords(c.counted(from), to, source.Dir); err != nil {
				return fmt.Errorf("copy to store %s: %w", target.Dir, err)
			}
			got, err := storage.Check(c.counted(to), target.Dir, func(*storage.Problem) {})
			if err == nil && got.Digest != want.Digest {
				err = fmt.Errorf("store %s differs from the original, which is unchanged; check the disk, and try again", target.Dir)
			}
			if err == nil && kv.HasMarker(from) { // the copy does not have it
				err = storage.MarkRestored(to)
			}
			return err
		})
	})
}

// copyRecords writes the format version last, so that a broker cannot open an incomplete copy.
func copyRecords(from, to kv.KV, name string) error {
	var failed error
	err := to.Range(nil, nil, false, func(_, _ []byte) bool {
		failed = errors.New("it is not empty; delete it, or choose another --redis-prefix")
		return false
	})
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	var batch, version kv.Batch
	err = storage.Records(from, name, func(key, value []byte, r *storage.Record, err error) bool {
		if failed = err; err != nil {
			return false
		}
		if r.Kind == storage.KindVersion {
			version.Put(key, value)
		} else if batch.Put(key, value); batch.Size() >= convertBatchBytes {
			failed = to.Apply(&batch, false)
			batch.Reset()
		}
		return failed == nil
	})
	if err = cmp.Or(err, failed); err == nil {
		err = to.Apply(&batch, true)
	}
	if err != nil {
		return err
	}
	return to.Apply(&version, true)
}
