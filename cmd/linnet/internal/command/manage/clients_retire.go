package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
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
	ban, yes       bool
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
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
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
	if !slices.Contains(plan.UserActions, r.User) {
		return cli.Usagef("invalid --user %q; for this client, use %s", f.user, strings.Join(plan.UserActions, " or "))
	}
	retained, err := f.retainedStep(ctx, api)
	if err != nil {
		return err
	}
	cli.Eprintf(std.Err, "Retiring %q will:\n", id)
	for _, step := range append(f.steps(&plan, r.User), retained) {
		cli.Eprintf(std.Err, "  %s\n", printableText(step))
	}
	for _, warning := range plan.Warnings {
		cli.Eprintf(std.Err, "Note: %s\n", printableText(warning))
	}
	if !f.yes {
		if err := confirm(std, "Continue?"); err != nil {
			return err
		}
	}
	if err := f.apply(ctx, api, id, &r); err != nil {
		return err
	}
	deleted, text := 0, "retired "+printable(id)+"\n"
	if f.retained != "" {
		deleted, err = api.deleteAll(ctx, "/retained", filterQuery([]string{f.retained}))
		text += plural(deleted, "retained message") + " deleted\n"
	}
	if f.json {
		return errors.Join(err, printJSON(std.Out, map[string]any{"client_id": id, "username": r.Username, "user": r.User, "retained_deleted": deleted}))
	}
	return errors.Join(err, std.Print(text))
}

// apply adds the ban first, so that the device cannot start a new session.
func (f *retireFlags) apply(ctx context.Context, api *apiClient, id string, r *apitypes.Retirement) error {
	if f.ban {
		if err := api.call(ctx, http.MethodPost, "/bans", nil, apitypes.Ban{ClientID: id, Reason: "retired"}, nil); err != nil {
			return err
		}
	}
	err := api.call(ctx, http.MethodPost, clientPath(id)+"/retirement", nil, r, nil)
	if err != nil && f.ban {
		return fmt.Errorf("the client ID is banned, but the rest failed: %w", err)
	}
	return err
}

// steps describes what happens to each thing that belongs to the device.
func (f *retireFlags) steps(plan *apitypes.RetirementPlan, userAction string) (steps []string) {
	if plan.Username != "" {
		steps = append(steps, fmt.Sprintf("%s user %q (see --user)", userAction, plan.Username))
	}
	for _, serial := range plan.Certificates {
		name := "certificate " + serial
		if serial == plan.CertificateInUse {
			name += ", which it is using"
		}
		if userAction != apitypes.UserKeep || slices.Contains(f.revoke, serial) {
			steps = append(steps, "revoke "+name)
		} else {
			steps = append(steps, "keep "+name+" (see --revoke)")
		}
	}
	if f.ban {
		steps = append(steps, "ban its client ID")
	} else if userAction == apitypes.UserKeep {
		steps = append(steps, "let it reconnect while its credentials are valid (see --ban)")
	}
	if plan.Session {
		steps = append(steps, "delete its session, with "+plural(plan.Queued, "queued message"))
	}
	return append(steps, "remove it from the list of clients")
}

// retainedStep describes what happens to the retained messages.
func (f *retireFlags) retainedStep(ctx context.Context, api *apiClient) (string, error) {
	if f.retained == "" {
		return "keep its retained messages (see --retained)", nil
	}
	count := 0
	for q := (url.Values{"filter": {f.retained}, "limit": {"1000"}}); ; {
		var page struct {
			Messages []struct{}
			Next     string
		}
		if err := api.call(ctx, http.MethodGet, "/retained", q, nil, &page); err != nil {
			return "", err
		}
		count += len(page.Messages)
		if page.Next == "" {
			return fmt.Sprintf("delete all retained messages that match %q (now %d)", f.retained, count), nil
		}
		q.Set("cursor", page.Next)
	}
}
