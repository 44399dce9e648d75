package migrate

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/limits"
	"github.com/linnetmq/linnet/internal/erlang"
	"github.com/linnetmq/linnet/internal/textfile"
)

// EMQX's built-in database has users, ACL rules and bans. The records are those of emqx_authn_mnesia.erl,
// emqx_authz_mnesia.erl and emqx_banned.erl.

// exportHint tells the user how to export the built-in database.
const exportHint = "run emqx ctl data export, and pass that archive to the import"

// emqxUser is a user of the built-in database, or of its bootstrap file.
type emqxUser struct {
	hash, salt string
	password   string // plain text; used instead of hash and salt
	super      bool
}

// hashFormat reads password_hash_algorithm.
func (im *emqxImporter) hashFormat(n *hocon.Node) (f passwd.Format, salted bool, err error) {
	a := n.Get("password_hash_algorithm")
	ours := strings.NewReplacer("sha256", "sha256", "sha512", "sha512", "sha", "sha1")
	saltPosition := im.choice(a.Get("salt_position"), "prefix", "suffix", "disable")
	f = passwd.Format{Hash: ours.Replace(a.Get("name").Text("sha256")), Salted: passwd.SaltBefore}
	if saltPosition == "suffix" {
		f.Salted = passwd.SaltBehind
	}
	if f.Hash == "pbkdf2" {
		f.Digest = ours.Replace(a.Get("mac_fun").Text(""))
		f.Rounds, _ = strconv.Atoi(a.Get("iterations").Text("")) // Check refuses 0
	}
	return f, saltPosition != "disable", f.Check()
}

// builtInUsers creates a password file.
func (im *emqxImporter) builtInUsers(n *hocon.Node) error {
	format, salted, err := im.hashFormat(n)
	if err != nil {
		return err
	}
	users, exported, err := im.readUsers(n)
	if err != nil {
		return err
	}
	if by := n.Get("user_id_type"); im.choice(by, "username", "clientid") == "clientid" {
		im.authn.byClientID = by
	}
	if err = im.writeUsers(users, &format, salted); err == nil && !exported {
		err = fmt.Errorf("%w: the users in its bootstrap_file, with their initial passwords. To include later changes, %s", errPartialImport, exportHint)
	}
	return err
}

// readUsers returns the users of the bootstrap file and of the export, and whether there is an export.
func (im *emqxImporter) readUsers(n *hocon.Node) (users map[string]emqxUser, exported bool, err error) {
	if users, err = im.bootstrapUsers(n); err != nil {
		return nil, false, err
	}
	records, exported := im.tables["emqx_authn_mnesia"]
	for _, r := range records {
		if len(r) < 5 {
			return nil, false, errors.New("the export contains users in an unknown format")
		}
		if group, name := erlang.Tagged(r[1]); string(group) == cmp.Or(im.authn.listener, "mqtt:global") && len(name) == 1 { // each chain has its own group
			users[textOf(name[0])] = emqxUser{hash: textOf(r[2]), salt: textOf(r[3]), super: r[4] == erlang.Atom("true")}
		}
	}
	if !exported && len(users) == 0 {
		return nil, false, errors.New("its users are not in any of the given files; " + exportHint)
	}
	return users, exported, nil
}

func textOf(term any) string {
	text, _ := erlang.Text(term)
	return text
}

// maxSlowHashes is the largest number of users for which a slow hash is used, so that an import takes only
// seconds.
const maxSlowHashes = 100

func (im *emqxImporter) writeUsers(users map[string]emqxUser, format *passwd.Format, salted bool) error {
	var file strings.Builder
	var refused []error
	for _, name := range slices.Sorted(maps.Keys(users)) {
		u := users[name]
		line, err := u.line(format, salted, len(users) <= maxSlowHashes)
		if err = cmp.Or(passwd.ValidUsername(name), err); err != nil {
			refused = append(refused, fmt.Errorf("%q: %w", name, err))
			continue
		}
		file.WriteString(name + ":" + line + "\n")
		if u.super {
			im.authn.superusers = append(im.authn.superusers, name)
		}
	}
	im.Config.Access.PasswordFile = im.write("emqx-users", file.String())
	if weak := format.Weak(); weak != "" && format.Hash != "plain" {
		im.note("access.password_file", "EMQX hashed these passwords with %s: %s. Passwords set with linnet passwd add use a stronger hash.", format.Hash, weak)
	}
	if len(refused) > 0 {
		return fmt.Errorf("%w. Skipped %d of %d users, such as %w", errPartialImport, len(refused), len(users), refused[0])
	}
	return nil
}

