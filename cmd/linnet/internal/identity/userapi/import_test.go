package userapi

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/test/need"
)

func TestInvalidImport(t *testing.T) {
	need.NoRace(t)
	a := newTestAPI(t)
	const ann = `{"user":{"username":"ann"}}` + "\n"
	var many strings.Builder // more than one batch
	for i := range 5000 {
		fmt.Fprintln(&many, i)
	}
	for kind, files := range map[string]map[string]string{
		jsonLinesType: {
			ann + ann: `line 2: user \"ann\" appears more than once`,
			ann + `{"user":{"username":"b","disabled":"no"}}`:                     "line 2: disabled: unexpected string",
			ann + `{"user":{"username":"b","expires":"soon"}}`:                    "line 2: expires",
			ann + `{"user":{"username":"b","expires":5}}`:                         "line 2: expires",
			ann + `{"user":{"username":"b","role":"x"}}`:                          `line 2: unknown field \"role\"`,
			ann + `{"role":{"name":"r","rules":[{"allow":true,"action":"all"}]}}`: "line 2: rules[0].topic",

			`{"role":{"name":"r","rules":[{"action":"all","topic":"a"}]}}`:       "rule 1 lacks the field allow",
			`{"user":{"username":"b","rules":[{"allow":false},{"allow":null}]}}`: "rule 2 lacks the field allow",
			`{"user":{"username":"b","roles":["device"]}}`:                       `roles: unexpected string; expected a list such as [{\"name\"`,

			ann + "\n{}":                      "line 3: expected exactly one",
			ann + "{}{}":                      "line 2: unexpected text",
			ann + strings.Repeat("x", 17<<20): "line 2: longer than 16 MiB",
		},
		passwdType: {
			"# users\nann":                         "line 2: missing colon",
			"ann:" + unusableHash + "\nbob:":       "line 2: the password hash is empty",
			"ann:" + unusableHash + "\rbob:secret": "line 2: password_hash: is not a password hash",
			"ann:" + unusableHash + "\nann:$7$":    "also appears on line 1",
			"j\xfcrgen:" + unusableHash:            "1: this line is not UTF-8",
		},
		csvType: {
			"\n":                                         "the file is empty",
			"ann,secret":                                 "line 1: unknown column",
			"password\nx":                                "username is missing",
			"username,Username":                          "appears twice",
			"username\rann\rann\r":                       `line 3: user \"ann\" appears more than once`,
			"username\nann\nb,c":                         "line 3: column 2 has a value",
			"username,disabled\nann":                     "line 2: the header has 2 columns",
			"\xff\xfeu\x00\x00\xd8":                      "line 1: this line is not UTF-8",
			"username\nann\nj\xfcrgen":                   "line 3: username: this line is not UTF-8",
			"username,expires\nann,1/2/30":               "line 2: expires",
			"username,rules\nann,a/#":                    "line 2: rules",
			"username,rules\nann,[{}]":                   "line 2: rules: rule 1 lacks the field allow",
			"username,password_hash\nann,x":              "line 2: password_hash",
			"username\nann\n\"b":                         "line 3",
			"username\n" + many.String() + "7":           `line 5002: user \"7\" appears more than once`,
			"username\n\"" + strings.Repeat("x", 17<<20): "longer than 16 MiB",
		},
	} {
		for file, want := range files {
			a.expect("POST import", kind, file, 422, want)
			a.get("users", `"items":[]`)
		}
	}
	for kind, file := range map[string]string{jsonLinesType: ann, csvType: "username\nann\n"} {
		if w := a.do("POST import", kind, io.MultiReader(strings.NewReader(file), iotest.ErrReader(io.ErrUnexpectedEOF))); w.Code != 422 {
			t.Errorf("a truncated upload of %s: %d %s", kind, w.Code, w.Body)
		}
		a.get("users", `"items":[]`)
	}
}

func TestCSVAsSaved(t *testing.T) {
	a := newTestAPI(t)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("username\tread_only\r\nzoë\ttrue\r\n")
	must(t, err)
	for _, file := range []string{wide, "username;read_only\rzoë;1\r", "read_only, username\n1, zoë", "\ufeffUsername;Read only;\r\n;;\r\nzoë;TRUE;\r\n", "sep=;\nread-only;username\nyes;\"zoë\""} {
		a.expect("POST import", csvType, file, 200, `"created":{"users":1`)
		a.get("users", `[{"username":"zoë","read_only":true}]`)
		a.expect("DELETE users/zo%C3%AB", "", "", 204, "")
	}
}

func TestJSONTimeWithASpace(t *testing.T) {
	a := newTestAPI(t)
	for i, text := range []string{"2030-01-31 12:00:00", "2030-01-31 12:00:00+00:00"} {
		a.expect("POST import", jsonLinesType, fmt.Sprintf(`{"user": {"username": "u%d", "expires": %q, "description": %[2]q}}`, i, text), 200, `"created":{"users":1`)
		a.get(fmt.Sprint("users/u", i), `"expires":"2030-01-31T12:00:00Z"`)
		a.get(fmt.Sprint("users/u", i), text)
	}
}

const sampleRoles = `{"role":{"name":"a"}}
{"role":{"name":"b"}}
{"role":{"name":"c|d","deny_wildcards":true}}
{"group":{"name":"g","roles":[{"name":"a"}]}}
{"settings":{"defaults":{"publish":false,"subscribe":true,"receive":true,"unsubscribe":true},"common_group":"g"}}
`

