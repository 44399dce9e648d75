package adapt

import (
	"errors"
	"fmt"
	"hash/maphash"
	"sync"

	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// UserFile lets the API list, add and delete the users of a password file, which was opened from path.
// A change takes effect at once. Call it once per file: the result serializes changes.
func UserFile(path string, file *passwd.File) rest.UserFile { return &userFile{path: path, file: file} }

type userFile struct {
	path string
	file *passwd.File

	mu sync.Mutex // serializes changes, each of which rewrites the file
}

// tagSeed keeps the ETag of a user from revealing anything about the password.
var tagSeed = maphash.MakeSeed()

// List returns the users.
func (u *userFile) List() ([]apitypes.User, error) {
	entries, err := passwd.List(u.path)
	if err != nil {
		return nil, err
	}
	hashes, err := passwd.Hashes(u.path)
	if err != nil {
		return nil, err
	}
	var all []apitypes.User
	for _, e := range entries {
		tag := fmt.Sprintf(`"%x"`, maphash.String(tagSeed, hashes[e.Username]))
		all = append(all, apitypes.User{Username: e.Username, Hash: string(e.Kind), ReadOnly: e.ReadOnly, ETag: tag})
	}
	return all, nil
}

// Set adds a user or replaces a password.
func (u *userFile) Set(username, password string) (replaced bool, err error) {
	return u.set(username, password, false)
}

// SetReadOnly is like Set, and also prohibits the user from publishing.
func (u *userFile) SetReadOnly(username, password string) (replaced bool, err error) {
	return u.set(username, password, true)
}

func (u *userFile) set(username, password string, readOnly bool) (replaced bool, err error) {
	if err := passwd.ValidUsername(username); err != nil {
		return false, err
	}
	encoded, err := passwd.Hash(passwd.Argon2id, []byte(password))
	if err != nil {
		return false, err
	}
	if readOnly {
		encoded = passwd.ReadOnly(encoded)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if replaced, err = passwd.Set(u.path, username, encoded); err != nil {
		return replaced, err
	}
	return replaced, u.file.Reload()
}

// Delete removes a user.
func (u *userFile) Delete(username string) (found bool, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	err = passwd.Delete(u.path, username)
	if errors.Is(err, passwd.ErrNoUser) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, u.file.Reload()
}
