package access

import (
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/rest"
)

// userFile is a password file in use.
type userFile struct {
	path    string
	file    *passwd.File
	managed rest.UserFile // as the management API changes it
}

// users is the general password file or else the user database, nil if there is neither.
func (a *Access) users() rest.UserFile {
	switch {
	case a.passwords != nil && a.passwords.general != nil:
		file := a.passwords.general.managed
		if setter, ok := file.(restext.ReadOnlySetter); ok && a.userDB != nil {
			return fileAndDatabase{file, setter, builtInUsers{a.userDB.DB, a}}
		}
		return file
	case a.userDB != nil:
		return builtInUsers{a.userDB.DB, a}
	}
	return nil
}
