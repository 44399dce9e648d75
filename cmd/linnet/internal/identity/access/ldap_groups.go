package access

import (
	"fmt"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/ldapauth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// missingGroupAlarms reports the groups in access.ldap.groups that the directory does not have.
func missingGroupAlarms(d *directory.Source) (all []apitypes.Alarm) {
	for _, g := range ldapauth.MissingGroups(d) {
		text := fmt.Sprintf("the LDAP group %q does not exist or cannot be read, so its roles and their deny rules may apply to nobody", g.DN)
		if g.MovedTo != "" {
			text = fmt.Sprintf("the LDAP group %q is now %q; its roles still apply", g.DN, g.MovedTo)
		}
		all = append(all, apitypes.Alarm{Name: "ldap_group", Subject: g.DN, Text: text, Help: "correct access.ldap.groups, or allow bind_dn to read the group"})
	}
	return all
}
