package manage

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/command/cmdline"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// diagnosticRoutes are the responses in the archive, by file name. None of them may contain secrets or payloads.
// Profiles contain only call stacks and counts.
var diagnosticRoutes = map[string]string{
	"node.json":      "/api/v1/node",
	"alarms.json":    "/api/v1/alarms",
	"stats.json":     "/api/v1/stats",
	"series.json":    "/api/v1/stats/series",
	"store.json":     "/api/v1/store",
	"backups.json":   "/api/v1/backups",
	"cluster.json":   "/api/v1/cluster",
	"metrics.txt":    "/metrics",
	"goroutines.txt": "/debug/pprof/goroutine?debug=1",
	"heap.pprof":     "/debug/pprof/heap",
}

// diagnosis collects the files of a diagnostic archive.
type diagnosis struct {
	std     cli.Streams
	flags   apiFlags
	logFile string
	files   map[string][]byte
}

func newDiagnose(std cli.Streams) *cobra.Command {
	d, out := &diagnosis{std: std, files: map[string][]byte{}}, ""
	cmd := &cobra.Command{
		Use:   "diagnose",
		Short: "Write a diagnostic archive for a bug report",
		Long: "Write an archive with the broker's version, health, alarms, metrics, profiles,\n" +
			"settings and recent log messages. It contains no secrets or payloads, but it does\n" +
			"contain host names, paths and the client IDs that alarms mention. If the broker\n" +
			"is not running, the archive has only local information.",
		Args: cmdline.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			name := "linnet-diagnostics-" + time.Now().UTC().Format("20060102T150405Z")
			d.collect(cmd.Context())
			return createFile(std, cmp.Or(out, name+".tar.gz"), "writing the archive", func(w io.Writer) error { return d.write(w, name) })
		},
	}
	d.flags.register(cmd.Flags())
	cmd.Flags().StringVarP(&out, "out", "o", "", "`file` to create, or - for standard output (default linnet-diagnostics-TIME.tar.gz)")
	cmd.Flags().StringVar(&d.logFile, "log", "", "the broker's log `file`, or - for standard input (default: its log.file)")
	return cmd
}

// add adds a file. An error goes only to the terminal, since its text is not checked for secrets.
func (d *diagnosis) add(name string, content []byte, err error) bool {
	if err != nil {
		cli.Eprintf(d.std.Err, "linnet: %s is not included: %v\n", name, err)
		name, content = "missing.txt", append(d.files["missing.txt"], name+"\n"...)
	}
	d.files[name] = content
	return err == nil
}

func (d *diagnosis) collect(ctx context.Context) {
	d.files["version.txt"] = fmt.Appendf(nil, "linnet %s, %s, %s/%s, %d CPUs\n", cli.Release()+cli.BuildSuffix(), runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	content, err := listFiles(d.flags.data)
	d.add("files.txt", content, err)
	api, err := d.flags.client()
	if err == nil {
		content, err = api.fetch(ctx, "/api/v1/health")
	}
	if d.add("health.json", content, err) || errors.Is(err, context.DeadlineExceeded) { // a broker that hangs may still serve profiles
		for _, name := range slices.Sorted(maps.Keys(diagnosticRoutes)) {
			content, err = api.fetch(ctx, diagnosticRoutes[name])
			d.add(name, content, err)
		}
		content, err = d.settings(ctx, api)
		d.add("config.json", content, err)
	}
	content, err = d.log()
	d.add("log.txt", content, err)
}

// fetch returns the response to a GET request for a path that starts at the server's root.
func (c *apiClient) fetch(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	resp, err := c.sendTo(ctx, http.MethodGet, path, nil, http.NoBody, http.Header{})
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	content, err := io.ReadAll(resp.Body)
	return content, errors.Join(err, resp.Body.Close())
}

// settings returns the masked configuration, and finds the log file of a local broker.
func (d *diagnosis) settings(ctx context.Context, api *apiClient) ([]byte, error) {
	var body struct{ Config map[string]string }
	if err := api.call(ctx, http.MethodGet, "/config", nil, nil, &body); err != nil {
		return nil, err
	}
	if d.logFile == "" && api.dataDir != "" {
		d.logFile = body.Config["log.file"]
	}
	config.MaskText(body.Config)
	return json.MarshalIndent(body.Config, "", "  ")
}

func (d *diagnosis) log() ([]byte, error) {
	switch d.logFile {
	case "":
		return nil, errors.New("pass the log with --log, as in: journalctl -u linnet -o cat | linnet diagnose --log -")
	case "-":
		return summarizeLog(d.std.In)
	}
	file, err := os.Open(d.logFile)
	if err != nil {
		return nil, err
	}
	content, err := summarizeLog(file)
	return content, errors.Join(err, file.Close())
}

// listFiles describes the files of a data directory, except for the backups.
func listFiles(dir string) ([]byte, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || strings.HasPrefix(path, datadir.BackupDir+"/") {
			return fs.SkipDir
		}
		if info, err := entry.Info(); err == nil {
			fmt.Fprintf(&b, "%v %12d %s %s\n", info.Mode(), info.Size(), info.ModTime().UTC().Format(time.RFC3339), printable(path))
		}
		return nil
	})
	return b.Bytes(), err
}

func (d *diagnosis) write(w io.Writer, dir string) error {
	compressed := gzip.NewWriter(w)
	archive, now := tar.NewWriter(compressed), time.Now().Truncate(time.Second)
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		if err := archive.WriteHeader(&tar.Header{Name: dir + "/" + name, Mode: 0o600, Size: int64(len(d.files[name])), ModTime: now}); err != nil {
			return err
		}
		if _, err := archive.Write(d.files[name]); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
