package rest

import (
	"cmp"
	"errors"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/rest/apitypes"
)

// hotFile is a file with the rule hot. Changes do not come at once: the API sees to that.
type hotFile struct {
	text string
	err  error
}

func (f *hotFile) Read() apitypes.WrittenRules {
	return apitypes.WrittenRules{File: "linnet.yaml", Rules: []apitypes.WrittenRule{{Name: "hot", Text: f.text}}}
}

func (f *hotFile) Change(c EntryChange) (string, error) {
	if f.err == nil {
		f.text = cmp.Or(c.Text, f.text)
	}
	return "hot", f.err
}

func TestTwoPeopleEditARule(t *testing.T) {
	t.Parallel()
	a := newTestAPI(t, func(o *Options) { o.RuleFile = &hotFile{text: "first"} })
	read := header("If-Match", want[apitypes.WrittenRules](a, 200, "GET", "/api/v1/config/rules", "").Rules[0].ETag)
	for _, tt := range []struct {
		method, body string
		status       int
	}{{"PATCH", `{"text":"second"}`, 200}, {"PATCH", `{"text":"third"}`, 412}, {"DELETE", "", 412}} {
		if status, text := a.text(tt.method, "/api/v1/config/rules/hot", tt.body, read); status != tt.status {
			t.Errorf("%s %s: %d %s, want %d", tt.method, tt.body, status, text, tt.status)
		}
	}
	if lines := a.audit.String(); !strings.Contains(lines, `"before":"first","after":"second"`) {
		t.Errorf("the audit log has %s", lines)
	}
}

func TestRuleIsNotChanged(t *testing.T) {
	t.Parallel()
	for file, wanted := range map[RuleFile]int{
		nil: 409, &hotFile{err: ErrNoRule}: 404, &hotFile{err: ErrBadRule}: 422, &hotFile{err: errors.New("read-only")}: 409,
	} {
		a := newTestAPI(t, func(o *Options) { o.RuleFile = file })
		if status, text := a.text("PATCH", "/api/v1/config/rules/hot", `{"enabled":true}`); status != wanted {
			t.Errorf("%v: %d %s, want %d", file, status, text, wanted)
		}
	}
}
