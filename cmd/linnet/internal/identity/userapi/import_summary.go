package userapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
)

// errDryRun rolls back an import that has succeeded.
var errDryRun = errors.New("dry run")

// unusableHash saves a dry run from hashing passwords. It matches none.
var unusableHash = "$7$101$" + strings.Repeat("A", 16) + "$" + strings.Repeat("A", 86) + "=="

// summarize records what writing a user changes. It refuses the changes that are almost always mistakes.
func (im *importer) summarize(u *userdb.User) error {
	old, err := im.tx.User(u.Name)
	switch {
	case errors.Is(err, userdb.ErrNotFound):
		im.count("added", u)
		if !u.HasOwnPermissions() {
			im.unpermitted++
		}
		return im.checkNewName(u.Name)
	case err != nil: // a damaged user can be replaced, and the write reports a failed store
		old = u
	case old.Tenant != "" && u.Tenant != old.Tenant && !im.moveUsers:
		return fmt.Errorf("user %.200q belongs to tenant %s, and would leave it; use another name, or allow this with --move-users (move_users in the API)", u.Name, old.Tenant)
	}
	if im.merge {
		im.count("updated", u)
	} else {
		im.count("replaced", u)
	}
	if restrictsLogin(old, u) {
		im.restricted++
	}
	if losesPermissions(old, u) {
		im.narrowed++
	}
	for _, change := range userChanges(old, u) {
		im.count(change, u)
	}
	return nil
}

// userChanges describes how u differs from old, for the summary of an import and for the audit log.
func userChanges(old, u *userdb.User) (changes []string) {
	for _, c := range []struct {
		change  string
		applies bool
	}{
		{passwordChanged, u.PasswordHash != old.PasswordHash && u.PasswordHash != ""},
		{passwordRemoved, u.PasswordHash != old.PasswordHash && u.PasswordHash == ""},
		{userDisabled, u.Disabled && !old.Disabled},
		{userEnabled, !u.Disabled && old.Disabled},
		{"restrictions changed", !u.Expires.Equal(old.Expires) || u.ReadOnly != old.ReadOnly || u.ClientID != old.ClientID},
		{"permissions changed", !slices.Equal(u.Rules, old.Rules) || !slices.Equal(u.Roles, old.Roles) || !slices.Equal(u.Groups, old.Groups)},
		{"tenant changed", u.Tenant != old.Tenant},
		{"made operator", u.Operator && !old.Operator},
	} {
		if c.applies {
			changes = append(changes, c.change)
		}
	}
	return changes
}

// checkNewName looks for stray spaces, with which a row would miss the user that it is meant for.
func (im *importer) checkNewName(name string) error {
	trimmed := strings.TrimSpace(name)
	if trimmed == name {
		return nil
	}
	if other, err := im.tx.User(trimmed); err == nil && other.Version != im.tx.Version() { // an export may have both
		return fmt.Errorf("username: %.200q differs from the existing user %.200q only by spaces; remove them", name, trimmed)
	}
	im.tx.Warnf("user %.200q has a space at the beginning or end of its name, which clients must send too", name)
	return nil
}

func (im *importer) count(change string, u *userdb.User) {
	const examples = 5
	s := &im.summary
	i := slices.IndexFunc(s.Changes, func(c userdb.UserChanges) bool { return c.Change == change })
	if i < 0 {
		i, s.Changes = len(s.Changes), append(s.Changes, userdb.UserChanges{Change: change})
	}
	c := &s.Changes[i]
	if c.Users++; c.Users <= examples {
		c.Examples = append(c.Examples, u.Name)
	}
}

func (im *importer) result() userdb.ImportSummary {
	s, done := im.summary, im.tx.Progress()
	s.Created, s.Replaced, s.DryRun, s.Warnings = done.Created, done.Replaced, im.dryRun, im.tx.Warnings()
	if im.unpermitted > 0 { // Warnf would omit this warning after several others
		s.Warnings = slices.Concat(s.Warnings, []string{fmt.Sprintf("new users without permissions of their own: %d; by default, they can neither publish nor subscribe. "+
			"Grant permissions with linnet users add-rule or linnet users set --add-role, or import an ACL file with linnet users import --format acl", im.unpermitted)})
	}
	return s
}
