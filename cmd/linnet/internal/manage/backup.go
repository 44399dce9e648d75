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
	return apiCommand("backup [name]", "Copy the store of a running broker, and verify the copy",
		`Copy the store of a running broker to a directory of that name below "backups" in
its data directory, read the copy back and count what is in it. Without a name it
is the time. "linnet store restore" makes a data directory of it again.`, f, 0, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			in := struct {
				Name string `json:"name"`
			}{time.Now().UTC().Format("20060102T150405Z")}
			if len(args) > 0 {
				in.Name = args[0]
			}
			if strings.ContainsAny(in.Name, `/\`) {
				return cli.Usagef("backup: %s is a path: give a name, the broker makes that directory below %q in its data directory", in.Name, datadir.BackupDir)
			}
			var created rest.Backup
			if err := api.call(ctx, http.MethodPost, "/backup", nil, in, &created); err != nil {
				return err
			}
			_, err := fmt.Fprintf(std.Out, "backup %s: %d records, %d damaged\n", created.Directory, created.Records, created.Damaged)
			if err == nil && created.Damaged > 0 {
				return fmt.Errorf("backup %s is written, with what is damaged in the store: \"linnet store check\" lists that when the broker is stopped", created.Directory)
			}
			return err
		})
}
