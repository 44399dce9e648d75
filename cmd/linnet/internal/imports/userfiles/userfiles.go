// Package userfiles converts password files, ACL files and EMQX's built-in database to an import for the user
// database. It reads files and writes JSON Lines, and does not connect to a broker.
package userfiles

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

// Import is the result of a conversion. It must be merged into the database, because its objects have only the
// fields that the files specify.
type Import struct {
	// Notes tell the operator where decisions may differ afterward.
	Notes []string
	// Roles hold the rules that name no user. They replace the rules of the stored roles with the same names.
	Roles []userdb.Role

	shared []map[string]any         // the lines for roles, groups and settings
	hashes map[string]string        // by username, as in a password file
	rules  map[string][]userdb.Rule // by username

	passwords map[string]string // by username, for the hashes that the conversion has generated
}

// PasswordFile converts a password file.
func PasswordFile(path string) (*Import, error) {
	hashes, err := passwd.Hashes(path)
	if err != nil {
		return nil, err
	}
	im := &Import{hashes: hashes}
	return im, im.validate(path)
}

// ACLFile converts an ACL file in any format, for a database with the given settings.
func ACLFile(path string, settings *userdb.Settings) (*Import, error) {
	file, err := auth.OpenACLFile(path)
	if err != nil {
		return nil, err
	}
	im := new(Import)
	return im, im.addACL(file, settings)
}

// Files converts a password file and, unless aclFile is empty, an ACL file. It writes JSON Lines, and returns the notes.
func Files(out io.Writer, passwordFile, aclFile string, settings *userdb.Settings) (notes []string, err error) {
	im, err := PasswordFile(passwordFile)
	if err != nil {
		return nil, err
	}
	if hashes := im.hashes; aclFile != "" {
		if im, err = ACLFile(aclFile, settings); err != nil {
			return nil, err
		}
		im.hashes = hashes
	}
	return im.Notes, im.Encode(out)
}

// EMQX converts the built-in database in an export of EMQX; see migrate.ReadEMQXDatabase.
func EMQX(paths, environ []string, settings *userdb.Settings) (*Import, error) {
	db, err := migrate.ReadEMQXDatabase(paths, environ)
	if err != nil {
		return nil, err
	}
	file, err := auth.ParseACL("EMQX's built-in database", []byte(db.ACL))
	if err != nil {
		return nil, err
	}
	im := &Import{Notes: db.Notes, hashes: db.Hashes, passwords: db.Passwords}
	return im, im.addACL(file, settings)
}

// HasNewHashes reports whether the conversion has hashed passwords.
func (im *Import) HasNewHashes() bool { return len(im.passwords) > 0 }

// KeepHashes replaces such hashes with those in an export of the database, if they match.
func (im *Import) KeepHashes(export io.Reader) error {
	for lines := json.NewDecoder(export); ; {
		var line struct{ User userdb.User }
		err := lines.Decode(&line)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the stored users: %w", err)
		}
		password, ok := im.passwords[line.User.Name]
		if ok && userdb.Matches(password, line.User.PasswordHash) {
			im.hashes[line.User.Name] = line.User.PasswordHash
		}
	}
}

// usernames returns the sorted names of all users.
func (im *Import) usernames() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(im.hashes)), maps.Keys(im.rules))
	slices.Sort(names)
	return slices.Compact(names)
}

// validate checks the limits of the database here, because the broker's error would name a line of the converted text.
func (im *Import) validate(source string) error {
	for _, name := range im.usernames() {
		if err := userdb.Validate(&userdb.User{Name: name, Rules: im.rules[name]}); err != nil {
			return fmt.Errorf("%s: user %.100q: %w", source, name, err)
		}
	}
	return nil
}

// Encode writes the import as JSON Lines.
func (im *Import) Encode(out io.Writer) error {
	encoder := json.NewEncoder(out)
	for _, line := range im.shared {
		if err := encoder.Encode(line); err != nil {
			return err
		}
	}
	for _, name := range im.usernames() {
		u := userdb.UserOfPasswordFile(name, im.hashes[name])
		u.Rules = im.rules[name]
		if err := encoder.Encode(map[string]any{"user": u}); err != nil {
			return err
		}
	}
	return nil
}
