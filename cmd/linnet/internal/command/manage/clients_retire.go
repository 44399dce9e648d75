package manage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/topics"
)

type retireFlags struct {
	apiFlags
	user, retained string
	revoke         []string
	ban            bool
}

func newRetireClient(std cli.Streams) *cobra.Command {
	f := &retireFlags{}
	cmd := apiCommand("retire CLIENT", "Remove a device with its user, certificates, session and list entry",
		"Remove a device with its user, certificates, session and list entry. The command\n"+
			"shows what it would do, and asks.\n\n"+
			"By default, it keeps a user that other clients share, and disables one whose name\n"+
			"could still log in after a deletion, as with a certificate from another CA.", &f.apiFlags, 1, 1,
		func(ctx context.Context, api *apiClient, args []string) error {
			return f.retire(ctx, api, std, args[0])
		})
	cmd.Flags().StringVar(&f.user, "user", "", "the `action` for its user, even a shared one: delete, disable or keep")
	cmd.Flags().StringSliceVar(&f.revoke, "revoke", nil, "if the user is kept, revoke the certificate with this `serial` number")
	cmd.Flags().StringVar(&f.retained, "retained", "", "also delete the retained messages that match this `filter`")
	cmd.Flags().BoolVar(&f.ban, "ban", false, "also ban its client ID, so that it cannot reconnect with a shared user")
	asking(cmd)
	cmd.Example = "  linnet clients retire pump-7\n  linnet clients retire pump-7 --user keep --retained 'pumps/7/#'"
	return cmd
}

func (f *retireFlags) retire(ctx context.Context, api *apiClient, std cli.Streams, id string) error {
	if err := topics.ValidFilter(f.retained); f.retained != "" && err != nil {
		return cli.Usagef("invalid --retained: %v", err)
	}
	if tenant, _ := mqtt.SplitClientID(id); tenant != "" && f.retained != "" {
		first := topics.FirstLevel(f.retained)
		switch {
		case f.retained == "#":
			f.retained = tenant + "/+/#"
		case first == "+":
			f.retained = tenant + f.retained[len(first):]
		case first != tenant:
			return cli.Usagef("invalid --retained: the client's topics begin with %s/", tenant)
		}
	}
	path := clientPath(id) + "/retirement"
	var plan apitypes.RetirementPlan
	err := api.call(ctx, http.MethodGet, path, nil, nil, &plan)
	if isNotFound(err) && !isUnknownPath(err) {
		return fmt.Errorf("%w; see linnet clients --all, or use linnet users delete for a device that is not listed", err)
	} else if err != nil {
		return err
	}
	r := apitypes.Retirement{Username: plan.Username, User: cmp.Or(f.user, cmp.Or(plan.UserActions...)), Revoke: f.revoke, LockOutOthers: plan.Shared}
	r.Retained, r.Ban = f.retained, f.ban
	if !slices.Contains(plan.UserActions, r.User) {
		return cli.Usagef("invalid --user %q; for this client, use %s", f.user, strings.Join(plan.UserActions, " or "))
	}
	for _, note := range slices.Concat(f.kept(&plan, r.User), plan.Warnings) {
		cli.Eprintf(std.Err, "Note: %s\n", printableText(note))
	}
	api.insistOn(apitypes.ClientForgotten, apitypes.SessionDeleted)
	api.asker.alwaysShows = true
	request, _ := json.Marshal(r) // it has only strings and booleans
	done, err := api.send(ctx, http.MethodPost, path, nil, bytes.NewReader(request), http.Header{"Content-Type": {"application/json"}})
	if err != nil {
		return err
	}
	_ = done.Body.Close()                                                       // it is empty
	deleted, _ := strconv.Atoi(done.Header.Get(apitypes.RetainedDeletedHeader)) // 0 if it is missing
	if f.json {
		return printJSON(std.Out, map[string]any{"client_id": id, "username": r.Username, "user": r.User, "retained_deleted": deleted})
	}
	text := "retired " + printable(id) + "\n"
	if f.retained != "" {
		text += plural(deleted, "retained message") + " deleted\n"
	}
	return std.Print(text)
}

// kept describes what stays, with the flags that remove it. The broker describes the rest.
func (f *retireFlags) kept(plan *apitypes.RetirementPlan, userAction string) (notes []string) {
	if f.retained == "" {
		notes = append(notes, "this keeps its retained messages (see --retained)")
	}
	if userAction != apitypes.UserKeep {
		return notes
	}
	if plan.Username != "" {
		notes = append(notes, fmt.Sprintf("this keeps user %q (see --user)", plan.Username))
	}
	for _, serial := range plan.Certificates {
		name := "certificate " + serial
		if serial == plan.CertificateInUse {
			name += ", which it is using"
		}
		if !slices.Contains(f.revoke, serial) {
			notes = append(notes, "this keeps "+name+" (see --revoke)")
		}
	}
	if !f.ban {
		notes = append(notes, "it can reconnect while its credentials are valid (see --ban)")
	}
	return notes
}
