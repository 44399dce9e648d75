package manage

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/datadir"
	"github.com/linnetmq/linnet/rest"
)

func newBackup(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	return apiCommand("backup [name]", "Back up the store of a running broker and verify the backup",
		"Copy the store of a running broker to NAME in its backup directory, then\n"+
			"read the copy back to verify it. The name defaults to the current time. Use\n"+
			`"linnet store restore" to restore a backup.`, f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			in := struct {
				Name string `json:"name"`
			}{time.Now().UTC().Format("20060102T150405Z")}
			if len(args) > 0 {
				in.Name = args[0]
			}
			if strings.ContainsAny(in.Name, `/\`) {
				return cli.Usagef("backup: %s is a path; pass a name, and the broker creates that directory under %q in its data directory", in.Name, datadir.BackupDir)
			}
			var created rest.Backup
			progress := std.StartProgress("backing up the store")
			err := api.call(ctx, http.MethodPost, "/backup", nil, in, &created)
			if progress.Stop(); err != nil {
				return err
			}
			_, err = fmt.Fprintf(std.Out, "backup %s: %d records, %d damaged\n", created.Directory, created.Records, created.Damaged)
			if err == nil && created.Damaged > 0 {
				return fmt.Errorf(`backup %s was written, but the store has damaged records; stop the broker and run "linnet store check" to list them`, created.Directory)
			}
			return err
		})
}