// resolve returns the user with the salt that applies, and with its password if EMQX has stored that in clear text.
func (u emqxUser) resolve(format *passwd.Format, salted bool) emqxUser {
	if !salted && format.Hash != "pbkdf2" {
		u.salt = ""
	}
	if u.password == "" && format.Hash == "plain" {
		if u.password = strings.TrimPrefix(u.hash, u.salt); format.Salted == passwd.SaltBehind {
			u.password = strings.TrimSuffix(u.hash, u.salt)
		}
	}
	return u
}

// line returns the user's password hash in the format of a password file.
func (u emqxUser) line(format *passwd.Format, salted, slow bool) (string, error) {
	u = u.resolve(format, salted)
	switch {
	case u.password == "":
		return format.Line(u.hash, u.salt)
	case slow:
		return passwd.Hash(passwd.Argon2id, []byte(u.password))
	}
	salt := rand.Text()
	return (&passwd.Format{Hash: "sha256"}).Line(fmt.Sprintf("%x", sha256.Sum256([]byte(salt+u.password))), salt)
}

// bootstrapUsers reads the file, in CSV or JSON, whose users EMQX adds at each start.
func (im *emqxImporter) bootstrapUsers(n *hocon.Node) (map[string]emqxUser, error) {
	users, given := map[string]emqxUser{}, n.Get("bootstrap_file")
	name := given.Text("${EMQX_ETC_DIR}/auth-built-in-db-bootstrap.csv")
	plain := im.choice(n.Get("bootstrap_type"), "plain", "hash") == "plain"
	if name == "" || im.partial {
		return users, nil
	}
	text, err := textfile.Read(im.file(name))
	if errors.Is(err, fs.ErrNotExist) { // EMQX starts without it
		return users, nil
	}
	var rows []map[string]any
	if err == nil {
		rows, err = rowsOf(name, text)
	}
	if err != nil {
		return nil, fmt.Errorf("read bootstrap_file: %w", err)
	}
	for _, row := range rows {
		u := emqxUser{super: row["is_superuser"] == true || row["is_superuser"] == "true"}
		if plain {
			u.password = textOf(row["password"])
		} else {
			u.hash, u.salt = textOf(row["password_hash"]), textOf(row["salt"])
		}
		if _, duplicate := users[textOf(row["user_id"])]; !duplicate {
			users[textOf(row["user_id"])] = u
		}
	}
	return users, nil
}

func rowsOf(name string, text []byte) (rows []map[string]any, err error) {
	if filepath.Ext(name) == ".json" {
		return rows, json.Unmarshal(text, &rows)
	}
	lines, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	for _, line := range lines[min(1, len(lines)):] {
		row := map[string]any{}
		for i, column := range lines[0] {
			row[strings.TrimSpace(column)] = strings.TrimSpace(line[i])
		}
		rows = append(rows, row)
	}
	return rows, err
}

// builtInACL returns the ACL as rules of an acl.conf: first those for client identifiers, then for user
// names, then for all.
func (im *emqxImporter) builtInACL() (string, error) {
	records, exported := im.tables["emqx_acl"]
	if !exported {
		return "", errors.New("its rules are not in any of the given files; " + exportHint)
	}
	var groups [3]strings.Builder
	unknown := errors.New("the export contains ACL rules in an unknown format")
	for _, r := range records {
		if len(r) != 3 {
			return "", unknown
		}
		who, group, ok := aclSubject(r[1])
		rules, isList := r[2].(erlang.List)
		if !ok || !isList {
			return "", unknown
		}
		for _, rule := range rules {
			permission, rest := erlang.Tagged(rule)
			switch len(rest) {
			case 2:
				rest = []any{who, rest[0], erlang.List{rest[1]}}
			case 3: // since version 5.9, with a further condition
				rest = []any{erlang.Tuple{erlang.Atom("and"), erlang.List{who, rest[0]}}, rest[1], erlang.List{rest[2]}}
			default:
				return "", unknown
			}
			groups[group].WriteString(erlang.Format(append(erlang.Tuple{permission}, rest...)) + ".\n")
		}
	}
	return groups[0].String() + groups[1].String() + groups[2].String(), nil
}

