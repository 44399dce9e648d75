package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/backups"
	"github.com/linnetmq/linnet/internal/bytesize"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest/apitypes"
)

func newBackups(std cli.Streams) *cobra.Command {
	f := &apiFlags{}
	cmd := apiCommand("backups", "List, download and delete backups",
		`List the backups of a running broker, newest first. "linnet backup" creates one.`, f, 0, 0,
		func(ctx context.Context, api *apiClient, _ []string) error {
			return printList(ctx, api, "/backups", newTable(std.Out, f.json, "NAME", "CREATED", "SIZE", "RECORDS", "DAMAGED", "CONTENTS").ifEmpty(std.Err, "no backups; create one with linnet backup"), func(b *apitypes.BackupInfo) []string {
				contents := "store"
				if b.Archive {
					contents = "whole broker"
				}
				return []string{b.Name, ago(&b.Created), bytesize.Format(b.Bytes), strconv.FormatInt(b.Records, 10), strconv.FormatInt(b.Damaged, 10), contents}
			})
		})
	cmd.AddCommand(newShowListed(std, "/backups", "a backup"), newBackupDownload(std), asking(apiCommand("delete NAME", "Delete a backup", "Delete a backup from the broker's backup directory.", &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			return api.call(ctx, http.MethodDelete, "/backups/"+url.PathEscape(args[0]), nil, nil, nil)
		})))
	return cmd
}

func newBackupDownload(std cli.Streams) *cobra.Command {
	var out string
	cmd := apiCommand("download NAME", "Download a backup as a tar archive",
		`Download a backup as a tar archive, which "linnet restore" accepts.`, &apiFlags{}, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			about, path := describeBackup(ctx, api, args[0]), cmp.Or(out, args[0]+".tar")
			body, err := api.open(ctx, http.MethodGet, "/backups/"+url.PathEscape(args[0]), nil, http.NoBody, "")
			if err != nil {
				return err
			}
			defer func() { _ = body.Close() }() // read-only, so the error does not matter
			download := func(w io.Writer) error {
				_, err := io.Copy(w, body)
				return err
			}
			if about.Archive {
				return saveArchive(std, path, download)
			}
			if err = createFile(std, path, "downloading the backup", download); err == nil {
				cli.Eprintf(std.Err, "%s\n", backups.Omissions(about.KeysAndBans))
			}
			return err
		})
	cmd.Flags().StringVarP(&out, "out", "o", "", "`file` to create, or - for standard output (default NAME.tar)")
	return cmd
}

// createFile writes a new private file and prints its path. The file gets its name only once it is complete.
func createFile(std cli.Streams, path, activity string, write func(io.Writer) error) error {
	progress := std.StartProgress(activity)
	defer progress.Stop()
	if path == "-" {
		return write(progress.CountWrites(progress.Out))
	}
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fmt.Errorf("%s already exists; remove it, or choose another file", path))
	}
	file, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".partial-")
	if err != nil {
		return err
	}
	if err = errors.Join(wholefile.Restrict(file.Name()), write(progress.CountWrites(file)), file.Sync(), file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if progress.Stop(); err != nil {
		return errors.Join(fmt.Errorf("%s was not created: %w", path, err), os.Remove(file.Name()))
	}
	return errors.Join(wholefile.SyncDir(filepath.Dir(path)), std.Print(path+"\n"))
}
