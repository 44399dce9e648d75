package storecmd

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/cmd/linnet/internal/replication/cluster"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/internal/bytesize"
)

// storeCommand holds the state that the store commands share.
type storeCommand struct {
	std                cli.Streams
	hold               func(data string) (io.Closer, error)
	data               string
	json               bool
	includeKeysAndBans bool

	progress *cli.Progress // of the running subcommand
}

// NewCommand returns the command and its subcommands. hold creates a data directory if it is missing,
// and keeps brokers from starting there until the result is closed.
func NewCommand(std cli.Streams, hold func(data string) (io.Closer, error)) *cobra.Command {
	s := &storeCommand{std: std, hold: hold}
	cmd := &cobra.Command{
		Use:   "store",
		Short: "Check, back up and repair the store of a stopped broker",
		Long: "Work with the store of a stopped broker. The store holds sessions, queued messages\n" +
			`and retained messages, in the "store" subdirectory of the data directory.`,
		Args: cmdline.NoCommand,
		RunE: cmdline.NameCommand,
	}
	cmd.PersistentFlags().StringVar(&s.data, "data", config.FindData(), "the broker's data `directory`")
	cmd.AddCommand(
		s.withProgress(s.newCheck(), "checking the store"), s.withProgress(s.newStats(), "reading the store"),
		s.withProgress(s.newDump(), "reading the store"), s.withProgress(s.newCompact(), "compacting the store"),
		s.withProgress(s.newBackup(), "backing up the store"), s.withProgress(s.newRestore(), "restoring the store"),
		s.withProgress(s.newSalvage(), "salvaging the store"), s.withProgress(s.newImport(), "importing"),
		s.withProgress(s.newConvert(), "converting the store"),
	)
	return cmd
}

// withProgress makes a subcommand show its progress while it runs.
func (s *storeCommand) withProgress(cmd *cobra.Command, activity string) *cobra.Command {
	run, std := cmd.RunE, s.std
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := s.findInstalledData(cmd); err != nil {
			return err
		}
		s.progress = std.StartProgress(activity)
		defer s.progress.Stop()
		s.std = s.progress.Streams
		return run(cmd, args)
	}
	return cmd
}

// findInstalledData takes the data directory from a container's configuration file. A new container has no other way to
// find it, and a restore would otherwise go to an anonymous volume.
func (s *storeCommand) findInstalledData(cmd *cobra.Command) error {
	if cmd.Flags().Changed("data") || !config.InImage() || os.Getenv("LINNET_DATA_DIR") != "" || migrate.FileVariable(os.Environ()) == "" {
		return nil
	}
	cfg, err := migrate.Load("", os.Environ())
	if err != nil {
		return fmt.Errorf("cannot find the data directory, so specify it with --data: %w", err)
	}
	if cfg.DataDir != cfg.Installation().DataDir {
		s.data = cfg.DataDir
	}
	return nil
}

// counted returns a store whose reads count as progress.
func (s *storeCommand) counted(store kv.KV) kv.KV { return countingKV{store, s.progress} }

// countedDir is like counted, for a store that is opened later.
func (s *storeCommand) countedDir(open storage.OpenDir) storage.OpenDir {
	return func(dir string) (kv.KV, error) {
		store, err := open(dir)
		if err != nil {
			return nil, err
		}
		return s.counted(store), nil
	}
}

// countingKV counts the records that Range visits.
type countingKV struct {
	kv.KV
	progress *cli.Progress
}

// Range implements kv.KV.
func (c countingKV) Range(from, to []byte, reverse bool, fn func(k, v []byte) bool) error {
	return c.KV.Range(from, to, reverse, func(k, v []byte) bool {
		c.progress.Records.Add(1)
		return fn(k, v)
	})
}

// withStore returns a RunE function that finds the store and calls do with it.
func (s *storeCommand) withStore(do func(stores.Offline) error) func(*cobra.Command, []string) error {
	return func(*cobra.Command, []string) error {
		if cluster.HasJoined(filepath.Join(s.data, datadir.ClusterDir)) {
			return fmt.Errorf(`%s belongs to a cluster node, and any store in it is from before the cluster was formed; run "linnet backup" while the cluster is running, `+
				"and use that backup, or move the directory %q aside to revert to a single broker", s.data, datadir.ClusterDir)
		}
		store, err := stores.Find(s.data)
		if err != nil {
			return err
		}
		return do(store)
	}
}

// withPath returns the Args validator for a command with one path argument.
func withPath(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != 1 {
			return cli.Usagef("%s requires one argument: %s", cmd.CommandPath(), what)
		}
		return nil
	}
}

func (s *storeCommand) newCheck() *cobra.Command {
	return &cobra.Command{
		Use:   "check",
		Short: "Verify every record; exit with status 1 if any is damaged",
		Args:  cmdline.NoArgs,
		RunE:  s.withStore(s.check),
	}
}

