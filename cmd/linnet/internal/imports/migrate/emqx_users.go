package migrate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/internal/textfile"
)

// EMQXDatabase is the content of EMQX's built-in database.
type EMQXDatabase struct {
	Hashes    map[string]string // by username, as in a password file
	Passwords map[string]string // of the users whose password EMQX has in clear text
	ACL       string            // an acl.conf, which begins with rules for the superusers
	Notes     []string          // what else affects EMQX's decisions
}

// ReadEMQXDatabase reads the archive of "emqx ctl data export", and the other files that "config import emqx" accepts.
// It returns the users and the rules if the configuration enables them.
func ReadEMQXDatabase(names, environ []string) (*EMQXDatabase, error) {
	var files []emqxFile
	for _, name := range names {
		text, err := textfile.ReadUnchecked(name)
		if err != nil {
			return nil, err
		}
		files = append(files, emqxFile{name, text})
	}
	if !slices.ContainsFunc(files, func(f emqxFile) bool { return isExport(f.text) }) {
		return nil, errors.New("none of the files is an export of EMQX; " + exportHint)
	}
	im, err := readEMQX(files, environ, "")
	if err != nil {
		return nil, err
	}
	db := &EMQXDatabase{Hashes: map[string]string{}, Passwords: map[string]string{}}
	users, rules := db.find(im, "authentication", "backend"), db.find(im, "authorization.sources", "type")
	if users == nil && rules == nil {
		return nil, errors.New("these files do not enable EMQX's built-in database; also pass emqx.conf or the Compose file")
	}
	if users != nil {
		im.errs = append(im.errs, db.readUsers(im, users))
	}
	if rules != nil {
		text, err := im.builtInACL()
		db.ACL, im.errs = db.ACL+text, append(im.errs, err)
	}
	if im.noMatch(im.root.Get("authorization")) == "allow" {
		db.Notes = append(db.Notes, "EMQX allows the requests that no rule matches; for the same result, set access.order.otherwise to allow")
	}
	return db, errors.Join(im.errs...)
}

// find returns the built-in database in a list of backends, or nil, and notes the other backends.
func (db *EMQXDatabase) find(im *emqxImporter, list, kindKey string) (found *hocon.Node) {
	for _, n := range im.root.Get(list).List() {
		switch kind := n.Get(kindKey).Text(n.Get("mechanism").Text("file")); {
		case !im.enabled(n):
		case kind == "built_in_database" && n.Get("mechanism").Text("") != "scram":
			found = n
		default:
			db.Notes = append(db.Notes, fmt.Sprintf("%s: this %s backend in %s is not imported; see linnet config import emqx", n.At(), kind, list))
		}
	}
	if found == nil {
		db.Notes = append(db.Notes, list+" does not list the built-in database, so that part is not imported; if emqx.conf does, pass it too")
	}
	return found
}

func (db *EMQXDatabase) readUsers(im *emqxImporter, n *hocon.Node) error {
	if by := n.Get("user_id_type"); im.choice(by, "username", "clientid") == "clientid" {
		return fmt.Errorf("%s: the user database identifies users by username, not by client ID; use linnet config import emqx", describeSetting(by))
	}
	format, salted, err := im.hashFormat(n)
	if err != nil {
		return err
	}
	users, _, err := im.readUsers(n)
	if err != nil {
		return err
	}
	var superusers []string
	for name, u := range users {
		if db.Hashes[name], err = u.line(&format, salted, len(users) <= maxSlowHashes); err != nil {
			return fmt.Errorf("user %q: %w", name, err)
		}
		if password := u.resolve(&format, salted).password; password != "" {
			db.Passwords[name] = password
		}
		if u.super {
			superusers = append(superusers, name)
		}
	}
	if db.ACL = superuserRules(superusers); len(superusers) > 0 {
		db.Notes = append(db.Notes, "superusers get rules that allow all topics, which apply to their usernames regardless of how a client is authenticated")
	}
	return nil
}
