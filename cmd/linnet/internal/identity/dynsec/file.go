package dynsec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/textfile"
)

// parseFile parses a dynamic-security.json. Its errors never quote the file, which has password hashes.
func parseFile(name string, raw []byte) (object, error) {
	text, err := textfile.Decode(name, raw)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, textfile.About(fmt.Errorf("%s is empty; restore it, or delete it to start with a new administrator", name), name)
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(struct{}))); ok {
		return nil, &textfile.Error{File: name, Line: 1 + bytes.Count(text[:syntax.Offset], []byte("\n")), Err: fmt.Errorf("not valid JSON: %w", syntax)}
	}
	file := parseObject(text)
	if file["clients"] == nil && file["groups"] == nil && file["roles"] == nil && file["defaultaclaccess"] == nil {
		return nil, textfile.About(fmt.Errorf("%s is not a dynamic security file: it has no clients, groups, roles or defaultACLAccess", name), name)
	}
	return file, nil
}

// loader writes the contents of a file. Like Mosquitto, it skips unnamed and repeated entries, and references to
// objects that the file does not define.
type loader struct {
	tx          *userdb.Tx
	file        object
	defined     map[userdb.Ref]bool
	memberships map[string][]userdb.Link // by username
}

func load(tx *userdb.Tx, file object) error {
	l := &loader{tx: tx, file: file, defined: map[userdb.Ref]bool{}, memberships: map[string][]userdb.Link{}}
	if err := l.each(roles, l.role); err != nil {
		return err
	}
	if err := l.each(groups, l.group); err != nil {
		return err
	}
	return cmp.Or(l.each(clients, l.user), l.settings())
}

// each writes the objects of one kind.
func (l *loader) each(k *kind, convert func(name string, o object) userdb.Object) error {
	elements, ok := l.file.array(k.list)
	if !ok && l.file[k.list] != nil {
		return fmt.Errorf("%s must be an array", k.list)
	}
	for i, raw := range elements {
		o := parseObject(raw)
		name, _ := o.text(k.key)
		if name == "" || l.defines(k, name) {
			continue
		}
		l.defined[userdb.Ref{Kind: k.Kind, Name: name}] = true
		if err := l.tx.Put(convert(name, o)); err != nil {
			return fmt.Errorf("%s[%d] (%.100q): %w", k.list, i, name, err)
		}
	}
	return nil
}

func (l *loader) defines(k *kind, name string) bool {
	return l.defined[userdb.Ref{Kind: k.Kind, Name: name}]
}

// links returns an entry's roles, or its clients, which may be defined later.
func (l *loader) links(k *kind, o object) (links []userdb.Link) {
	_ = k.readLinks(o, listPolicy{}, &links, func(name string) (bool, error) { return k == clients || l.defines(k, name), nil }) // this policy has no errors
	return links
}

func (*loader) role(name string, o object) userdb.Object {
	r := &userdb.Role{Name: name}
	o.setRole(r)
	return r
}

func (l *loader) group(name string, o object) userdb.Object {
	g := &userdb.Group{Name: name, Roles: l.links(roles, o)}
	o.setLabels(&g.Labels)
	for _, m := range l.links(clients, o) {
		l.memberships[m.Name] = append(l.memberships[m.Name], userdb.Link{Name: name, Priority: m.Priority})
	}
	return g
}

func (l *loader) user(name string, o object) userdb.Object {
	u := &userdb.User{Name: name, Roles: l.links(roles, o), Groups: l.memberships[name]}
	u.Disabled, _ = o.flag("disabled")
	o.setLabels(&u.Labels)
	o.setText("clientid", &u.ClientID)
	salt, _ := o.text("salt")
	hash, _ := o.text("password")
	if iterations := o.number("iterations", 0); iterations > 0 && salt != "" && hash != "" { // Mosquitto 2.0
		u.PasswordHash = fmt.Sprintf("$7$%d$%s$%s", iterations, salt, hash)
	}
	o.setText("encoded_password", &u.PasswordHash)
	return u
}

func (l *loader) settings() error {
	s, err := l.tx.Settings()
	if err != nil {
		return err
	}
	defaults := parseObject(l.file["defaultaclaccess"])
	for _, d := range defaultsOf(s) {
		*d.allow, _ = defaults.flag(strings.ToLower(d.name))
	}
	if s.AnonymousGroup, _ = l.file.text("anonymousgroup"); !l.defines(groups, s.AnonymousGroup) {
		s.AnonymousGroup = ""
	}
	return l.tx.Put(s)
}