// aclSubject reads the key of a record: {2, ClientID}, {1, Username}, or 0 for all.
func aclSubject(key any) (who any, group int, ok bool) {
	switch t, _ := key.(erlang.Tuple); {
	case len(t) == 2 && t[0] == int64(2):
		return erlang.Tuple{erlang.Atom("clientid"), t[1]}, 0, true
	case len(t) == 2 && t[0] == int64(1):
		return erlang.Tuple{erlang.Atom("username"), t[1]}, 1, true
	}
	return erlang.Atom("all"), 2, key == int64(0)
}

// bans writes the unexpired bans into the new data directory.
func (im *emqxImporter) bans() {
	if _, exported := im.tables["emqx_banned"]; !exported {
		im.warn("Banned clients are not imported, because EMQX stores them in its database. To import them, %s.", exportHint)
	}
	if n := im.root.Get("banned.bootstrap_file").Take(); !n.Empty() && im.tables["emqx_banned"] == nil {
		im.disableAll(describeSetting(n)+" is not imported, so banned clients could connect", "To import the bans, "+exportHint)
	}
	var all []limits.Ban
	for _, r := range slices.Concat(im.tables["emqx_banned"], im.tables["emqx_banned_rules"]) {
		ban, ok := banOf(r)
		if !ban.Until.IsZero() && ban.Until.Before(time.Now()) {
			continue
		}
		all = append(all, ban)
		if ban.Network != "" {
			im.recordAddressUse("the ban of " + ban.Network)
		}
		if !ok {
			im.disableAll("The export contains bans by regular expression, which Linnet does not support", "Ban each client individually with linnet bans")
		}
	}
	if all = slices.DeleteFunc(all, func(b limits.Ban) bool { return b.ClientID+b.Username+b.Network == "" }); len(all) > 0 {
		text, err := json.MarshalIndent(map[string]any{"bans": all}, "", "  ")
		im.errs = append(im.errs, err)
		im.write(filepath.Join(importedData, datadir.BansFile), string(text)+"\n")
	}
}

// banOf reads {table, {kind, who}, by, reason, at, until}.
func banOf(r erlang.Tuple) (ban limits.Ban, ok bool) {
	if len(r) < 6 {
		return ban, false
	}
	if until, ok := r[5].(int64); ok && until < 1<<37 { // later values mean no expiry
		ban.Until = time.Unix(until, 0).UTC()
	}
	ban.Reason = strings.TrimSpace(textOf(r[3]))
	switch kind, who := erlang.Tagged(r[1]); {
	case len(who) != 1:
	case kind == "clientid":
		ban.ClientID = textOf(who[0])
	case kind == "username":
		ban.Username = textOf(who[0])
	case kind == "peerhost":
		ban.Network = addressOf(who[0])
	case kind == "peerhost_net": // its first and last address, and its bits
		if t, _ := who[0].(erlang.Tuple); len(t) == 3 && addressOf(t[0]) != "" {
			ban.Network = addressOf(t[0]) + "/" + erlang.Format(t[2])
		}
	}
	return ban, ban.ClientID+ban.Username+ban.Network != ""
}

// addressOf reads a tuple of four bytes or eight words; "" for anything else.
func addressOf(term any) string {
	t, _ := term.(erlang.Tuple)
	var b []byte
	for _, part := range t {
		n, _ := part.(int64)
		if len(t) == 8 {
			b = append(b, byte(n>>8))
		}
		b = append(b, byte(n))
	}
	if addr, ok := netip.AddrFromSlice(b); ok {
		return addr.String()
	}
	return ""
}
