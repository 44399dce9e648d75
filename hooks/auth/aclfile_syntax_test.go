package auth_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

func TestACLWordsAndQuotedTopics(t *testing.T) {
	t.Parallel()
	f := mustACL(t, `
allow username * publish out
allow username * Subscribe in
allow username * all both
allow username * publish,subscribe listed
deny  username * all "living room/safe"
allow username * publish "living room/#",hall,"a, b"
allow username * publish "literal"
`)
	for _, tt := range []struct {
		topic              string
		publish, subscribe mqtt.Decision
	}{
		{"out", mqtt.Allow, mqtt.Pass},
		{"in", mqtt.Pass, mqtt.Allow},
		{"both", mqtt.Allow, mqtt.Allow},
		{"listed", mqtt.Allow, mqtt.Allow},
		{"living room/safe", mqtt.Deny, mqtt.Deny},
		{"living room/lamp", mqtt.Allow, mqtt.Pass},
		{"hall", mqtt.Allow, mqtt.Pass},
		{"a, b", mqtt.Allow, mqtt.Pass},
		{"a", mqtt.Pass, mqtt.Pass},
		{"literal", mqtt.Pass, mqtt.Pass},
		{`"literal"`, mqtt.Allow, mqtt.Pass},
	} {
		for action, want := range map[auth.Action]mqtt.Decision{pub: tt.publish, sub: tt.subscribe} {
			if have := authorize(t, f, who{"c", "joe", "192.0.2.1"}, action, tt.topic).Decision; have != want {
				t.Errorf("%v %s: have %v, want %v", action, tt.topic, have, want)
			}
		}
	}
}

func TestACLErrorsNameTheLikelySyntax(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"# comment\n{allow, all, publish, [\"a\"]}.": "acl.conf:2: this looks like a line of an EMQX acl.conf",
		`allow username * 3 living room`:             "put a topic that contains a space in double quotes",
		`allow username * 3 "living room`:            "expected 5 columns",
		`allow username * 3 "a b", c`:                "expected 5 columns",
		`allow username * 3 "a b" # why`:             "expected 5 columns",
		`allow username "a b" 3 c`:                   "expected 5 columns",
		`allow username * read c`:                    "or the word publish, subscribe or all",
	} {
		if _, err := auth.ParseACL("acl.conf", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: have %v, want %q in it", text, err, want)
		}
	}
}

func TestWrongFileIsNotParsedToItsEnd(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"", "user a\n"} {
		_, err := auth.ParseACL("log.csv", []byte(first+strings.Repeat("2027-01-01,sensor,12.5\n", 1000)))
		if text := fmt.Sprint(err); strings.Count(text, "log.csv:") != 100 || !strings.HasSuffix(text, "check that this is the right file") {
			t.Errorf("after %q: %.300s", first, text)
		}
	}
}
