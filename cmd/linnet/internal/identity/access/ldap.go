package access

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/ldapauth"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

const ldapUnencrypted = "access.ldap.url: passwords are sent to the server unencrypted; use ldaps://, or set start_tls"

// ldapWithRoles is the LDAP backend, extended by the roles that its groups are mapped to.
type ldapWithRoles struct {
	*directory.Source
	roles *userdb.ExternalRoles
}

// withRoles adds the roles to the LDAP backend, and returns any other backend unchanged.
func (a *policy) withRoles(d *directory.Source) (externalSource, error) {
	if d.Name() != "ldap" || !a.mapsLDAPGroups() {
		return d, nil
	}
	var names []string
	for _, g := range a.config.Access.LDAP.Groups {
		names = append(names, g.Roles...)
	}
	ldapauth.StoreGroupIDs(d, a.server)
	roles, err := a.userDB.ExternalRoles(names)
	if err != nil {
		return nil, errors.Join(err, d.Stop())
	}
	return &ldapWithRoles{d, roles}, nil
}

func (a *policy) mapsLDAPGroups() bool {
	return len(a.config.Access.LDAP.Groups) > 0 && a.userDB != nil
}

// Authorize decides by the attributes of the user's entry, and then by its roles.
func (s *ldapWithRoles) Authorize(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	v, err := s.Source.Authorize(ctx, r) // this also caches the user
	roles := s.Roles(r)
	if err != nil || v.Decision != mqtt.Pass || len(roles) == 0 || r.OtherUser {
		return v, err
	}
	d, err := s.roles.Decide(ctx, roles, r, false)
	return auth.Verdict{Decision: d.Result, Rule: d.Rule, Narrower: d.Narrower || v.Narrower}, err
}

// AuthorizeUnsubscribe applies the rules of the user's roles.
func (s *ldapWithRoles) AuthorizeUnsubscribe(ctx context.Context, r *auth.Request) auth.Verdict {
	roles := s.Roles(r)
	if len(roles) == 0 || r.OtherUser {
		return auth.Verdict{}
	}
	d, _ := s.roles.DecideUnsubscribe(ctx, roles, r) // it passes after an error
	return auth.Verdict{Decision: d.Result, Rule: d.Rule}
}

// Explain lists the rules that Authorize evaluates.
func (s *ldapWithRoles) Explain(r *auth.Request) []auth.Step {
	steps, roles := s.Source.Explain(r), s.Roles(r)
	if r.Action == auth.Connect || r.OtherUser || steps[len(steps)-1].Decision != mqtt.Pass {
		return steps
	}
	if len(roles) == 0 {
		return append(steps, auth.Step{Rule: "access.ldap.groups", Why: "the user is in none of these groups"})
	}
	d, err := s.roles.Decide(context.Background(), roles, r, true)
	if err != nil {
		return append(steps, auth.Step{Rule: s.Name(), Decision: mqtt.Deny, Why: err.Error()})
	}
	return append(steps, d.Steps...)
}

// missingRoleAlarms reports the roles in access.ldap.groups that do not exist.
func (a *policy) missingRoleAlarms() (all []apitypes.Alarm) {
	if a.ldapRoles == nil {
		return nil
	}
	for _, name := range a.ldapRoles.Missing() {
		all = append(all, apitypes.Alarm{
			Name: "ldap_role", Subject: name, Text: fmt.Sprintf("an LDAP group is mapped to the role %q, which does not exist", name),
			Help: "create the role, or correct access.ldap.groups",
		})
	}
	return all
}
