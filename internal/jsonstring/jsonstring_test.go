package jsonstring_test

import (
	"encoding/json"
	"testing"
	"unicode/utf8"

	"github.com/linnetmq/linnet/internal/jsonstring"
)

func TestAppendUnquoted(t *testing.T) {
	t.Parallel()
	for quoted, want := range map[string]string{
		`""`:                   "",
		`"a\"\\\/\b\f\n\r\tz"`: "a\"\\/\b\f\n\r\tz",
		`"\u00e9\ud83d\ude00"`: "é😀",
		`"\ufffd"`:             "\ufffd",
		"\"\xb0C\\n\"":         "\xb0C\n",
		`"\ud800x"`:            "\xed\xa0\x80x",
		`"\ud800\u0041"`:       "\xed\xa0\x80A",
		`"a\x"`:                "",
		`"a\u12"`:              "",
		`"a\"`:                 "",
	} {
		if got := jsonstring.AppendUnquoted([]byte(">"), []byte(quoted)); string(got) != ">"+want {
			t.Errorf("%s: have %q, want %q", quoted, got[1:], want)
		}
	}
}

// FuzzAppendUnquoted compares with encoding/json wherever the result is valid UTF-8.
func FuzzAppendUnquoted(f *testing.F) {
	f.Add(`a\n\u00e9\ud83d\ude00`)
	f.Fuzz(func(t *testing.T, text string) {
		quoted := []byte(`"` + text + `"`)
		got := jsonstring.AppendUnquoted(nil, quoted)
		var want string
		if json.Unmarshal(quoted, &want) == nil && utf8.Valid(got) && string(got) != want {
			t.Errorf("%s: have %q, want %q", quoted, got, want)
		}
	})
}
