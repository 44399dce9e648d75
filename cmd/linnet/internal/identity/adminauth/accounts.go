package adminauth

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// accounts returns the users in admin.users.
func accounts(c *config.Admin) (all []rest.Account, err error) {
	passwords, localPasswords, err := c.Credentials()
	if err != nil {
		return nil, err
	}
	for i, u := range c.Users {
		a := rest.Account{Name: u.Name, Password: cmp.Or(passwords[u.Name], localPasswords[u.Name]), Local: u.Loopback, Tenant: u.Tenant}
		for _, scope := range u.Scopes {
			a.Scopes = append(a.Scopes, apitypes.Scope(scope))
		}
		if len(a.Scopes) == 0 {
			a.Scopes = []apitypes.Scope{apitypes.ScopeAdmin}
		}
		if u.PasswordHash.Given() {
			if a.Password, err = u.PasswordHash.Reveal(); err == nil {
				a.Verify, err = parseHash(a.Password)
			}
			if err != nil {
				return nil, fmt.Errorf(`admin.users[%d].password_hash: %w; generate a hash with "linnet passwd hash"`, i, err)
			}
		}
		all = append(all, a)
	}
	return all, nil
}

func parseHash(encoded string) (verify func(password []byte) bool, err error) {
	if !strings.HasPrefix(encoded, "$") {
		return nil, errors.New("a password hash must begin with $")
	}
	stored, err := new(passwd.Format).Read(encoded, "")
	if err != nil {
		return nil, err
	}
	return stored.Matches, nil
}
