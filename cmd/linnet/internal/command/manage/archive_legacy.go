package manage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
	"github.com/linnetmq/linnet/rest"
)

const tooOldForArchives = "the running broker is too old to create archives"

// exportLegacy archives a running broker of release 0.4, which can back up only its store. The command adds the files.
func (f *archiveFlags) exportLegacy(ctx context.Context, std cli.Streams, api *apiClient, w io.Writer) (err error) {
	switch {
	case api.dataDir == "" || !datadir.IsLocked(f.data):
		return errors.New(tooOldForArchives + `; run this command on its host with --data instead of --api, or use "linnet backup NAME"`)
	case datadir.Exists(f.data, datadir.ClusterDir):
		return errors.New(tooOldForArchives + ` of a cluster; use "linnet backup NAME"`)
	}
	cfg, err := f.legacyConfig(ctx, api)
	if err != nil {
		return err
	}
	cli.Eprintf(std.Err, "The broker runs an earlier release, so the archive lacks its flags, and has the LINNET_* variables of this command.\n")
	name, created := "archive-"+rand.Text(), rest.Backup{}
	err = backups.WriteWithStoreBackup(ctx, cfg, w, func() (string, error) {
		err := api.call(ctx, http.MethodPost, "/backup", nil, map[string]string{"name": name}, &created)
		return filepath.Join(backups.Dir(cfg), name), err
	})
	if created.Directory != "" {
		if err := api.call(context.WithoutCancel(ctx), http.MethodDelete, "/backups/"+name, nil, nil, nil); err != nil {
			cli.Eprintf(std.Err, "warning: cannot delete the temporary backup: %v; remove %s\n", err, created.Directory)
		}
	}
	return err
}

// legacyConfig loads the file that the user has named, or else the one that the broker reports.
func (f *archiveFlags) legacyConfig(ctx context.Context, api *apiClient) (*config.Config, error) {
	errUnknown := errors.New(tooOldForArchives + ", so this command needs its configuration; run it in the broker's working directory with --config FILE, or --no-config")
	file, named := f.config, f.config != "" || f.noConfig || migrate.FileVariable(os.Environ()) != ""
	if !named {
		var rules rest.WrittenRules
		if err := api.call(ctx, http.MethodGet, "/config/rules", nil, nil, &rules); err != nil || rules.File == "" {
			return nil, errUnknown
		}
		file = rules.File
	}
	cfg, err := migrate.Load(file, config.ServiceEnvironment(file))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnknown, err)
	}
	if mayBeAnotherFile := !named && !filepath.IsAbs(file) && filepath.Clean(cfg.DataDir) != filepath.Clean(f.data); mayBeAnotherFile {
		return nil, errUnknown
	}
	cfg.DataDir = f.data
	return cfg, nil
}
