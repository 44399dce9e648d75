package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"

	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// UserFile is the password file for MQTT clients. It is safe for concurrent use.
type UserFile interface {
	// List returns all users in the order of the file.
	List() ([]apitypes.User, error)
	// Set adds a user or changes a user's password, effective immediately.
	Set(username, password string) (replaced bool, err error)
	// SetReadOnly is like Set, and also prohibits the user from publishing.
	SetReadOnly(username, password string) (replaced bool, err error)
	// Delete removes a user and closes the user's connections; found is false if there is no such user.
	Delete(username string) (found bool, err error)
}

type userList struct {
	Users []apitypes.User `json:"users" nullable:"false" doc:"With limit, sorted by name."`
	PageInfo
}

// UserInput identifies a user. It is exported for the same reason as PageInput.
type UserInput struct {
	Username string `path:"username" maxLength:"65535" doc:"Encode slashes as %2F."`
}

type setUserInput struct {
	UserInput
	Body struct {
		Password string `json:"password" minLength:"1" maxLength:"65535"`
		ReadOnly bool   `json:"read_only,omitempty" doc:"If true, prohibits the user from publishing. It grants no permissions."`
	}
}

type addUserInput struct {
	Body struct {
		Username string `json:"username" minLength:"1" maxLength:"65535"`
		Password string `json:"password" minLength:"1" maxLength:"65535" doc:"At least 8 characters."`
		ReadOnly bool   `json:"read_only,omitempty" doc:"If true, prohibits the user from publishing. It grants no permissions."`
	}
}

type setPasswordInput struct {
	UserInput
	Body struct {
		Password string `json:"password" minLength:"1" maxLength:"65535" doc:"At least 8 characters."`
	}
}

const (
	noUsers    = "this server has no password file; set access.password_file or access.user_database"
	noSuchUser = "there is no such user"

	minimumPasswordLength = 8
)

// userAPI implements the operations for the password file.
type userAPI struct {
	server   *mqtt.Server
	userFile UserFile
	review   func(username string) []string // see Host; may be nil
}

func (api *userAPI) register(a huma.API) {
	failures := []int{http.StatusNotImplemented}
	missing := []int{http.StatusNotImplemented, http.StatusNotFound}
	unchanged := []int{http.StatusNotImplemented, http.StatusNotFound, http.StatusConflict}
	user := &editable{version: func(ctx huma.Context) (string, error) {
		found, err := api.user(ctx.Param("username"))
		if found == nil {
			return "", err
		}
		return cmp.Or(strings.Trim(found.ETag, `"`), "exists"), nil
	}}
	register(a, operation{
		id: "listUsers", method: http.MethodGet, path: "/users", scope: apitypes.ScopeAdmin, tag: "users",
		summary: "List the users in the password file, or else those in the user database", errors: failures,
	}, api.listUsers)
	register(a, operation{
		id: "getUser", method: http.MethodGet, path: "/users/{username}", scope: apitypes.ScopeAdmin, tag: "users",
		summary: "Get a user", errors: missing, edits: user,
	}, api.getUser)
	register(a, operation{
		id: "addUser", method: http.MethodPost, path: "/users", scope: apitypes.ScopeAdmin, tag: "users",
		summary: "Add a user", status: http.StatusNoContent, errors: []int{http.StatusNotImplemented, http.StatusConflict},
	}, func(ctx context.Context, in *addUserInput) (*apitypes.Warnings, error) {
		user.mu.Lock()
		defer user.mu.Unlock()
		return api.changed(in.Body.Username, api.setPassword(ctx, in.Body.Username, in.Body.Password, false, in.Body.ReadOnly))
	})
	register(a, operation{
		id: "setPassword", method: http.MethodPut, path: "/users/{username}/password", scope: apitypes.ScopeAdmin, tag: "users", asks: true,
		summary: "Change a user's password", description: "Connections that logged in with the old password are closed.",
		status: http.StatusNoContent, errors: unchanged, edits: user,
	}, func(ctx context.Context, in *setPasswordInput) (*apitypes.Warnings, error) {
		return api.changed(in.Username, api.setPassword(ctx, in.Username, in.Body.Password, true, false))
	})
	register(a, operation{
		id: "setUser", method: http.MethodPut, path: "/users/{username}", scope: apitypes.ScopeAdmin, tag: "users", asks: true,
		summary: "Add a user, or change the password of an existing one",
		description: "Connections that logged in with the old password are closed. This operation accepts a password of any length; for passwords that " +
			"people choose, use addUser and setPassword.",
		status: http.StatusNoContent, errors: []int{http.StatusNotImplemented, http.StatusConflict}, edits: user,
	}, api.setUser)
	register(a, operation{
		id: "deleteUser", method: http.MethodDelete, path: "/users/{username}", scope: apitypes.ScopeAdmin, tag: "users", asks: true,
		summary: "Delete a user", description: "The user's connections are closed. The sessions remain and are available to the next user with this " +
			"username; to delete them, call deleteClients with username.",
		errors: unchanged, edits: user,
	}, api.deleteUser)
}

