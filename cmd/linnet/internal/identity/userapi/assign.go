package userapi

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

type roleAssignment struct {
	Role      string   `json:"role" minLength:"1"`
	Usernames []string `json:"usernames" minItems:"1" maxItems:"10000" nullable:"false" doc:"If one does not exist, nothing changes."`
	Remove    bool     `json:"remove,omitempty" doc:"Take the role away. Users keep it if they have it through a group."`
}

type assignmentResult struct {
	Changed int `json:"changed" doc:"The number of users that did not have the role, or with remove, that had it."`
}

type assignmentOutput struct {
	apitypes.Warnings
	Body assignmentResult
}

func (r *routes) assignRole(ctx context.Context, in *struct{ Body roleAssignment }) (*assignmentOutput, error) {
	a, out := &in.Body, new(assignmentOutput)
	var names nameList
	for _, name := range a.Usernames {
		names.add(name)
	}
	r.Audit(ctx, nameAttr(a.Role), slog.Bool("remove", a.Remove), names.attr())
	warnings, err := r.change(ctx, func(tx *userdb.Tx) error {
		if _, err := tx.Role(a.Role); err != nil {
			return err
		}
		for _, name := range a.Usernames {
			u, err := tx.User(name)
			if err == nil && setRole(u, a.Role, !a.Remove) {
				out.Body.Changed++
				err = tx.Put(u)
			}
			if err != nil {
				return err
			}
		}
		if !a.Remove {
			return nil
		}
		return rest.Confirm(ctx, apitypes.PermissionsNarrowed.Counting(int64(out.Body.Changed), ""))
	})
	if err != nil {
		return nil, err
	}
	out.Warnings = *warnings
	return out, nil
}

// setRole adds or removes one of a user's own roles, and reports whether that has changed anything.
func setRole(u *userdb.User, role string, has bool) bool {
	i := slices.IndexFunc(u.Roles, func(l userdb.Link) bool { return l.Name == role })
	switch {
	case has == (i >= 0):
		return false
	case has:
		u.Roles = append(slices.Clip(u.Roles), userdb.Link{Name: role})
	default:
		u.Roles = slices.Concat(u.Roles[:i], u.Roles[i+1:])
	}
	return true
}

// nameList names users in the audit log, as many as fit.
type nameList struct {
	text    []byte
	omitted int
}

const maximumAuditedNames = 8000 // bytes

func (l *nameList) add(name string) {
	if len(l.text)+len(name) >= maximumAuditedNames {
		l.omitted++
		return
	}
	l.text = append(append(l.text, ' '), name...)
}

func (l *nameList) attr() slog.Attr {
	text := string(l.text)
	if l.omitted > 0 {
		text += fmt.Sprintf(" and %d more", l.omitted)
	}
	return slog.String("usernames", strings.TrimPrefix(text, " "))
}
