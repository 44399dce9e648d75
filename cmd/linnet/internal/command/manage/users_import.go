package manage

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/userfiles"
	"github.com/linnetmq/linnet/internal/retry"
)

// userImport is one run of "linnet users import".
type userImport struct {
	apiFlags
	std           cli.Streams
	format        string
	loginMethod   string
	roles         []string
	merge         bool
	dryRun        bool
	moveUsers     bool
	replaceCommon bool
}

func newImportUsers(std cli.Streams) *cobra.Command {
	im := &userImport{std: std}
	cmd := apiCommand("import FILE...", "Import JSON Lines, CSV, a password file, an ACL file or EMQX's users",
		"Import a file into the user database. If a line is invalid, nothing is imported.\n"+
			"The formats are:\n\n"+
			"  jsonl   roles, groups, settings and users, as linnet users export prints them\n"+
			"  csv     one user in each row, after a header such as username,password,roles\n"+
			"  passwd  a password file of Linnet or Mosquitto\n"+
			"  acl     an ACL file of Linnet, Mosquitto or EMQX\n"+
			"  emqx    the archive of emqx ctl data export, optionally followed by emqx.conf\n\n"+
			"For jsonl and csv, the file - is standard input. Existing objects keep the fields that\n"+
			"the file omits. A user whose password is unchanged stays connected.", &im.apiFlags, 1, 4, needsDatabase(im.run))
	cmd.Flags().StringVar(&im.format, "format", "", "`format` of the file (default: csv for .csv and .tsv, emqx for .gz, jsonl for .jsonl, .ndjson, .json and -)")
	cmd.Flags().BoolVar(&im.merge, "merge", true, "keep the fields that the file omits; with --merge=false, jsonl and csv replace existing objects completely")
	cmd.Flags().BoolVar(&im.dryRun, "dry-run", false, "check the file and show what it would change, without changing anything")
	cmd.Flags().BoolVar(&im.moveUsers, "move-users", false, "allow the file to take users out of their tenant")
	cmd.Flags().StringVar(&im.loginMethod, "login-method", "", "set this login `method` for all users in the file: password, certificate or any")
	cmd.Flags().StringArrayVar(&im.roles, "role", nil, "add this `role` to all users in the file; repeatable")
	cmd.Flags().BoolVar(&im.replaceCommon, "replace-common-rules", false, "for acl and emqx, allow removing the common and anonymous rules of an earlier import")
	return asking(cmd)
}

var formatsByExtension = map[string]string{".csv": "csv", ".tsv": "csv", ".gz": "emqx", ".jsonl": "jsonl", ".ndjson": "jsonl", ".json": "jsonl"}

func (im *userImport) run(ctx context.Context, api *apiClient, files []string) error {
	if files[0] == "-" {
		im.format = cmp.Or(im.format, "jsonl")
	}
	switch im.format = cmp.Or(im.format, formatsByExtension[strings.ToLower(filepath.Ext(files[0]))]); {
	case !slices.Contains([]string{"jsonl", "csv", "passwd", "acl", "emqx"}, im.format):
		return cli.Usagef("specify the format of %s with --format jsonl, csv, passwd, acl or emqx", files[0])
	case !slices.Contains([]userdb.LoginMethod{"", userdb.AnyMethod, userdb.ByPassword, userdb.ByCertificate}, userdb.LoginMethod(im.loginMethod)):
		return cli.Usagef("invalid --login-method %q; use password, certificate or any", im.loginMethod)
	case len(files) > 1 && im.format != "emqx":
		return cli.Usagef("unexpected argument %q; import one file at a time", files[1])
	}
	var settings userdb.Settings // this request also checks the credentials before a large file is sent
	if err := api.call(ctx, http.MethodGet, databaseSettingsPath, nil, nil, &settings); err != nil {
		return err
	}
	if info, err := os.Stat(files[0]); err != nil || !info.Mode().IsRegular() { // a pipe cannot be read twice
		return im.send(ctx, api, files, &settings)
	}
	return api.confirmed(func() error { return im.send(ctx, api, files, &settings) })
}

func (im *userImport) send(ctx context.Context, api *apiClient, files []string, settings *userdb.Settings) error {
	progress := im.std.StartProgress("importing")
	defer progress.Stop()
	switch {
	case im.format != "jsonl" && im.format != "csv":
		return im.convert(ctx, api, progress, files, settings)
	case files[0] == "-":
		return im.upload(ctx, api, progress, im.std.In)
	}
	file, err := os.Open(files[0])
	if err != nil {
		return err
	}
	return errors.Join(im.upload(ctx, api, progress, file), file.Close())
}

// convert imports a format that the broker does not read.
func (im *userImport) convert(ctx context.Context, api *apiClient, progress *cli.Progress, files []string, settings *userdb.Settings) (err error) {
	var converted *userfiles.Import
	switch im.merge = true; im.format {
	case "passwd":
		converted, err = userfiles.PasswordFile(files[0])
	case "acl":
		converted, err = userfiles.ACLFile(files[0], settings)
	default:
		converted, err = userfiles.EMQX(files, os.Environ(), settings)
	}
	if err == nil && !im.replaceCommon {
		err = checkNoRuleRemoved(ctx, api, converted.Roles)
	}
	if err == nil && converted.HasNewHashes() {
		err = keepHashes(ctx, api, converted)
	}
	if err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	for _, note := range converted.Notes {
		cli.Eprintf(progress.Err, "linnet: note: %s\n", note)
	}
	var encoding sync.WaitGroup
	defer encoding.Wait()
	lines, pipe := io.Pipe()
	encoding.Go(func() { // ends at the latest when lines is closed
		out := bufio.NewWriterSize(pipe, 64<<10)
		pipe.CloseWithError(errors.Join(converted.Encode(out), out.Flush()))
	})
	return errors.Join(im.upload(ctx, api, progress, lines), lines.Close())
}