func (api *userAPI) listUsers(_ context.Context, in *OptionalPageInput) (*body[userList], error) {
	all, err := api.users()
	if err != nil {
		return nil, err
	}
	search := newSearch(in.Search)
	all = slices.DeleteFunc(slices.Clone(all), func(u apitypes.User) bool { return !search.in(u.Username) })
	page, info, err := pageOf(in, all, func(u *apitypes.User) string { return u.Username })
	return respond(userList{page, info}), err
}

// changed returns the response to a change.
func (api *userAPI) changed(username string, err error) (*apitypes.Warnings, error) {
	if err != nil || api.review == nil {
		return nil, err
	}
	return Warn(api.review(username)), nil
}

func (api *userAPI) users() ([]apitypes.User, error) {
	if api.userFile == nil {
		return nil, huma.Error501NotImplemented(noUsers)
	}
	users, err := api.userFile.List()
	return users, problemOf(err)
}

// user returns the user with the given name, or nil.
func (api *userAPI) user(name string) (*apitypes.User, error) {
	if finder, ok := api.userFile.(UserFinder); ok {
		found, err := finder.Find(name)
		return found, problemOf(err)
	}
	users, err := api.users()
	if i := slices.IndexFunc(users, func(u apitypes.User) bool { return u.Username == name }); i >= 0 && err == nil {
		return &users[i], nil
	}
	return nil, err
}

func (api *userAPI) getUser(_ context.Context, in *UserInput) (*body[apitypes.User], error) {
	found, err := api.user(in.Username)
	if found == nil {
		return nil, cmp.Or[error](err, huma.Error404NotFound(noSuchUser))
	}
	return respond(*found), nil
}

// setPassword sets a user's password; exists specifies whether the user must already exist or must be new.
// The length is checked here and not by the schema, whose error would echo the password.
func (api *userAPI) setPassword(ctx context.Context, name, password string, exists, readOnly bool) error {
	addAudit(ctx, slog.String("username", name))
	found, err := api.user(name)
	switch {
	case err != nil:
		return err
	case exists && found == nil:
		return huma.Error404NotFound(noSuchUser)
	case !exists && found != nil:
		return huma.Error409Conflict("this user already exists; choose another name, or change the user's password")
	case utf8.RuneCountInString(password) < minimumPasswordLength:
		return huma.Error422UnprocessableEntity(fmt.Sprintf("the password is too short; use at least %d characters", minimumPasswordLength))
	}
	_, err = api.set(ctx, name, password, readOnly)
	return problemOfUserChange(err)
}

// problemOfUserChange explains a password file that the broker may only read, as in /etc or in a Kubernetes Secret.
func problemOfUserChange(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syserr.EROFS) {
		return huma.Error409Conflict(fmt.Sprintf(`the broker cannot write to its password file (%v); edit the file with "linnet passwd", `+
			`or switch to the user database with "linnet users convert"`, err))
	}
	return problemOf(err)
}

func (api *userAPI) set(ctx context.Context, name, password string, readOnly bool) (replaced bool, err error) {
	if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) { return []apitypes.Effect{userDisconnections(api.server, name)}, nil }); err != nil {
		return false, err
	}
	if !readOnly {
		return api.userFile.Set(name, password)
	}
	addAudit(ctx, slog.Bool("read_only", true))
	return api.userFile.SetReadOnly(name, password)
}

func (api *userAPI) setUser(ctx context.Context, in *setUserInput) (*apitypes.Warnings, error) {
	addAudit(ctx, slog.String("username", in.Username))
	if api.userFile == nil {
		return nil, huma.Error501NotImplemented(noUsers)
	}
	replaced, err := api.set(ctx, in.Username, in.Body.Password, in.Body.ReadOnly)
	addAudit(ctx, slog.Bool("replaced", replaced))
	return api.changed(in.Username, problemOfUserChange(err))
}

func (api *userAPI) deleteUser(ctx context.Context, in *UserInput) (*apitypes.Warnings, error) {
	addAudit(ctx, slog.String("username", in.Username))
	if api.userFile == nil {
		return nil, huma.Error501NotImplemented(noUsers)
	}
	if err := confirmComputed(ctx, func() ([]apitypes.Effect, error) { return api.deletionEffects(ctx, in.Username) }); err != nil {
		return nil, err
	}
	found, err := api.userFile.Delete(in.Username)
	if err == nil && !found {
		return nil, huma.Error404NotFound(noSuchUser)
	}
	return api.changed(in.Username, problemOfUserChange(err))
}

func (api *userAPI) deletionEffects(ctx context.Context, name string) ([]apitypes.Effect, error) {
	switch found, err := api.user(name); {
	case found == nil:
		return nil, err
	case api.review == nil: // only the review ends the sessions
		return []apitypes.Effect{apitypes.UserDeleted.Of(name), userDisconnections(api.server, name)}, nil
	}
	return userDeletionEffects(ctx, api.server, name, "")
}

// UserFinder is a UserFile that can return one user, or nil, without listing all of them.
type UserFinder interface {
	Find(username string) (*apitypes.User, error)
}
