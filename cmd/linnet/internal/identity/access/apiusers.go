package access

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userapi"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/internal/passwdfile"
	"github.com/linnetmq/linnet/internal/wholefile"
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Each login has one owner. The operator's password file is never written, and the API changes no user that it defines. The API's
// own users are in a second password file, in the data directory. If both have a name, the API's entry applies.

// apiUsers is that second file.
type apiUsers struct {
	path string

	mu   sync.Mutex                 // one change at a time
	save func(content []byte) error // returns once the content is durable, and in the file
}

func newAPIUsers(cfg *config.Config) *apiUsers {
	path := filepath.Join(cfg.DataDir, datadir.APIUsersFile)
	return &apiUsers{path: path, save: func(content []byte) error { return wholefile.Replace(path, content, wholefile.Own) }}
}

// SaveUsersWith replaces the function that writes datadir.APIUsersFile. A cluster replicates the content first.
func (a *Access) SaveUsersWith(save func(content []byte) error) {
	a.apiUsers.mu.Lock()
	defer a.apiUsers.mu.Unlock()
	a.apiUsers.save = save
}

// hashes returns the encoded hashes by username.
func (u *apiUsers) hashes() (map[string]string, error) {
	hashes, err := passwd.Hashes(u.path)
	if errors.Is(err, fs.ErrNotExist) {
		return map[string]string{}, nil
	}
	return hashes, err
}

func linesOf(hashes map[string]string) (text []byte) {
	for _, name := range slices.Sorted(maps.Keys(hashes)) {
		text = fmt.Appendf(text, "%s:%s\n", name, hashes[name])
	}
	return text
}

// saveLocked replaces all users. The caller holds u.mu.
func (u *apiUsers) saveLocked(hashes map[string]string) error {
	return u.save(append([]byte("# The users of the management API. Do not edit.\n"), linesOf(hashes)...))
}

// clearLocked deletes all users. The caller holds u.mu.
func (u *apiUsers) clearLocked() error {
	if hashes, err := u.hashes(); len(hashes) == 0 {
		return err
	}
	return u.saveLocked(nil)
}

// changeAPIUsers saves an edit, and puts it into effect. It saves even if nothing differs, so that only a current leader reports
// that a user does not exist.
func (a *policy) changeAPIUsers(edit func(hashes map[string]string) error) error {
	a.apiUsers.mu.Lock()
	defer a.apiUsers.mu.Unlock()
	hashes, err := a.apiUsers.hashes()
	if err == nil {
		err = edit(hashes)
	}
	if err == nil {
		err = a.apiUsers.saveLocked(hashes)
	}
	if general := a.current.Load().generalFile(); err == nil && general != nil {
		err = general.file.Reload()
	}
	return err
}

// ClearAPIUsers deletes the users that the API has added to the password file.
func (a *Access) ClearAPIUsers() error {
	if hashes, err := a.apiUsers.hashes(); len(hashes) == 0 {
		return err
	}
	return a.current.Load().changeAPIUsers(func(hashes map[string]string) error {
		clear(hashes)
		return nil
	})
}

// attachAPIUsers makes the API's users part of the general password file, and of no other.
func (a *policy) attachAPIUsers() {
	if a.passwords == nil {
		return
	}
	for _, u := range a.passwords.all {
		if u != a.generalFile() || !u.isRegular() {
			u.api.Store(nil)
		} else if u.api.Swap(a.apiUsers) == nil {
			_ = u.file.Reload() // it has just been read, and a check reports a damaged file of the API
		}
	}
}

// isRegular is false for a pipe, which can be read only once.
func (u *userFile) isRegular() bool {
	info, err := os.Stat(u.path)
	return err != nil || info.Mode().IsRegular()
}

// filter is the filewatch.Filter that returns the content in effect: the last good one of the file, with the API's users.
func (u *userFile) filter(content []byte, validate func([]byte) error) ([]byte, error) {
	content, err := u.lastGood.Apply(content, validate)
	api := u.api.Load()
	if err != nil || api == nil {
		return content, err
	}
	hashes, err := api.hashes()
	if err != nil {
		return nil, err
	}
	if err := validate(content); err != nil {
		return nil, err
	}
	u.ownText.Store(&content)
	return withUsersOf(content, hashes), nil
}

// withUsersOf returns a password file in which the given users replace or follow its own.
func withUsersOf(content []byte, hashes map[string]string) (text []byte) {
	if len(hashes) == 0 {
		return content
	}
	for line := range bytes.Lines(content) {
		if name, _, _ := bytes.Cut(line, []byte(":")); hashes[string(name)] == "" {
			text = append(text, line...)
		}
	}
	return slices.Concat(text, []byte("\n"), linesOf(hashes))
}

// fileLine is a user in the operator's file.
type fileLine struct{ place, hash string }

// definedUsers returns the users that the general password file defines, by name.
func (a *policy) definedUsers() map[string]fileLine {
	all, u := map[string]fileLine{}, a.generalFile()
	if u == nil || u.ownText.Load() == nil {
		return all
	}
	path := a.config.OwnPath(u.path)
	_, _ = passwdfile.Parse(*u.ownText.Load(), func(line int, username, encoded string) error { // it is valid
		all[username] = fileLine{fmt.Sprintf("%s:%d", path, line), encoded}
		return nil
	})
	return all
}

