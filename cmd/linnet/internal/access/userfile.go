package access

import (
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/rest"
)

// userFile is a password file in use.
type userFile struct {
	path    string
	file    *passwd.File
	managed rest.UserFile // as the management API changes it
}

// users is the general password file, nil if there is none.
func (a *Access) users() rest.UserFile {
	if a.passwords == nil || a.passwords.general == nil {
		return nil
	}
	return a.passwords.general.managed
}