func (s *storeCommand) check(store stores.Offline) error {
	return store.Use(func(opened kv.KV) error {
		found, err := storage.Check(s.counted(opened), store.Dir, func(p *storage.Problem) { cli.Eprintf(s.std.Err, "%v\n", p) })
		if err != nil {
			return store.WithRemedy(err)
		}
		if found.Damaged > 0 {
			return fmt.Errorf("store %s: %d problems in %d records", store.Dir, found.Damaged, stores.CountRecords(found))
		}
		_, err = fmt.Fprintf(s.std.Out, "store %s: %d records, all intact\n", store.Dir, stores.CountRecords(found))
		return err
	})
}

func (s *storeCommand) newStats() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stats",
		Short: "Show the number and size of records, by kind",
		Args:  cmdline.NoArgs,
		RunE:  s.withStore(s.stats),
	}
	cmd.Flags().BoolVar(&s.json, "json", false, "print JSON")
	return cmd
}

// storeStats is what stats prints.
type storeStats struct {
	Engine    string             `json:"engine"`
	Directory string             `json:"directory"`
	DiskBytes uint64             `json:"disk_bytes"`
	Inventory *storage.Inventory `json:"inventory"`
}

func (s *storeCommand) stats(store stores.Offline) error {
	return store.Use(func(opened kv.KV) error {
		found, err := storage.Check(s.counted(opened), store.Dir, func(*storage.Problem) {})
		if err != nil {
			return store.WithRemedy(err)
		}
		stats := storeStats{Engine: store.Name, Directory: store.Dir, Inventory: found}
		if e, ok := opened.(kv.Stater); ok {
			stats.DiskBytes = e.Stats().DiskBytes
		}
		if s.json {
			return json.NewEncoder(cli.PlainJSON(s.std.Out)).Encode(stats)
		}
		return stats.write(s.std.Out)
	})
}

func (stats *storeStats) write(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', tabwriter.AlignRight)
	var b strings.Builder
	fmt.Fprintf(&b, "records\tbytes\t \n")
	found := stats.Inventory
	names := make([]storage.Kind, 0, len(found.Records))
	for kind := range found.Records {
		names = append(names, kind)
	}
	slices.Sort(names)
	for _, kind := range names {
		fmt.Fprintf(&b, "%d\t%d\t  %s\n", found.Records[kind].Records, found.Records[kind].Bytes, kind)
	}
	fmt.Fprintf(&b, "%d\t\t  references to shared bodies\n", found.Shared)
	fmt.Fprintf(&b, "%d\t\t  references without a body, released\n", found.Released)
	fmt.Fprintf(&b, "%d\t\t  unreferenced bodies\n", found.Unneeded)
	fmt.Fprintf(&b, "%d\t\t  records of unknown sessions\n", found.Orphans)
	fmt.Fprintf(&b, "%d\t\t  damaged\n", found.Damaged)
	fmt.Fprintf(&b, "\t%d\t  on disk\n", stats.DiskBytes)
	if _, err := fmt.Fprintf(out, "%s store %s, format %d\n", stats.Engine, stats.Directory, found.FormatVersion); err != nil {
		return err
	}
	if _, err := io.WriteString(w, b.String()); err != nil {
		return err
	}
	return w.Flush()
}

func (s *storeCommand) newDump() *cobra.Command {
	return &cobra.Command{
		Use:   "dump",
		Short: "Print every record as a line of JSON",
		Long: "Print every record as a line of JSON, in key order. Payloads and properties are\n" +
			"base64-encoded. The output includes all stored client data.",
		Args: cmdline.NoArgs,
		RunE: s.withStore(s.dump),
	}
}

func (s *storeCommand) dump(store stores.Offline) error {
	return store.Use(func(opened kv.KV) error {
		out := bufio.NewWriter(s.std.Out)
		encoder := json.NewEncoder(cli.PlainJSON(out))
		damaged := 0
		var failed error
		err := storage.Records(s.counted(opened), store.Dir, func(key, _ []byte, r *storage.Record, err error) bool {
			if err != nil {
				damaged++
				cli.Eprintf(s.std.Err, "%s record, key %q: %v\n", r.Kind, key, err)
				return true
			}
			failed = encoder.Encode(r)
			return failed == nil
		})
		if err = errors.Join(err, failed, out.Flush()); err != nil {
			return store.WithRemedy(err)
		}
		if damaged > 0 {
			return fmt.Errorf("store %s: %d records cannot be read", store.Dir, damaged)
		}
		return nil
	})
}

func (s *storeCommand) newCompact() *cobra.Command {
	return &cobra.Command{
		Use:   "compact",
		Short: "Remove unused records and reclaim disk space",
		Args:  cmdline.NoArgs,
		RunE:  s.withStore(s.compact),
	}
}

