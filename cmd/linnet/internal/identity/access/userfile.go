package access

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/filewatch"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// userFile is a password file in use.
type userFile struct {
	path     string
	prefix   string // of its accounts
	file     *passwd.File
	lastGood filewatch.Filter         // see trackFiles; may be nil
	api      atomic.Pointer[apiUsers] // nil unless this is the general file
	ownText  atomic.Pointer[[]byte]   // the content in effect, without the API's users; nil until the file is read again
}

// generalFile returns nil if there is no general password file.
func (a *policy) generalFile() *userFile {
	if a.passwords == nil {
		return nil
	}
	return a.passwords.general
}

// manageUsers adds the operations for users. They follow the current policy.
func (a *Access) manageUsers(o *rest.Options) {
	o.UserFile = currentUsers{a}
	o.AddRoutes("user-database", func(host rest.Host) {
		a.api.Store(&host)
		host.ReviewUsers(func(username string) []string {
			p := a.current.Load()
			if p.generalFile() != nil {
				a.setUserRemoved(username, !p.generalFileKnows(username))
				p.endSessionsOfFileUser(username)
			}
			return p.reviewFileChange(username)
		})
		host.SetDeviceUsers(deviceUsers{a})
		userapi.API{
			DB: a.database.Load, Enabled: func() bool { return a.UserDatabase() != nil },
			Explain: func(ctx context.Context, q userdb.Request) (auth.Explanation, error) {
				return a.current.Load().test(ctx, q)
			},
		}.Register(host)
	})
}

// currentUsers serves names and passwords from the general password file and the API's own, or else from the user database.
type currentUsers struct{ a *Access }

func withUsers[T any](c currentUsers, f func(rest.UserFile) (T, error)) (none T, _ error) {
	switch p := c.a.current.Load(); {
	case p.generalFile() != nil:
		return f(fileUsers{p})
	case p.userDB != nil:
		return f(builtInUsers{p.userDB.DB})
	}
	return none, userapi.ErrNoUsers
}

// List returns all users.
func (c currentUsers) List() ([]apitypes.User, error) { return withUsers(c, rest.UserFile.List) }

// Find returns a user, or nil.
func (c currentUsers) Find(username string) (*apitypes.User, error) {
	return withUsers(c, func(users rest.UserFile) (*apitypes.User, error) {
		if finder, ok := users.(rest.UserFinder); ok {
			return finder.Find(username)
		}
		all, err := users.List()
		if i := slices.IndexFunc(all, func(u apitypes.User) bool { return u.Username == username }); i >= 0 {
			return &all[i], err
		}
		return nil, err
	})
}

// Set adds a user or changes a user's password.
func (c currentUsers) Set(username, password string) (replaced bool, err error) {
	return withUsers(c, func(users rest.UserFile) (bool, error) { return users.Set(username, password) })
}

// SetReadOnly is like Set, and also prohibits the user from publishing.
func (c currentUsers) SetReadOnly(username, password string) (replaced bool, err error) {
	return withUsers(c, func(users rest.UserFile) (bool, error) { return users.SetReadOnly(username, password) })
}

// Delete removes a user.
func (c currentUsers) Delete(username string) (found bool, err error) {
	return withUsers(c, func(users rest.UserFile) (bool, error) { return users.Delete(username) })
}

var _ rest.UserFinder = currentUsers{}
