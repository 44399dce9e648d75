package access

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// builtInUsers lets the management API's routes for names and passwords work on the user database.
type builtInUsers struct{ db *userdb.DB }

var _ rest.UserFinder = builtInUsers{}

// Find returns a user, or nil.
func (d builtInUsers) Find(username string) (found *apitypes.User, err error) {
	u, err := d.db.User(username)
	if err == nil {
		found = new(summaryOf(u))
	} else if errors.Is(err, userdb.ErrNotFound) {
		err = nil
	}
	return found, err
}

func summaryOf(u *userdb.User) apitypes.User {
	kind, _, _ := strings.Cut(strings.TrimPrefix(u.PasswordHash, "$"), "$")
	return apitypes.User{Username: u.Name, Hash: kind, ReadOnly: u.ReadOnly, ETag: strconv.Quote(strconv.FormatUint(u.Version, 10))}
}

// List returns all users.
func (d builtInUsers) List() (users []apitypes.User, _ error) {
	for u, err := range d.db.Users(context.Background(), userdb.Query{}) {
		if err != nil {
			return nil, err
		}
		users = append(users, summaryOf(u))
	}
	return users, nil
}

// Set adds a user or changes a user's password.
func (d builtInUsers) Set(username, password string) (replaced bool, err error) {
	return d.set(username, password, false)
}

// SetReadOnly is like Set, and also prohibits the user from publishing.
func (d builtInUsers) SetReadOnly(username, password string) (replaced bool, err error) {
	return d.set(username, password, true)
}

func (d builtInUsers) set(username, password string, readOnly bool) (replaced bool, err error) {
	hash, err := userdb.HashPassword(password, d.db.PasswordHash(username))
	if err != nil {
		return false, err
	}
	err = d.update(func(tx *userdb.Tx) error {
		u, err := tx.User(username)
		if replaced = err == nil; errors.Is(err, userdb.ErrNotFound) {
			u = &userdb.User{Name: username}
		} else if err != nil {
			return err
		}
		u.PasswordHash, u.ReadOnly = hash, u.ReadOnly || readOnly
		return tx.Put(u)
	})
	return replaced, err
}

// Delete removes a user.
func (d builtInUsers) Delete(username string) (found bool, err error) {
	err = d.update(func(tx *userdb.Tx) error { return tx.Delete(userdb.KindUser, username) })
	if errors.Is(err, userdb.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// update returns when a change applies to the connected clients.
func (d builtInUsers) update(f func(*userdb.Tx) error) error {
	if err := d.db.Update(context.Background(), f); err != nil {
		return err
	}
	return d.db.Applied(context.Background())
}
