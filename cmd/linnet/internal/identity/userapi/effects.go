package userapi

import (
	"context"
	"slices"
	"time"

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
	code := apitypes.GroupDeleted
	if kind == userdb.KindRole {
		code = apitypes.RoleDeleted
	}
	n, err := r.countHolders(ctx, kind, name)
	return []apitypes.Effect{code.Of(name), apitypes.PermissionsLost.Counting(n, "")}, err
}

// countHolders returns the number of users that a role or group applies to.
func (r *routes) countHolders(ctx context.Context, kind userdb.Kind, name string) (int64, error) {
	holders := []userdb.Query{{Group: name}}
	if kind == userdb.KindRole {
		holders = []userdb.Query{{Role: name}}
		for g, err := range r.db().Groups(ctx, userdb.Query{Role: name}) {
			if err != nil {
				return 0, err
			}
			holders = append(holders, userdb.Query{Group: g.Name})
		}
	}
	users := map[string]bool{}
	for _, q := range holders {
		for u, err := range r.db().Users(ctx, q) {
			if err != nil {
				return 0, err
			}
			users[u.Name] = true
		}
	}
	return int64(len(users)), nil
}

// confirmChange is rest.Confirm for replacing a user, group or role.
func (r *routes) confirmChange(ctx context.Context, kind userdb.Kind, name string, old, next any) error {
	if !rest.Asks(ctx) {
		return nil
	}
	var isNarrower bool
	switch old := old.(type) {
	case *userdb.User:
		u, _ := next.(*userdb.User) // it has the type of old
		effects, err := r.userEffects(ctx, old, u)
		if err != nil {
			return err
		}
		return rest.Confirm(ctx, effects...)
	case *userdb.Group:
		g, _ := next.(*userdb.Group)
		isNarrower = losesLink(old.Roles, g.Roles)
	case *userdb.Role:
		role, _ := next.(*userdb.Role)
		isNarrower = allowsLess(old.Rules, role.Rules) || (role.DenyWildcards && !old.DenyWildcards)
	}
	if !isNarrower {
		return nil
	}
	n, err := r.countHolders(ctx, kind, name)
	if err != nil {
		return err
	}
	return rest.Confirm(ctx, apitypes.PermissionsNarrowed.Counting(n, ""))
}

func (r *routes) userEffects(ctx context.Context, old, u *userdb.User) (effects []apitypes.Effect, err error) {
	keepsOldPassword := u.KeepOldPassword != nil && *u.KeepOldPassword > 0
	switch {
	case old.Tenant != "" && u.Tenant != old.Tenant: // its sessions end, as after a deletion
		effects, err = r.UserDeletionEffects(ctx, u.Name)
		effects = slices.DeleteFunc(effects, func(e apitypes.Effect) bool { return e.Code == apitypes.UserDeleted })
	case u.Disabled && !old.Disabled:
		effects = append(effects, apitypes.UserDisabled.Of(u.Name), r.UserDisconnections(u.Name))
	case u.PasswordHash != old.PasswordHash && old.PasswordHash != "" && !keepsOldPassword:
		effects = append(effects, r.UserDisconnections(u.Name))
	}
	if restrictsLogin(old, u) {
		effects = append(effects, apitypes.LoginsRestricted.Counting(1, ""))
	}
	if losesPermissions(old, u) {
		effects = append(effects, apitypes.PermissionsNarrowed.Counting(1, ""))
	}
	return effects, err
}

// restrictsLogin reports whether a client that could log in as old may not as u, although the user is enabled.
func restrictsLogin(old, u *userdb.User) bool {
	bindsClientID := u.ClientID != "" && u.ClientID != old.ClientID
	limitsMethod := u.LoginMethod.Limited() && u.LoginMethod != old.LoginMethod
	expiresNow := !u.Expires.IsZero() && !u.Expires.Equal(old.Expires) && !u.Expires.After(time.Now())
	return bindsClientID || limitsMethod || expiresNow || u.Tenant != old.Tenant
}

// losesPermissions reports whether u may be allowed less than old. Another role or rule may still allow the same.
func losesPermissions(old, u *userdb.User) bool {
	return allowsLess(old.Rules, u.Rules) || losesLink(old.Roles, u.Roles) || losesLink(old.Groups, u.Groups) || (u.ReadOnly && !old.ReadOnly)
}

// allowsLess reports whether a rule that allows is gone, or one that denies is new.
func allowsLess(old, next []userdb.Rule) bool {
	return slices.ContainsFunc(old, func(rule userdb.Rule) bool { return rule.Allow && !slices.Contains(next, rule) }) ||
		slices.ContainsFunc(next, func(rule userdb.Rule) bool { return !rule.Allow && !slices.Contains(old, rule) })
}

func losesLink(old, next []userdb.Link) bool {
	return slices.ContainsFunc(old, func(lost userdb.Link) bool {
		return !slices.ContainsFunc(next, func(l userdb.Link) bool { return l.Name == lost.Name })
	})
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
	return append(effects, apitypes.LoginsRestricted.Counting(im.restricted, ""), apitypes.PermissionsNarrowed.Counting(im.narrowed, ""))
}