var (
	_, sampleHash, _ = passwd.NewSecret()
	sampleUsers      = `{"user":{"username":"'=x","description":"a,\"b\"\nc","roles":[{"name":"c|d"}],"groups":[{"name":"g","priority":2}]}}
{"user":{"username":"=1+1","display_name":"'t Hooft","client_id":"@c","expires":"2030-01-31T00:00:00Z","roles":[{"name":"a"},{"name":"b"}]}}
{"user":{"username":"ann","password_hash":"` + sampleHash + `","disabled":true,"read_only":true,"rules":[{"allow":true,"action":"all","topic":"a","client_id":"c"}]}}
`
)

func TestExportRoundTrip(t *testing.T) {
	a, b := newTestAPI(t), newTestAPI(t)
	a.expect("POST import", jsonLinesType, sampleRoles+sampleUsers, 200, "")
	a.get("export", sampleRoles+sampleUsers)
	file := a.get("export?format=csv", ",a|b,")
	rows, err := csv.NewReader(strings.NewReader(file)).ReadAll()
	if must(t, err); rows[2][0] != "'=1+1" || rows[2][2] != "'@c" {
		t.Errorf("formulas are not escaped: %q", rows[2])
	}
	b.expect("POST import", jsonLinesType, sampleRoles, 200, "")
	b.expect("POST import", csvType, file, 200, "")
	b.get("export", sampleRoles+sampleUsers)
}

func TestMerge(t *testing.T) {
	a := newTestAPI(t)
	a.expect("POST import", jsonLinesType, sampleRoles+sampleUsers, 200, "")
	a.expect("POST import", jsonLinesType, `{"user":{"username":"ann","read_only":false,"rules":[{"allow":false,"action":"all","topic":"b"}]}}`+"\n"+
		`{"settings":{"anonymous_group":"g"}}`, 200, "")
	a.get("export", sampleHash+`","disabled":true,"rules":[{"allow":false,"action":"all","topic":"b"}]}`)
	a.get("settings", `"receive":true,"unsubscribe":true},"anonymous_group":"g","common_group":"g"`)
	a.expect("POST import?merge=true", csvType, "username,rules,password\nann,,new\nbob,,", 200, "")
	a.get("users/ann", `{"username":"ann","disabled":true,"has_password":true}`)
	a.get("export", `"ann","password_hash":"$argon2id`)
	a.expect("POST import?merge=false", csvType, "username\nann", 200, "")
	a.get("users/ann", `{"username":"ann"}`)
}

// atEnd is an empty reader that calls a function when it is read.
type atEnd func()

func (f atEnd) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

func TestImportProgress(t *testing.T) {
	a, during := newTestAPI(t), ""
	a.do("POST import", jsonLinesType, io.MultiReader(strings.NewReader(sampleRoles), atEnd(func() {
		during = a.get("import", "") + a.get("roles", "")
	})))
	if want := `{"running":true,"objects":5}` + "\n" + `{"items":[]}` + "\n"; during != want {
		t.Errorf("got %s, want %s", during, want)
	}
	a.get("import", `"running":false`)
	a.get("roles?search=C%7C", `{"items":[{"name":"c|d"`)
}

func TestOpenAPI(t *testing.T) {
	document := newTestAPI(t).get("/openapi.json", "")
	for _, want := range []string{"listDatabaseUsers", "putDatabaseRole", "getDatabaseImport", "exportDatabase", "DatabaseEntry", "DatabaseRule", "merge", csvType} {
		if !strings.Contains(document, `"`+want+`"`) {
			t.Errorf("the document lacks %s", want)
		}
	}
}

func FuzzImport(f *testing.F) {
	f.Add(sampleRoles+sampleUsers, false, true)
	f.Add(`{"User":{"username":"ann"},"role":null}`, false, true)
	f.Add("username;roles;rules\nann;a|b;[]\n", true, false)
	a, rollBack := newTestAPI(f), errors.New("roll back")
	a.expect("POST import", jsonLinesType, sampleRoles+sampleUsers, 200, "")
	f.Fuzz(func(t *testing.T, file string, isCSV, merge bool) {
		a.DB().Import(t.Context(), nil, func(tx *userdb.Tx) error {
			err := (&importer{tx: tx, merge: merge, canceled: t.Context().Err}).read(strings.NewReader(file), map[bool]string{true: csvType}[isCSV])
			if err != nil && !strings.Contains(err.Error(), "line ") && !strings.Contains(err.Error(), "the file is empty") {
				t.Errorf("the error names no line: %v", err)
			}
			return rollBack
		})
	})
}

func TestImportWarnsAboutUsersWithoutPermissions(t *testing.T) {
	const warning = "new users without permissions of their own: "
	for kind, file := range map[string]string{
		passwdType:    "ann:" + unusableHash,
		csvType:       "username,roles\nann,\nbob,device",
		jsonLinesType: `{"user":{"username":"ann"}}` + "\n" + `{"user":{"username":"bob","roles":[{"name":"device"}]}}`,
	} {
		a := newTestAPI(t)
		a.expect("POST import", jsonLinesType, `{"role":{"name":"device"}}`, 200, "")
		a.expect("POST import?dry_run=true", kind, file, 200, warning+"1;")
		a.expect("POST import", kind, file, 200, warning+"1;")
		if got := a.expect("POST import", kind, file, 200, ""); strings.Contains(got, warning) {
			t.Errorf("%s: no user is new, but got %s", kind, got)
		}
	}
}
