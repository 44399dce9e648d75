package value

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"testing"
	"time"
	"unicode/utf8"
)

// FuzzJSON compares what is read and written with what encoding/json makes of it.
func FuzzJSON(f *testing.F) {
	for _, seed := range []string{
		`{"a":[1,-0.5e+3,true,null,{}],"b\u00e4":"x\n\ud800", "a" : 1e-7}`, `[1,]`, `{"a":1,}`, `01`, `-`, `1.`, `"\x"`, `"\u12"`, "\"\xff<\u2028\"", `[[[[`, `1e999`, ` nul`, `{"a" 1}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		var d Document
		err := d.Read(text)
		if valid := json.Valid(d.Text); valid != (err == nil) && !errors.Is(err, errDeep) {
			t.Fatalf("%q: %v", text, err)
		}
		var want, again any
		if err != nil || json.Unmarshal(d.Text, &want) != nil {
			return
		}
		v, err := Parse(d.Text)
		if errors.Is(err, errTooLarge) {
			return
		}
		written, err := AppendJSON(nil, v)
		if errors.Is(err, ErrNotUTF8) && (!utf8.Valid(text) || bytes.Contains(bytes.ToLower(text), []byte(`\ud`))) {
			return
		}
		if err != nil || json.Unmarshal(written, &again) != nil || !reflect.DeepEqual(again, want) {
			t.Fatalf("%q became %q, %v", text, written, err)
		}
		object, _ := want.(map[string]any)
		for name := range object {
			if member := d.Member(name); !json.Valid(member) && !bytes.ContainsRune([]byte(name), '\ufffd') {
				t.Errorf("%q: %q is %q", text, name, member)
			}
		}
	})
}

func TestSmallKeepsItsType(t *testing.T) {
	for _, v := range []any{nil, true, 1, 1.0, math.Inf(1), Huge{"-123456789012345678901"}, "1", "\xff\"", time.Minute, time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)} {
		var again Small
		text, err := json.Marshal(Small{v})
		if err != nil || json.Unmarshal(text, &again) != nil || again.V != v {
			t.Errorf("%#v became %s, %#v, %v", v, text, again.V, err)
		}
	}
}
