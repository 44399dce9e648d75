package erlang

import (
	"reflect"
	"strings"
	"testing"
)

func TestConsult(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"% {a}.\n{a, 'B c', [1, -2]}. % more": `{'a', 'B c', [1, -2]}`,
		`{<<"é"/utf8>>, "a" "%b", <<>>}.`:     `{"é", "a%b", ""}`,
		`"\"\\\.\s\101\x41\x{41}\d\n".`:       `"\"\\. AAA\x{7F}\x{A}"`,
		"{allow, all}\n{deny, all}.":          "f:1: missing period after this term",
		"\n{allow all}.":                      "f:2: expected a comma or }",
		"{allow, All}.":                       "f:1: expected a word",
		"{allow,\n\"a}.\n":                    "f:2: the closing quote is missing",
		strings.Repeat("[", maximumDepth+2):   "f:1: terms are nested too deeply",
	} {
		forms, err := Consult("f", text)
		var got string
		if err != nil {
			got = err.Error()
		} else {
			got = Format(forms[0].Term)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: have %s, want %s", text, got, want)
		}
	}
}

// backup has the record {t, 256, <<"x">>, [1]}.
const backup = closedLog + "\x00\x00\x00\x15" + termMagic + "\x83h\x04w\x01tb\x00\x00\x01\x00m\x00\x00\x00\x01xk\x00\x01\x01"

func TestBackup(t *testing.T) {
	t.Parallel()
	got, err := Backup([]byte(backup))
	if want := []Tuple{{Atom("t"), int64(256), "x", List{int64(1)}}}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("have %v and %v, want %v", got, err, want)
	}
	for n := range len(backup) {
		if _, err := Backup([]byte(backup[:n])); err == nil && n != len(closedLog) {
			t.Errorf("the first %d bytes pass for a backup", n)
		}
	}
}

func FuzzTerms(f *testing.F) {
	f.Add(backup)
	f.Add(`{allow, {'and', [{user, <<"a\n">>}]}, all, ["#", {eq, "\x{41}"}]}.`)
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Backup([]byte(text))
		forms, _ := Consult("f", text)
		for _, form := range forms {
			written := Format(form.Term)
			if again, err := Consult("f", written+"."); err != nil || !reflect.DeepEqual(again[0].Term, form.Term) {
				t.Errorf("%s is read as %v: %v", written, again, err)
			}
		}
	})
}
