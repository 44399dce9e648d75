//go:build !race

package config

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// singleBroker is a broker with a read-only file in the model of docs/guides/configuration.md.
type singleBroker struct {
	file, want modelSettings
	changes    string // encoded
	protection string // encoded
}

type modelSettings struct {
	password, scope int
	noAccount       bool
	database        string // "", true or false
	passwordFile    bool
}

var modelScopes = []string{"read", "inspect", "publish"}

func (s modelSettings) account() *AdminUser {
	return &AdminUser{Name: "a", PasswordHash: NewSecret(fmt.Sprint("hash", s.password)), Scopes: modelScopes[s.scope : s.scope+1]}
}

func (s modelSettings) yaml() string {
	text := "access:\n"
	if s.database != "" {
		text += "  user_database: " + s.database + "\n"
	}
	if s.passwordFile {
		text += "  password_file: users\n"
	}
	if !s.noAccount {
		text += fmt.Sprintf("admin: {users: [{name: a, password_hash: hash%d, scopes: [%s]}]}", s.password, modelScopes[s.scope])
	}
	return text
}

// modelEvent changes the file and what the rules require, and returns changes for the API.
type modelEvent func(b *singleBroker) StoredChanges

func callAPI(change func(*modelSettings)) modelEvent {
	return func(b *singleBroker) StoredChanges {
		if b.want.noAccount {
			return nil
		}
		if change(&b.want); b.want.noAccount {
			return StoredChanges{{Key: string(AccountList), Name: "a", Deleted: true}}
		}
		return StoredChanges{b.want.account().Change()}
	}
}

func offline(f func(b *singleBroker)) modelEvent {
	return func(b *singleBroker) StoredChanges { f(b); return nil }
}

// regeneratePassword gives the file another hash. That may be the old password with a new salt, so the API's password stays.
func regeneratePassword(b *singleBroker) {
	b.file.password ^= 1
	if isOfAPI := b.want.password == 2; !isOfAPI {
		b.want.password = b.file.password
	}
}

var accountEvents = map[string]modelEvent{
	"restart":              offline(func(*singleBroker) {}),
	"API password":         callAPI(func(s *modelSettings) { s.password = 2 }),
	"API scope":            callAPI(func(s *modelSettings) { s.scope = 2 }),
	"API deletes":          callAPI(func(s *modelSettings) { s.noAccount = true }),
	"file password":        offline(regeneratePassword),
	"file scope":           offline(func(b *singleBroker) { b.file.scope ^= 1; b.want.scope = b.file.scope }),
	"file adds or deletes": offline(func(b *singleBroker) { b.file.noAccount = !b.file.noAccount; b.want = b.file }),
	"restore an archive": offline(func(b *singleBroker) {
		c, _ := Parse("", []byte(b.file.yaml()))
		c, _ = Parse("", []byte(c.File()))
		changes, _ := DecodeStored([]byte(b.changes))
		b.changes = string(changes.Rebased(c).Encode())
	}),
}

var databaseEvents = map[string]modelEvent{
	"restart":      offline(func(*singleBroker) {}),
	"file enables": offline(func(b *singleBroker) { b.file.database, b.want.database = "true", "true" }),
	"file disables": offline(func(b *singleBroker) {
		if b.file.database != "false" {
			b.file.database, b.want.database = "false", ""
		}
	}),
	"file omits": offline(func(b *singleBroker) {
		if b.file.passwordFile && b.file.database != "" {
			b.want.database = ""
		}
		b.file.database = ""
	}),
	"file adds or removes passwords": offline(func(b *singleBroker) { b.file.passwordFile = !b.file.passwordFile }),
	"restore only the store":         offline(func(b *singleBroker) { b.changes = "" }),
	"first user": func(b *singleBroker) StoredChanges {
		if b.file.passwordFile || b.want.database != "" {
			return nil
		}
		b.want.database = "true"
		return StoredChanges{{Key: DatabaseSetting, Text: "true"}}
	},
}

// step starts the broker after an event, and returns the number of the rule that is broken, or 0.
func (b *singleBroker) step(t *testing.T, event modelEvent, mutant string) int {
	t.Helper()
	edits := event(b)
	changes, err := DecodeStored([]byte(b.changes))
	var before *Protection
	if mutant == "release 0.5" {
		for i := range changes {
			changes[i].Fields = nil
		}
	} else if b.protection != "" {
		err = errors.Join(err, json.Unmarshal([]byte(b.protection), &before))
	}
	c, failed := mustEdit(t, parseStored(t, b.file.yaml(), changes), edits...).WithProtection(before, time.Time{})
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	if raw, _ := json.Marshal(c.Protection()); c.Access.UserDatabase || mutant != "never forget the database" {
		b.protection = string(raw)
	}
	b.changes = string(c.Stored().Encode())
	switch users := c.Admin.Users; {
	case c.Access.UserDatabase != (b.want.database == "true"):
		return 5
	case b.want.noAccount != (len(users) == 0), len(users) > 0 && !reflect.DeepEqual(&users[0], b.want.account()):
		return 1
	}
	return 0
}

