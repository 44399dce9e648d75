package userapi

import (
	"context"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// confirmDeletion is rest.Confirm for the deletion of an object that exists.
func (r *routes) confirmDeletion(ctx context.Context, kind userdb.Kind, name string) error {
	if !rest.Asks(ctx) {
		return nil
	}
	effects, err := r.deletionEffects(ctx, kind, name)
	if err != nil {
		return err
	}
	return rest.Confirm(ctx, effects...)
}

func (r *routes) deletionEffects(ctx context.Context, kind userdb.Kind, name string) ([]apitypes.Effect, error) {
	if kind == userdb.KindUser {
		return r.UserDeletionEffects(ctx, name)
	}
	code, holders := apitypes.GroupDeleted, []userdb.Query{{Group: name}}
	if kind == userdb.KindRole {
		code, holders = apitypes.RoleDeleted, []userdb.Query{{Role: name}}
		for g, err := range r.db().Groups(ctx, userdb.Query{Role: name}) {
			if err != nil {
				return nil, err
			}
			holders = append(holders, userdb.Query{Group: g.Name})
		}
	}
	users := map[string]bool{}
	for _, q := range holders {
		for u, err := range r.db().Users(ctx, q) {
			if err != nil {
				return nil, err
			}
			users[u.Name] = true
		}
	}
	return []apitypes.Effect{code.Of(name), apitypes.PermissionsLost.Counting(int64(len(users)), "")}, nil
}

// confirmUserChange is rest.Confirm for a change that disables a user, or ends the connections that used its password.
func (r *routes) confirmUserChange(ctx context.Context, old, u *userdb.User) error {
	keepsOldPassword := u.KeepOldPassword != nil && *u.KeepOldPassword > 0
	switch {
	case !rest.Asks(ctx):
	case u.Disabled && !old.Disabled:
		return rest.Confirm(ctx, apitypes.UserDisabled.Of(u.Name), r.UserDisconnections(u.Name))
	case u.PasswordHash != old.PasswordHash && old.PasswordHash != "" && !keepsOldPassword:
		return rest.Confirm(ctx, r.UserDisconnections(u.Name))
	}
	return nil
}

// Changes to users that affect who can connect.
const (
	passwordChanged = "password changed"
	passwordRemoved = "password removed"
	userDisabled    = "disabled"
	userEnabled     = "enabled"
)

// effects returns those of the lines that an import has read.
func (im *importer) effects() (effects []apitypes.Effect) {
	codes := map[string]apitypes.EffectCode{
		passwordChanged: apitypes.PasswordsChanged, passwordRemoved: apitypes.PasswordsRemoved, userDisabled: apitypes.UsersDisabled, userEnabled: apitypes.UsersEnabled,
	}
	for _, c := range im.summary.Changes {
		if code, found := codes[c.Change]; found {
			effects = append(effects, code.Counting(int64(c.Users), ""))
		}
	}
	return effects
}
