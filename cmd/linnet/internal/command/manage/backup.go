package manage

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newBackup(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("backup [name]", "Back up the whole broker to a file, or its store to the backup directory",
		"With --output, write one archive with the store, the configuration and the files\n"+
			"that it names, API keys, bans and revocations. It contains secrets. The broker\n"+
			"may be running or stopped.\n\n"+
			"Otherwise, copy only the store of a running broker to NAME in its backup\n"+
			"directory. The name defaults to the current time.\n\n"+
			`Both are verified. Use "linnet restore" to restore them.`, f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			in := struct {
				Name string `json:"name"`
			}{time.Now().UTC().Format("20060102T150405Z")}
			if len(args) > 0 {
				in.Name = args[0]
			}
			if strings.ContainsAny(in.Name, `/\`) {
				return cli.Usagef("backup: %s is a path; pass a name, and the broker creates that directory under %q in its data directory, or use --output to write a file", in.Name, datadir.BackupDir)
			}
			var created apitypes.Backup
			progress := std.StartProgress("backing up the store")
			err := api.call(ctx, http.MethodPost, "/backup", nil, in, &created)
			if progress.Stop(); err != nil {
				return err
			}
			_, err = fmt.Fprintf(std.Out, "backup %s: %d records, %d damaged\n", created.Directory, created.Records, created.Damaged)
			cli.Eprintf(std.Err, "%s\n", backups.Omissions(describeBackup(ctx, api, in.Name).KeysAndBans))
			if err == nil && created.Damaged > 0 {
				return fmt.Errorf(`backup %s was written, but the store has damaged records; stop the broker and run "linnet store check" to list them`, created.Directory)
			}
			return err
		})
	addArchiveFlags(cmd, std, f)
	return cmd
}

// describeBackup returns the zero value if the backup cannot be listed.
func describeBackup(ctx context.Context, api *apiClient, name string) apitypes.BackupInfo {
	var list struct{ Backups []apitypes.BackupInfo }
	_ = api.call(ctx, http.MethodGet, "/backups", nil, nil, &list) // the result is only used for a notice
	for _, b := range list.Backups {
		if b.Name == name {
			return b
		}
	}
	return apitypes.BackupInfo{}
}
