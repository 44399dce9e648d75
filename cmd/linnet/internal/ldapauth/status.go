package ldapauth

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"github.com/linnetmq/linnet/hooks/auth/directory"
)

// statusAttributes are read by isDisabled and passwordVersion. A server ignores the names that it does not know
// (RFC 4511, section 4.5.1.8).
var statusAttributes = []string{"userAccountControl", "nsAccountLock", "isEnabled", "pwdLastSet", "pwdChangedTime"}

// isDisabled recognizes the disabled accounts of Active Directory, 389 Directory Server and EMQX's schema.
func isDisabled(e *ldap.Entry) bool {
	// https://learn.microsoft.com/en-us/troubleshoot/windows-server/active-directory/useraccountcontrol-manipulate-account-properties
	const accountDisable = 2
	flags, _ := strconv.ParseInt(e.GetEqualFoldAttributeValue("userAccountControl"), 10, 64) // 0 if it is absent
	return flags&accountDisable != 0 || strings.EqualFold(e.GetEqualFoldAttributeValue("nsAccountLock"), "true") ||
		strings.EqualFold(e.GetEqualFoldAttributeValue("isEnabled"), "false")
}

// passwordVersion returns a value that changes with the password, if the server records that.
func passwordVersion(e *ldap.Entry) string {
	return e.GetEqualFoldAttributeValue("pwdLastSet") + e.GetEqualFoldAttributeValue("pwdChangedTime")
}

// bindRefusal returns the reason if an error concerns this user only (RFC 4511, appendix A.2), and otherwise "".
// The server's message is included, because Active Directory reports a locked or expired account only there.
func bindRefusal(err error) string {
	if !ldap.IsErrorAnyOf(err, ldap.LDAPResultInvalidCredentials, ldap.LDAPResultInappropriateAuthentication, ldap.LDAPResultConstraintViolation,
		ldap.LDAPResultUnwillingToPerform, ldap.LDAPResultInsufficientAccessRights, ldap.LDAPResultNoSuchObject) {
		return ""
	}
	return "incorrect password, or locked account: " + strings.TrimRight(err.Error(), ": \x00")
}

// searchError adds the remedy to a failed search, and marks the errors that do not mean an outage.
func searchError(base string, err error) error {
	switch {
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultNoSuchObject, ldap.LDAPResultReferral):
		return fmt.Errorf("%q does not exist on this server, or bind_dn may not search it: %w", base, err)
	case ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultTimeLimitExceeded, ldap.LDAPResultAdminLimitExceeded):
		return fmt.Errorf("%w: the search under %q exceeds a limit of the server; narrow the filter: %w", directory.ErrNoAnswer, base, err)
	}
	return fmt.Errorf("search under %q: %w", base, err)
}
