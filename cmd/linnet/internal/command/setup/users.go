package setup

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
)

// passwordPlaceholder stands for a password that setup did not generate.
const passwordPlaceholder = "PASSWORD"

// findUsers detects a user database that was turned on while the broker ran without a file. Setup then creates no
// user: the broker would not import an initial one, and would give one in a password file no permissions.
func (s *setup) findUsers(given func(flag string) bool) error {
	dir := config.FindData()
	if defaults, err := migrate.Load("", os.Environ()); err == nil && s.dataDirLine() == "" {
		dir = defaults.DataDir
	}
	changes, _ := datadir.ChangesIn(dir).Load() // the check of the new configuration reports an error
	s.hasUsers = slices.ContainsFunc(changes, func(c config.StoredChange) bool {
		return c.Key == "access."+config.UserDatabase && strings.TrimSpace(c.Text) == "true"
	})
	if s.inUse = datadir.Exists(dir, datadir.StoreDir); changes.CheckNoListeners() != nil {
		return fmt.Errorf("the broker in %s already has listeners that were changed at run time, which a new file could conflict with; "+
			"add others with linnet listeners add, or discard them with linnet config reset listeners", dir)
	}
	if !s.hasUsers {
		return nil
	}
	if given("user") || given("password-file") {
		return cli.Usagef("the broker in %s already has a user database; omit --user and --password-file, and add users with linnet users add", dir)
	}
	s.user, s.userDatabase = "NAME", true
	cli.Eprintf(s.std.Err, "The broker in %s already has a user database. Its users keep their passwords, and setup adds none.\n\n", dir)
	if s.inUse = true; !given("plain") {
		s.plain = true
		cli.Eprintf(s.std.Err, "Its devices may be using the unencrypted ports 1883 and 8083, so these stay open unless you decline, or pass --plain=false.\n\n")
	}
	return nil
}

// validateUser checks that the chosen backend accepts the first user's name.
func (s *setup) validateUser() error {
	if s.userDatabase {
		return userdb.ValidUsername(s.user)
	}
	return passwd.ValidUsername(s.user)
}

// accessSettings returns the lines of the configuration's access section.
func (s *setup) accessSettings() string {
	const database = "  # Manage users in the dashboard, or with linnet users.\n  user_database: true\n"
	if s.hasUsers {
		return database
	}
	if s.userDatabase {
		return database + "  # Imported once, into an empty database. Later changes to this file have no effect.\n" +
			"  initial_users_file: " + config.Quote(s.path(initialUsersFile)) + "\n"
	}
	return "  # Add users with linnet passwd add FILE NAME; use --read-only for a user who cannot publish.\n" +
		"  password_file: " + config.Quote(s.path(usersFile)) + "\n"
}

// makeUser adds the first user, unless an earlier run did. It returns the password to show in the instructions,
// or a placeholder.
func (s *setup) makeUser() (shown string, err error) {
	if s.hasUsers {
		return passwordPlaceholder, nil
	}
	file, store := s.path(usersFile), s.addToPasswordFile
	if s.userDatabase {
		file, store = s.path(initialUsersFile), s.writeInitialUser
	}
	if exists(file) {
		if s.userDatabase {
			return passwordPlaceholder, s.std.Print(fmt.Sprintf("%s already exists and was not changed. If it lacks user %s, use linnet users add.\n", file, s.user))
		}
		entries, err := passwd.List(file)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(entries, func(e passwd.Entry) bool { return e.Username == s.user }) {
			return passwordPlaceholder, s.std.Print("User " + s.user + " already exists in " + file + "; the password was not changed.\n")
		}
	}
	password := s.password
	if password == "" {
		password = strings.ToLower(rand.Text()[:12]) // 60 bits behind a slow hash, and short enough for a phone
	}
	hash, err := passwd.Hash(passwd.Argon2id, []byte(password))
	if err == nil {
		err = store(hash)
	}
	if err != nil || s.password != "" {
		return passwordPlaceholder, err
	}
	// Show it now, since a later step may fail and it is stored only as a hash.
	return password, s.std.Print("The password for " + s.user + " is " + password + "\n")
}

func (s *setup) addToPasswordFile(hash string) error {
	if _, err := passwd.Set(s.path(usersFile), s.user, hash); err != nil {
		return err
	}
	return s.std.Print(s.path(usersFile) + "\n")
}

// writeInitialUser writes a file for the broker to import. Setup cannot write to the store, which an installed
// service has open and which belongs to another account.
func (s *setup) writeInitialUser(hash string) error {
	line, err := json.Marshal(map[string]userdb.User{"user": {
		Name: s.user, PasswordHash: hash, Rules: []userdb.Rule{{Allow: true, Action: userdb.All, Topic: "#"}},
	}})
	if err != nil {
		return err
	}
	return s.write(initialUsersFile, string(line)+"\n")
}