// TestRulesOnSingleBroker tries all short sequences of events, and in a long run every state that they can reach.
// The mutants show that the checks can fail.
func TestRulesOnSingleBroker(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		events map[string]modelEvent
		mutant string
		breaks int
	}{
		{accountEvents, "", 0},
		{databaseEvents, "", 0},
		{accountEvents, "release 0.5", 1},
		{databaseEvents, "release 0.5", 5},
		{databaseEvents, "never forget the database", 5},
	} {
		length := need.Size(3, 100)
		if tt.mutant == "" {
			length = need.Quick(t, 2, length)
		}
		histories, broken, history := map[singleBroker]string{{}: "start"}, 0, ""
		for queue := []singleBroker{{}}; len(queue) > 0 && broken == 0; queue = queue[1:] {
			for _, name := range slices.Sorted(maps.Keys(tt.events)) {
				b := queue[0]
				history = histories[b] + "; " + name
				if broken = b.step(t, tt.events[name], tt.mutant); broken != 0 {
					break
				}
				if histories[b] == "" && strings.Count(history, ";") < length {
					histories[b], queue = history, append(queue, b)
				}
			}
		}
		if t.Logf("mutant %q, %d states, broken rule %d: %s", tt.mutant, len(histories), broken, history); broken != tt.breaks {
			t.Errorf("want rule %d", tt.breaks)
		}
	}
}

func TestCredentialsStayWithTheirAddressInAMerge(t *testing.T) {
	t.Parallel()
	entry := func(v string) string {
		return fmt.Sprintf("{name: b, filters: [%c], http: {url: 'https://%c.test', header: 'A: %c'}}", v[0], v[1], v[2])
	}
	for _, tt := range []struct{ api, file, want string }{
		{"aas", "faa", "fas"}, {"ass", "faa", "fss"}, {"asa", "aaf", "aaf"}, {"sas", "afa", "sfa"},
	} {
		c := mustEdit(t, parseStored(t, "bridges: ["+entry("aaa")+"]", nil), StoredChange{Key: "bridges", Name: "b", Text: entry(tt.api)})
		c = parseStored(t, "bridges: ["+entry(tt.file)+"]", c.Stored())
		if want := parseStored(t, "bridges: ["+entry(tt.want)+"]", nil); BridgeList.Section(c) != BridgeList.Section(want) {
			t.Errorf("%v: got %s", tt, BridgeList.Section(c))
		}
	}
}

func TestStoredAccountFollowsMovedFile(t *testing.T) {
	t.Parallel()
	c := mustEdit(t, parseStored(t, "admin: {users: [{name: a, password_file: old}]}", nil),
		(&AdminUser{Name: "a", Password: SecretInFile("old"), Scopes: []string{"read"}}).Change())
	c.Stored()[0].Fields = nil // as release 0.5 stores it
	if u := parseStored(t, "admin: {users: [{name: a, password_file: new}]}", c.Stored()).Admin.Users[0]; u.Password.file != "new" || len(u.Scopes) != 1 {
		t.Errorf("got %s and %v", u.Password.file, u.Scopes)
	}
}

func TestMergeSettings(t *testing.T) {
	t.Parallel()
	settings := func(entries string) []byte { // each has a name, a password and a tenant
		var all []string
		for e := range strings.FieldsSeq(entries) {
			all = append(all, fmt.Sprintf("{name: %c, password: p%c, tenant: t%c}", e[0], e[1], e[2]))
		}
		return []byte(parseStored(t, "admin: {users: ["+strings.Join(all, ",")+"]}", nil).CommittedSettings())
	}
	for _, tt := range []struct{ file, cluster, want string }{
		{"a12 b11", "a21", "a22"}, {"c11 b11 d11", "a21 b21 e11", "c11 b21 e11 d11"}, {"a11 b12", "a11", ""}, {"b11 a11", "a21 b11", ""},
	} {
		got, err := MergeSettings(settings("a11 b11"), settings(tt.file), settings(tt.cluster))
		if (err != nil) != (tt.want == "") || err == nil && got.CommittedSettings() != string(settings(tt.want)) {
			t.Errorf("%v: %v\n%s", tt, err, got.CommittedSettings())
		}
	}
}

func TestUnknownTagsAreRefused(t *testing.T) {
	t.Parallel()
	list, _ := RuleList.Single("")
	for when, valid := range map[string]bool{
		"!payload.a": false, "! payload.a": false, "!!payload.a": false, "&x ! payload.a": false, "!(a) && b": false,
		"'!payload.a'": true, "a != 1": true, "!!str a": true, ">\n      !a": true,
	} {
		_, ofFile := Parse("f", []byte("rules:\r\n  - name: r\r\n    when: "+when))
		if _, _, ofAPI := list.Put(0, "name: r\nwhen: "+when); (ofFile == nil) != valid || (ofAPI == nil) != valid {
			t.Errorf("%s: %v, %v", when, ofFile, ofAPI)
		}
	}
}

func TestAccessSettingsWaitTogether(t *testing.T) {
	t.Parallel()
	from := parseStored(t, "listeners: [{address: ':1'}]", nil)
	for _, text := range []string{
		"listeners: [{address: ':2'}, {address: ':1'}]\naccess: {anonymous: everybody, acl_file: acl}",
		"listeners: [{address: ':1', anonymous: everybody}]\ntenants: {enabled: true}",
	} {
		if all := Changes(from, parseStored(t, text, nil)); slices.ContainsFunc(all, func(c Change) bool { return c.Live }) {
			t.Errorf("%s: %v", text, all)
		}
	}
}

func TestListenersAndBridgesValidate(t *testing.T) {
	t.Parallel()
	for text, valid := range map[string]bool{
		"listeners: [{address: 'localhost:1'}, {address: '127.0.0.1:1'}]": false,
		"bridges: [{name: for-a-rule, http: {url: 'https://a.test'}}]":    true,
	} {
		if c, err := Parse("f", []byte(text)); err != nil || (c.Validate() == nil) != valid {
			t.Errorf("%s: want valid: %t; %v", text, valid, err)
		}
	}
}