// compact measures the closed store: an open one also counts files that it is about to delete.
func (s *storeCommand) compact(store stores.Offline) error {
	before, err := stores.DirSize(store.Dir)
	if err != nil {
		return err
	}
	opened, err := storage.New(func() (kv.KV, error) { return store.Open(store.Dir) }, storage.Options{Name: store.Dir})
	if err != nil {
		return store.WithRemedy(err)
	}
	if err = errors.Join(opened.Compact(), opened.Close()); err != nil {
		return store.WithRemedy(err)
	}
	after, err := stores.DirSize(store.Dir)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(s.std.Out, "store %s: %s on disk, %s before\n", store.Dir, bytesize.Format(after), bytesize.Format(before))
	return err
}

func (s *storeCommand) newBackup() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup <directory>",
		Short: "Copy the store to a new directory and verify the copy",
		Args:  withPath("a backup directory that does not exist yet"),
		RunE: func(_ *cobra.Command, args []string) error {
			return s.withStore(func(store stores.Offline) error { return s.backup(store, args[0]) })(nil, nil)
		},
	}
	cmd.Flags().BoolVar(&s.includeKeysAndBans, "include-keys-and-bans", false, "also copy the API keys and bans")
	return cmd
}

func (s *storeCommand) backup(store stores.Offline, dir string) error {
	return store.Use(func(opened kv.KV) error {
		source, ok := opened.(kv.Snapshotter)
		if !ok {
			return fmt.Errorf("a %s store cannot be copied while it is open; copy %s manually", store.Name, store.Dir)
		}
		if s.includeKeysAndBans {
			source = stores.WithKeysAndBans(source, s.data)
		}
		m, err := storage.Backup(source, dir, store.Name, s.countedDir(store.Inspect(context.Background())))
		if err != nil {
			return store.WithRemedy(err)
		}
		if m.Inventory.Damaged > 0 {
			return fmt.Errorf(`backup %s was written, but the store has %d problems; run "linnet store check" to list them`, dir, m.Inventory.Damaged)
		}
		_, err = fmt.Fprintf(s.std.Out, "backup %s: %d records, all intact\n", dir, stores.CountRecords(&m.Inventory))
		cli.Eprintf(s.std.Err, "%s\n", backups.Omissions(s.includeKeysAndBans))
		return err
	})
}

// newDir returns the path of a data directory's store, which must not exist yet. No broker can start
// there until release is called: it would begin with an empty store.
func (s *storeCommand) newDir(data string) (dir string, release func(), err error) {
	held, err := s.hold(data)
	if err != nil {
		return "", nil, err
	}
	release = func() { _ = held.Close() } // the lock is released at process exit at the latest
	if cluster.HasJoined(filepath.Join(data, datadir.ClusterDir)) {
		release()
		return "", nil, fmt.Errorf("%s belongs to a cluster node, which would ignore the new store; stop all nodes and move their data directories aside first", data)
	}
	dir = filepath.Join(data, datadir.StoreDir)
	if _, err := os.Lstat(dir); err == nil {
		release()
		return "", nil, fmt.Errorf("%s already exists; move it away or choose another data directory", dir)
	}
	return dir, release, nil
}

func (s *storeCommand) newSalvage() *cobra.Command {
	return &cobra.Command{
		Use:   "salvage <directory>",
		Short: "Copy the readable records of a damaged store into a new data directory",
		Long: "Copy every readable record of a damaged store into a new data directory, and list\n" +
			"what was lost. The damaged store is not modified. To use the result, start the\n" +
			"broker with --data set to the new directory, or replace the damaged \"store\"\n" +
			"directory with the new one.",
		Args: withPath("a new data directory for the recovered records"),
		RunE: func(_ *cobra.Command, args []string) error {
			return s.withStore(func(store stores.Offline) error { return s.salvage(store, args[0]) })(nil, nil)
		},
	}
}

func (s *storeCommand) salvage(store stores.Offline, data string) error {
	target, release, err := s.newDir(data)
	if err != nil {
		return err
	}
	defer release()
	lost := 0
	lose := func(what string) {
		lost++
		cli.Eprintf(s.std.Err, "lost: %s\n", what)
	}
	from, cleanUp, err := store.OpenDamaged(target, lose)
	if err != nil {
		return err
	}
	to, err := store.Open(target)
	if err != nil {
		return errors.Join(err, from.Close(), cleanUp())
	}
	copied, err := storage.Salvage(s.counted(from), to, store.Dir, func(p *storage.Problem) { lose(p.Error()) })
	if err = errors.Join(err, to.Close(), from.Close(), cleanUp()); err != nil {
		return err
	}
	if err := datadir.RecordRestore(data); err != nil { // the record of a deleted tenant may be among the losses
		return err
	}
	_, err = fmt.Fprintf(s.std.Out, "store %s: %d records recovered, %d losses\n", target, stores.CountRecords(copied), lost)
	return err
}
