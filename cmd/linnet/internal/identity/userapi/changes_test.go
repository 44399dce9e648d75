package userapi

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
)

func TestImportReportsAndGuardsChanges(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.expect("POST import", csvType, "username,tenant,password_hash\nann,acme,"+unusableHash+"\n", 200, `{"change":"added","users":1,"examples":["ann"]}`)
	before := a.get("export", "")
	var many strings.Builder
	for i := range 5000 { // more than a batch
		fmt.Fprintf(&many, "u%d,p\n", i)
	}
	for _, tc := range []struct {
		query, file string
		status      int
		want        string
	}{
		{"dry_run=true&merge=false", "username,tenant\nann,acme\n", 200, "password removed"},
		{"dry_run=true", "username,password\nann,p\n" + many.String(), 200, `"created":{"users":5000`},
		{"dry_run=true", "username\nnew \n", 200, "has a space"},
		{"dry_run=true&move_users=true", "username,tenant\nann,globex\n", 200, "tenant changed"},
		{"dry_run=true", "username,password\nnew,p \n", 200, "password of user"},
		{"", "username,password\nnew,#NAME?\n", 422, "error for a formula"},
		{"", "username,password\nnew,$2b$10$" + strings.Repeat("a", 53) + "\n", 422, "name the column password_hash"},
		{"", "username,client_id\nnew,1001.0\n", 422, "client ID 1001.0"},
		{"", "username,tenant\nann,globex\n", 422, "belongs to tenant acme"},
		{"", "username,disabled\nann ,true\n", 422, "only by spaces"},
		{"", "username,password_hash,disabled\nann,,FALSCH\n", 200, "updated"},
	} {
		if a.expect("POST import?"+tc.query, csvType, tc.file, tc.status, tc.want); a.get("export", "") != before {
			t.Fatalf("%s %.50q has changed the database", tc.query, tc.file)
		}
	}
}

// Connected clients are compared with their user's hash, so an unchanged export means that nobody is disconnected.
func TestUnchangedPasswordKeepsItsHash(t *testing.T) {
	t.Parallel()
	const file, user = "username,password\nann,first\n", `{"username":"ann","password":"first"}`
	a := newTestAPI(t)
	a.expect("POST import", csvType, file, 200, "added")
	before := a.get("export", "")
	for _, tc := range []struct {
		request, kind, body string
		status              int
	}{
		{"POST import", csvType, file, 200},
		{"POST import?dry_run=true", csvType, file, 200},
		{"POST import?merge=false", csvType, file, 200},
		{"POST import", csvType, "username\nann\n", 200},
		{"POST import", jsonLinesType, `{"user":` + user + "}", 200},
		{"PUT users/ann", jsonType, user, 204},
	} {
		response := a.expect(tc.request, tc.kind, tc.body, tc.status, "")
		if a.get("export", "") != before || strings.Contains(response, "password") {
			t.Fatalf("%s %q has changed the password: %s", tc.request, tc.body, response)
		}
	}
	for _, query := range []string{"?dry_run=true", ""} {
		a.expect("POST import"+query, csvType, "username,password\nann,second\n", 200, "password changed")
	}
	if !userdb.Matches("second", a.DB().PasswordHash("ann")) {
		t.Error("the new password is not valid")
	}
}

func TestSpreadsheetDates(t *testing.T) {
	t.Parallel()
	const day = "2030-01-31 00:00:00"
	for text, want := range map[string]string{
		"2030-01-31": day, "31.01.2030": day, "1/31/2030": day, "31/01/2030 00:00": day, "2030/1/31": day, "1/31/2030 1:05 PM": "2030-01-31 13:05:00",
		"2/2/2030": "2030-02-02 00:00:00", "1/2/2030": "", "1/31/30": "", "2030-02-30": "", "47514": "",
	} {
		if got, err := parseTime(text); (err != nil) != (want == "") || err == nil && got.Format(time.DateTime) != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
}

func TestCSVProtectsAndRestoresNames(t *testing.T) {
	t.Parallel()
	a, b := newTestAPI(t), newTestAPI(t)
	for name, cell := range map[string]string{
		"007": "'007", "'007": "''007", "+4915": "'+4915", "1E5": "'1E5", "352099001761481": "'352099001761481", "42": "42",
		"a;=1+1": "a;'=1+1", "a;'=1": "a;''=1", "a\r\nb": "\"a\r\nb\"", "a\nb": "\"a\nb\"", "42 ": "'42 ", " 42": "' 42",
	} {
		a.expect("POST users", jsonType, fmt.Sprintf(`{"username":%q}`, name), 204, "")
		a.get("export?format=csv", "\n"+cell+",")
	}
	b.expect("POST import", csvType, a.get("export?format=csv", ""), 200, "")
	b.get("export", a.get("export", ""))
}

func TestTenantCannotLiftOperatorsRestrictions(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t)
	a.expect("POST /tenants", jsonType, `{"name":"acme"}`, 201, "")
	put := func(login, fields string, status int) {
		t.Helper()
		a.login = login
		a.expect("PUT users/u@acme", jsonType, `{"username":"u@acme","tenant":"acme"`+fields+"}", status, "")
	}
	for name, value := range map[string]string{"disabled": "true", "read_only": "true", "expires": `"2030-01-01T00:00:00Z"`} {
		set, mark := `,"`+name+`":`+value, `,"set_by_tenant":["`+name+`"]`
		put("customer", set, 204)
		put("", set+mark+`,"description":"unrelated"`, 204)
		put("customer", "", 204)
		put("", set+mark, 204)
		put("customer", set+mark, 204)
		put("customer", mark, 403)
		a.expect("DELETE users/u@acme", "", "", 403, name)
		put("", "", 204)
	}
}

func TestChangedInitialUsersAreReported(t *testing.T) {
	t.Parallel()
	a, path := newTestAPI(t), filepath.Join(t.TempDir(), "users.jsonl")
	for _, name := range []string{"ann", "ann", "bob"} {
		var log strings.Builder
		must(t, os.WriteFile(path, []byte(`{"user":{"username":"`+name+`"}}`), 0o600))
		must(t, Seed(t.Context(), a.DB(), path, slog.New(slog.NewTextHandler(&log, nil))))
		if strings.Contains(log.String(), "is ignored") != (name == "bob") {
			t.Errorf("%s: %q", name, &log)
		}
	}
}

func TestInitialUsersWithoutChecksumAreNotReported(t *testing.T) {
	t.Parallel()
	a, path := newTestAPI(t), filepath.Join(t.TempDir(), "users.jsonl")
	must(t, a.DB().Update(t.Context(), func(tx *userdb.Tx) error { return tx.SetMarker(seededMarker, 0) })) // as release 0.4 did
	must(t, os.WriteFile(path, []byte(`{"user":{"username":"ann"}}`), 0o600))
	var log strings.Builder
	must(t, Seed(t.Context(), a.DB(), path, slog.New(slog.NewTextHandler(&log, nil))))
	if users := a.DB().Stats().Users; log.Len() > 0 || users > 0 {
		t.Errorf("%d users: %s", users, &log)
	}
}