// keepHashes leaves the users connected whose passwords are unchanged.
func keepHashes(ctx context.Context, api *apiClient, converted *userfiles.Import) error {
	export, err := api.open(ctx, http.MethodGet, userDatabasePath+"export", nil, http.NoBody, "")
	if err != nil {
		return err
	}
	return errors.Join(converted.KeepHashes(export), export.Close())
}

// checkNoRuleRemoved fails if a stored role has a rule that its replacement lacks. Keeping that rule would not be
// enough, because the rules of the newly imported users would override it.
func checkNoRuleRemoved(ctx context.Context, api *apiClient, replacements []userdb.Role) error {
	for _, next := range replacements {
		var stored struct{ Items []userdb.Role }
		if err := api.call(ctx, http.MethodGet, userDatabasePath+"roles", url.Values{"prefix": {next.Name}, "limit": {"1"}}, nil, &stored); err != nil {
			return err
		}
		if len(stored.Items) == 0 || stored.Items[0].Name != next.Name {
			continue
		}
		removed := slices.DeleteFunc(stored.Items[0].Rules, func(r userdb.Rule) bool { return slices.Contains(next.Rules, r) })
		if len(removed) > 0 {
			return fmt.Errorf("the role %s would lose %s, beginning with %q; add the missing rules to the file, or pass --replace-common-rules to remove them",
				next.Name, plural(len(removed), "rule"), removed[0])
		}
	}
	return nil
}

func (im *userImport) upload(ctx context.Context, api *apiClient, progress *cli.Progress, file io.Reader) error {
	const path = userDatabasePath + "import"
	var polling sync.WaitGroup
	defer polling.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	polling.Go(func() { // the bytes sent say little while the broker hashes passwords
		for retry.Wait(ctx.Done(), time.Second) {
			var status struct{ Objects int64 }
			if api.call(ctx, http.MethodGet, path, nil, nil, &status) == nil && status.Objects > 0 {
				progress.Records.Store(status.Objects)
			}
		}
	})
	kind := "application/x-ndjson"
	if im.format == "csv" {
		kind = "text/csv"
	}
	query := url.Values{"merge": {strconv.FormatBool(im.merge)}, "role": im.roles}
	if im.moveUsers {
		query.Set("move_users", "true")
	}
	if im.loginMethod != "" {
		query.Set("login_method", im.loginMethod)
	}
	if im.dryRun {
		query.Set("dry_run", "true")
	}
	body, err := api.open(ctx, http.MethodPost, path, query, progress.CountReads(file), kind)
	if _, invalid := errors.AsType[cli.UsageError](err); invalid {
		return errors.New(err.Error()) // the file is wrong, not the command line
	} else if err != nil {
		return err
	}
	var done userdb.ImportSummary
	if err := errors.Join(json.NewDecoder(body).Decode(&done), body.Close()); err != nil {
		return fmt.Errorf("invalid response from %s: %w", api.base, err)
	}
	if im.json {
		return printJSON(progress.Out, done)
	}
	api.warnings = done.Warnings
	return progress.Print(describeImport(&done))
}

func describeImport(done *userdb.ImportSummary) string {
	var b strings.Builder
	c, r, verb := done.Created, done.Replaced, "imported"
	if done.DryRun {
		verb = "dry run: would import"
	}
	fmt.Fprintf(&b, "%s %s, %s and %s (%d already existed)\n", verb,
		plural(c.Users+r.Users, "user"), plural(c.Groups+r.Groups, "group"), plural(c.Roles+r.Roles, "role"), r.Users+r.Groups+r.Roles)
	for _, change := range done.Changes {
		names := printableText(strings.Join(change.Examples, ", "))
		if more := change.Users - len(change.Examples); more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		fmt.Fprintf(&b, "  %s: %s\n", change.Change, names)
	}
	return b.String()
}

func newExportUsers(std cli.Streams) *cobra.Command {
	format := ""
	cmd := apiCommand("export", "Print the user database, including password hashes", "", &apiFlags{}, 0, 0,
		needsDatabase(func(ctx context.Context, api *apiClient, _ []string) error {
			if format != "jsonl" && format != "csv" {
				return cli.Usagef("invalid --format %q; use jsonl or csv", format)
			}
			progress := std.StartProgress("exporting")
			defer progress.Stop()
			body, err := api.open(ctx, http.MethodGet, userDatabasePath+"export", url.Values{"format": {format}}, http.NoBody, "")
			if err != nil {
				return err
			}
			body = newSpooler(body)
			if _, err = io.Copy(progress.Out, progress.CountReads(body)); err != nil {
				err = fmt.Errorf("the export is incomplete: %w", err)
			}
			return errors.Join(err, body.Close())
		}))
	cmd.Flags().StringVar(&format, "format", "jsonl", "`format`: jsonl for everything, or csv for the users")
	return cmd
}