// conflicts describes the lines of the password file that have no effect, because the API has another password for their user.
func (a *policy) conflicts() (all []string) {
	hashes, _ := a.apiUsers.hashes() // reading the password file reports it
	if len(hashes) == 0 {
		return nil
	}
	defined := a.definedUsers()
	for _, name := range slices.Sorted(maps.Keys(hashes)) {
		if line, found := defined[name]; found && line.hash != hashes[name] {
			all = append(all, fmt.Sprintf("%s: this line has no effect, because the user %q belongs to the API; remove the line", line.place, name))
		}
	}
	return all
}

func (a *policy) logConflicts() {
	for _, conflict := range a.conflicts() {
		a.log.Error("a user is defined twice", "err", conflict)
	}
}

// CompareAPIUsers lists the API's users as differences from the password file of a configuration.
func CompareAPIUsers(cfg *config.Config) (d config.Drift) {
	path := cfg.OwnPath(cfg.Access.PasswordFile)
	hashes, _ := newAPIUsers(cfg).hashes() // a check reports it
	if path == "" || len(hashes) == 0 {
		return d
	}
	inFile, _ := passwd.Hashes(path) // the comparison of that file reports it
	for _, name := range slices.Sorted(maps.Keys(hashes)) {
		found := config.Difference{ID: "users/" + name, Path: path, RunTime: config.ValuePresent, File: config.ValueAbsent}
		if inFile[name] != "" {
			found = config.Difference{ID: found.ID, Field: "password", Path: path, RunTime: config.ValueHidden, File: config.ValueHidden}
		}
		if inFile[name] != hashes[name] {
			d.Differences = append(d.Differences, found)
		}
	}
	return d
}

// fileUsers is the rest.UserFile of a broker with a general password file.
type fileUsers struct{ *policy }

// List returns the users of the file, and then those of the API.
func (f fileUsers) List() ([]apitypes.User, error) {
	u := f.generalFile()
	inFile, err := adapt.UserFile(u.path, u.file).List()
	if err != nil {
		return nil, err
	}
	ofAPI, err := adapt.UserFile(f.apiUsers.path, u.file).List()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	defined, isOfAPI := f.definedUsers(), map[string]bool{}
	for _, user := range ofAPI {
		isOfAPI[user.Username] = true
	}
	all := slices.Concat(slices.DeleteFunc(inFile, func(user apitypes.User) bool { return isOfAPI[user.Username] }), ofAPI)
	for i := range all {
		all[i].DefinedIn = defined[all[i].Username].place
	}
	return all, nil
}

// Set adds a user of the API, or changes its password.
func (f fileUsers) Set(username, password string) (replaced bool, err error) {
	return f.set(username, password, false)
}

// SetReadOnly is like Set, and also prohibits the user from publishing.
func (f fileUsers) SetReadOnly(username, password string) (replaced bool, err error) {
	return f.set(username, password, true)
}

func (f fileUsers) set(username, password string, readOnly bool) (replaced bool, err error) {
	if err := passwd.ValidUsername(username); err != nil {
		return false, err
	}
	current, _ := f.apiUsers.hashes()                 // change reports it
	hash, _, _ := strings.Cut(current[username], ":") // without the mark of passwd.ReadOnly
	encoded, err := userdb.HashPassword(password, hash)
	if err != nil {
		return false, err
	}
	if readOnly {
		encoded = passwd.ReadOnly(encoded)
	}
	err = f.change(func(hashes map[string]string, defined map[string]fileLine) error {
		replaced = hashes[username] != ""
		if line, found := defined[username]; found && !replaced {
			return errDefinedInFile(username, line)
		}
		hashes[username] = encoded
		return nil
	})
	return replaced, err
}

// Delete removes a user of the API. It fails while the file has the name too, whose line would then take effect.
func (f fileUsers) Delete(username string) (found bool, err error) {
	err = f.change(func(hashes map[string]string, defined map[string]fileLine) error {
		if line, inFile := defined[username]; inFile {
			return errDefinedInFile(username, line)
		}
		found = hashes[username] != ""
		delete(hashes, username)
		return nil
	})
	return found, err
}

func (f fileUsers) change(edit func(hashes map[string]string, defined map[string]fileLine) error) error {
	u := f.generalFile()
	if u.api.Load() == nil {
		return userapi.Conflict("the password file is not a regular file, so the API cannot add users to it")
	}
	if err := u.file.Reload(); err != nil {
		return userapi.Conflict("fix the password file first: " + err.Error())
	}
	return f.changeAPIUsers(func(hashes map[string]string) error { return edit(hashes, f.definedUsers()) })
}

func errDefinedInFile(username string, line fileLine) error {
	return userapi.Conflict(fmt.Sprintf("the user %q is defined in %s, which the broker never changes; edit that file, "+
		`lock the user out at once with "linnet bans add --username %s", or manage all users through the API with "linnet users convert"`,
		username, line.place, shellWord(username)))
}

// shellWord returns a placeholder for a name that a shell could misread.
func shellWord(name string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789@._-"
	if strings.Trim(name, plain) != "" {
		return "NAME"
	}
	return name
}

// wholePasswordFile returns the path of a file with all users of the general password file and of the API, until remove is called.
func (a *policy) wholePasswordFile() (path string, remove func(), err error) {
	u := a.generalFile()
	hashes, err := a.apiUsers.hashes()
	if len(hashes) == 0 || u.ownText.Load() == nil {
		return u.path, func() {}, err
	}
	path = a.apiUsers.path + ".partial-converted"
	remove = func() { _ = os.Remove(path) } // the next conversion replaces it
	return path, remove, wholefile.Replace(path, withUsersOf(*u.ownText.Load(), hashes), wholefile.Own)
}
