package auth_test

import (
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
)

func TestLinesThatMatchLiterallyAreReported(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`deny username "guest1" 3 door/open`:       "remove the quotes",
		`deny username “guest1” 3 door/open`:       "remove the quotes",
		`deny clientid 'guest1' 3 door/open`:       "remove the quotes",
		`deny username guest1,guest2 3 door/open`:  "one line per name",
		`deny username guest* 3 door/open`:         "only on its own",
		`deny username guest1 3 "door/open"`:       "remove the quotes",
		`deny username guest1 3 a,home/private/*`:  "the wildcards are + and #",
		`allow username * 3 home/${username}/#`:    "use %u",
		`deny username guest1 1 $delayed/#`:        "remove the prefix",
		"user guest*\ntopic deny door/open":        "only on its own",
		"user guest1\ntopic deny home/%u/#":        "in a pattern line",
		"pattern deny \"door/open\"":               "remove the quotes",
		`deny username "" 3 #`:                     "",
		`allow username * 3 home/%u/#,$SYS/#`:      "",
		`allow username CN=ann,O=example 3 home/#`: "",
		`deny username * 3 home/${username}/#`:     "",
		`{deny, all, all, ["home/%u/#"]}.`:         "use ${username}",
		`{deny, all, all, ["${username}/#"]}.`:     "",
		`allow ip * 3 #`:                           "",
		"user ann\ntopic a\npattern home/%u/#":     "",
	} {
		rules, err := auth.ParseACL("acl", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(rules.Warnings(), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) || got != "" && !strings.HasPrefix(got, "acl:") {
			t.Errorf("%s: the warning is %q, want %q", text, got, want)
		}
	}
}
