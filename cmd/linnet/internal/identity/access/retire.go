package access

import (
	"context"
	"errors"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// deviceUsers removes the logins of retired devices from the user database, or else from the general password file.
type deviceUsers struct{ a *Access }

// Plan recommends disabling a user whose name could still log in after a deletion.
func (d deviceUsers) Plan(plan *apitypes.RetirementPlan, tenant string) error {
	p := d.a.current.Load()
	u, err := p.databaseUser(plan.Username)
	if err != nil {
		return err
	}
	if u != nil && u.Tenant != "" && u.Tenant != tenant {
		plan.Warnings = append(plan.Warnings, "the user with this name now belongs to tenant "+u.Tenant+", so it is left alone")
		return nil
	}
	if u != nil && u.Tenant != tenant {
		plan.Shared = true
		plan.Warnings = append(plan.Warnings, "the user does not belong to the device's tenant, so others may depend on it")
	}
	isFileUser := u == nil && p.generalFileKnows(plan.Username)
	if line, isDefined := p.definedUsers()[plan.Username]; isFileUser && isDefined {
		isFileUser = false
		plan.Warnings = append(plan.Warnings, "the user is defined in "+line.place+"; remove it there, or ban it")
	}
	remaining := p.loginsAfterDeletion(plan.Username, u, isFileUser)
	plan.Warnings = append(plan.Warnings, remaining...)
	if u != nil || isFileUser {
		plan.UserActions = append(plan.UserActions, apitypes.UserDelete)
	}
	canAddDisabled := p.userDB != nil && tenant == "" // another tenant may use the name too
	if u != nil || (canAddDisabled && len(remaining) > 0) {
		plan.UserActions = append(plan.UserActions, apitypes.UserDisable)
	}
	if len(remaining) > 0 {
		slices.Reverse(plan.UserActions)
	}
	if u != nil {
		for _, c := range u.Certificates {
			plan.Certificates = append(plan.Certificates, c.Serial)
		}
	}
	return nil
}

// loginsAfterDeletion describes how a name can log in once the user database, or the general password file, no longer has it.
// u is the database's user, or nil.
func (a *policy) loginsAfterDeletion(username string, u *userdb.User, fromFile bool) (ways []string) {
	if (u == nil || hasTenantSuffix(u)) && a.acceptsUnlistedCertificates() {
		ways = append(ways, "without this user, a certificate with its name from another CA can log in again; keep the user disabled, or revoke the certificate at that CA")
	}
	remains := func(key string, l *config.Listener) bool {
		return !fromFile || key != "password_file" || l.PasswordFile != ""
	}
	if backend := a.backendWithUser(username, true, remains); backend != "" {
		ways = append(ways, "without this user, its name can still log in through "+backend+"; keep the user disabled, or remove it there")
	}
	return ways
}

// Retire implements rest.DeviceUsers.
func (d deviceUsers) Retire(ctx context.Context, r *apitypes.Retirement) (warnings []string, err error) {
	p := d.a.current.Load()
	u, err := p.databaseUser(r.Username)
	switch {
	case err != nil:
		return nil, err
	case u == nil && r.User == apitypes.UserDelete:
		_, err = currentUsers(d).Delete(r.Username)
		p.endSessionsOfFileUser(r.Username)
		return p.loginsAfterDeletion(r.Username, nil, true), err
	case p.userDB == nil:
		return nil, errors.New("the user database has just been turned off; try again")
	}
	err = p.userDB.Update(ctx, func(tx *userdb.Tx) error {
		err := retireIn(tx, r)
		warnings = tx.Warnings()
		return err
	})
	if err != nil {
		return nil, err
	}
	return warnings, p.userDB.Applied(ctx)
}

func retireIn(tx *userdb.Tx, r *apitypes.Retirement) error {
	if r.User == apitypes.UserDelete {
		return tx.Delete(userdb.KindUser, r.Username)
	}
	u, err := tx.User(r.Username)
	if errors.Is(err, userdb.ErrNotFound) {
		u = &userdb.User{Name: r.Username}
	} else if err != nil {
		return err
	}
	if r.User == apitypes.UserDisable {
		u.Disabled = true
		if err := tx.Put(u); err != nil {
			return err
		}
	}
	isRevoked := func(c userdb.Certificate) bool { return slices.Contains(r.Revoke, c.Serial) }
	return tx.SetCertificates(r.Username, slices.DeleteFunc(slices.Clone(u.Certificates), isRevoked))
}

// databaseUser returns nil if there is no such user, or no database.
func (a *policy) databaseUser(username string) (*userdb.User, error) {
	if a.userDB == nil {
		return nil, nil
	}
	u, err := a.userDB.User(username)
	if errors.Is(err, userdb.ErrNotFound) {
		return nil, nil
	}
	return u, err
}

func (a *policy) generalFileKnows(username string) bool {
	return a.generalFile() != nil && a.generalFile().file.Knows(username)
}

// setUserRemoved informs the list of clients, if the management API is running.
func (a *Access) setUserRemoved(username string, removed bool) {
	if host := a.api.Load(); host != nil {
		host.SetUserRemoved(username, removed)
	}
}

var _ rest.DeviceUsers = deviceUsers{}
