package config

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

func parseStored(t *testing.T, file string, changes StoredChanges, environ ...string) *Config {
	t.Helper()
	c, err := Parse("f.yaml", []byte(file), environ...)
	if err == nil {
		changes, err = DecodeStored(changes.Encode())
	}
	if err == nil {
		c, err = c.WithStored(changes, (*Config).Validate)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func mustEdit(t *testing.T, c *Config, edits ...StoredChange) *Config {
	t.Helper()
	next, err := c.Edit(time.Unix(1e9, 0), edits...)
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func settingEdits(t *testing.T, pairs ...string) StoredChanges {
	t.Helper()
	values := map[string]string{}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	edits, err := SettingChanges(values)
	if err != nil {
		t.Fatal(err)
	}
	return edits
}

func storedStates(c *Config) string {
	var all []string
	for _, s := range c.StoredStatus() {
		all = append(all, s.ID()+"="+s.State)
	}
	return strings.Join(all, " ")
}

func historyEdit(name, filter string) StoredChange {
	return StoredChange{Key: "history", Name: name, Text: "{name: " + name + ", filters: [" + filter + "]}"}
}

// Whichever was changed last, the file's entry or the stored one, is in effect. A deletion lasts until the file drops the entry.
func TestLastChangeWins(t *testing.T) {
	t.Parallel()
	random, names := rand.New(rand.NewPCG(1, 2)), []string{"a", "b", "c"}
	file, want := map[string]string{}, map[string]string{}
	c := Default()
	for step := range 100 {
		name, other, value := names[random.IntN(3)], names[random.IntN(3)], []string{"", "x", "y"}[random.IntN(3)]
		changes := c.Stored()
		switch op := random.IntN(5); {
		case op == 0 && file[name] != value:
			if deleted := file[name] != "" && want[name] == ""; !deleted {
				want[name] = value
			}
			file[name] = value
		case op == 1 && changes.index("history", name) >= 0:
			changes, _, _ = changes.Without("history/" + name)
			want[name] = file[name]
		case op == 2 && want[other] != "" && want[name] == "":
			edit := historyEdit(name, want[other])
			edit.Replaces = other
			changes, want[name], want[other] = mustEdit(t, c, edit).Stored(), want[other], ""
		case value != "":
			changes, want[name] = mustEdit(t, c, historyEdit(name, value)).Stored(), value
		case want[name] != "":
			changes, want[name] = mustEdit(t, c, StoredChange{Key: "history", Name: name, Deleted: true}).Stored(), ""
		}
		var entries, have, wanted []string
		for _, i := range random.Perm(3) {
			if name := names[i]; file[name] != "" {
				entries = append(entries, historyEdit(name, file[name]).Text)
			}
			if name := names[i]; want[name] != "" {
				wanted = append(wanted, name+want[name])
			}
		}
		c = parseStored(t, fmt.Sprintf("history: [%s] # %d", strings.Join(entries, ", "), step), changes)
		for _, h := range c.History {
			have = append(have, h.Name+h.Filters[0])
		}
		slices.Sort(have)
		if slices.Sort(wanted); !slices.Equal(have, wanted) {
			t.Fatalf("step %d: have %v, want %v; file %v, changes %s", step, have, wanted, file, changes.Encode())
		}
	}
}

func TestRenamedEntryKeepsItsPosition(t *testing.T) {
	t.Parallel()
	c := parseStored(t, "history: [{name: a, filters: [x]}, {name: b, filters: [x]}]", nil)
	c = mustEdit(t, c, historyEdit("c", "x"), historyEdit("d", "x"))
	for _, step := range [][3]string{{"a", "e", "ebcd"}, {"e", "f", "fbcd"}, {"c", "g", "fbgd"}, {"", "f", "fbgd"}, {"f", "a", "abgd"}} {
		edit := historyEdit(step[1], "y")
		edit.Replaces = step[0]
		if c = mustEdit(t, c, edit); strings.Join(HistoryList.Names(c), "") != step[2] {
			t.Fatalf("%v: %v", step, HistoryList.Names(c))
		}
	}
}

func TestStoredChangesAfterFileEdit(t *testing.T) {
	t.Parallel()
	const bridge, rule = "{name: out, file: {subdirectory: o}}", "{name: r, filters: [a], to: [{bridge: out}]}"
	limit := settingEdits(t, "limits.maximum_clients=5")
	putRule, putBridge := StoredChange{Key: "rules", Name: "r", Text: rule}, StoredChange{Key: "bridges", Name: "out", Text: bridge}
	for name, tt := range map[string]struct {
		before, after, want string
		edits               StoredChanges
	}{
		"another setting":       {"", "limits: {topic_levels: 4}", "limits.maximum_clients=active", limit},
		"the default, explicit": {"", "limits: {maximum_clients: none}", "limits.maximum_clients=superseded", limit},
		"the same value":        {"", "limits: {maximum_clients: 5}", "", limit},
		"bridge removed":        {"bridges: [" + bridge + "]", "", "rules/r=rejected limits.maximum_clients=active", StoredChanges{putRule, limit[0]}},
		"file uses stored one":  {"", "rules: [" + rule + "]", "bridges/out=active", StoredChanges{putBridge}},
		"dependent changes stay": {
			"limits: {byte_rate: {per_second: 9}}", "", "rules/r=active bridges/out=active limits.byte_rate.burst=rejected",
			StoredChanges{putRule, putBridge, settingEdits(t, "limits.byte_rate.burst=9")[0]},
		},
		"secret for another URL": {
			"alarms: {webhook: {url: 'https://a.test'}}", "alarms: {webhook: {url: 'https://a.test', secret: s}}",
			"alarms.webhook.url=superseded", settingEdits(t, "alarms.webhook.url=https://b.test"),
		},
	} {
		before, err := Parse("f.yaml", []byte(tt.before))
		if err != nil {
			t.Fatal(err)
		}
		if have := storedStates(parseStored(t, tt.after, mustEdit(t, before, tt.edits...).Stored())); have != tt.want {
			t.Errorf("%s: have %q, want %q", name, have, tt.want)
		}
	}
	if _, err := Default().WithStored(StoredChanges{{Key: "access.unknown", Text: "true"}}, (*Config).Validate); err == nil {
		t.Error("an access setting was skipped")
	}
}

func TestStartWithoutTheFileDoesNotRestoreAnAccount(t *testing.T) {
	t.Parallel()
	const file = "admin: {users: [{name: a, password: long enough}]}"
	deleted := mustEdit(t, parseStored(t, file, nil), StoredChange{Key: "admin.users", Name: "a", Deleted: true})
	plain, err := Default().WithStored(deleted.Stored(), (*Config).Validate)
	if err != nil || len(parseStored(t, file, plain.Stored()).Admin.Users) > 0 {
		t.Errorf("the account is back: %v", err)
	}
}

// A digest that differs in a later release would discard the stored changes at an upgrade.
func TestStoredFormatIsStable(t *testing.T) {
	t.Parallel()
	changes, err := DecodeStored([]byte(`{"version": 1, "changes": [
		{"key": "history", "name": "a", "deleted": true, "base": "0939491af1862a9f8a852bd60f7b49cebfe12a17f589306c8ea81537c0c18696"},
		{"key": "queues.maximum_bytes", "text": "2MiB", "base": "66746bfacb17bbe5c328aba1648d77499192686051264123cfa36f39610667a7"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	c := parseStored(t, "history: [{name: a, filters: [a/#], keep: {age: 60m}}]\nqueues: {maximum_bytes: 1048576}", changes)
	if len(c.History) != 0 || c.Queues.MaximumBytes != 2<<20 {
		t.Error(storedStates(c))
	}
	for _, text := range []string{"{", `{"version": 2}`, `{"version": 1, "changes": [{"key": "a"}, {"key": "a"}]}`} {
		if _, err := DecodeStored([]byte(text)); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestExportAndCommittedRoundTrip(t *testing.T) {
	t.Parallel()
	account := AdminUser{Name: "a b", PasswordHash: NewSecret("$s3cret"), Scopes: []string{"read"}}
	c := mustEdit(t, Default(), append(settingEdits(t, "alarms.webhook.url=https://a.test/?k=s3cret", "alarms.webhook.secret=s3cret", "limits.refused_filters=#, +/a", "limits.topic_levels=none"),
		account.Change(), StoredChange{Key: "bridges", Name: "b", Text: "name: b\nfilters: [a]\nhttp: {url: 'https://a.test', header: 'A: s3cret'}"})...)
	if masked, err := c.Stored().Export(false); err != nil || strings.Contains(masked+fmt.Sprint(c.Settings()), "s3cret") {
		t.Errorf("%v in\n%s", err, masked)
	}
	text, _ := c.Stored().Export(true)
	merged := parseStored(t, text, c.Stored())
	if len(Changes(c, merged)) > 0 || len(merged.Stored()) > 0 {
		t.Errorf("differences %v and changes %q with\n%s", Changes(c, merged), storedStates(merged), text)
	}
	other, err := parseStored(t, "alarms: {webhook: {url: 'https://b.test', secret_file: f}}", nil).WithCommitted(merged.CommittedSettings())
	if err != nil {
		t.Fatal(err)
	}
	if len(Changes(merged, other)) > 0 || len(merged.Conflicts(other, c.Stored())) > 0 {
		t.Errorf("have\n%s\nwant\n%s", other.CommittedSettings(), merged.CommittedSettings())
	}
}

func TestAlarmCredentialsStayWithTheirAddress(t *testing.T) {
	t.Parallel()
	c := parseStored(t, "alarms: {webhook: {url: 'https://a.test', secret: s}, mail: {server: 'a.test:25', from: a@a.test, to: [a@a.test], password_file: p}}", nil)
	for pairs, allowed := range map[string]bool{
		"alarms.webhook.url=https://b.test":                        false,
		"alarms.webhook.url=https://b.test alarms.webhook.secret=": true,
		"alarms.mail.server=b.test:25 alarms.mail.password=":       false,
		"alarms.mail.to=b@a.test":                                  true,
	} {
		edits := settingEdits(t, strings.Fields(pairs)...)
		next := mustEdit(t, c, edits...)
		if err := c.CheckCredentials(next, edits); (err == nil) != allowed {
			t.Errorf("%s: %v", pairs, err)
		}
		if rest, _, _ := next.Stored().Without(edits[0].Key); len(rest) > 0 {
			t.Errorf("%s: a part can be reset on its own", pairs)
		}
	}
}

func TestEmptyValueOfASetting(t *testing.T) {
	t.Parallel()
	for _, s := range Default().Settings() {
		if _, err := SettingChanges(map[string]string{s.Key: ""}); s.Editable && err != nil {
			t.Error(err)
		}
	}
	file := parseStored(t, "{limits: {maximum_clients: 5}, log: {level: debug}, backups: {interval: 24h}}", nil)
	next, err := file.Edit(time.Now(), settingEdits(t, "limits.maximum_clients=", "log.level=", "backups.interval=")...)
	if err != nil {
		t.Fatal(err)
	}
	if left := Changes(Default(), next); len(left) > 0 {
		t.Errorf("these do not have their defaults: %v", left)
	}
}
