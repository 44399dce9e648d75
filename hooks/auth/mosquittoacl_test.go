package auth_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

// An acl_file of Mosquitto's. The answers below are those of Mosquitto 2.0; of
// subscriptions, what it delivers.
const mosquittoRules = "\ufeff# clients without a username\r\n" + `topic read $SYS/#
topic public/#
topic deny public/closed
  pattern write up/%c
pattern deny up/evil
user roger
topic foo/bar
topic read news/#
topic deny news/secret/#
topic write Living Room/#
topic deny a,b/x
topic readwrite a,b/#
topic literal/%c
user ann
topic readwrite ann/+
pattern read mail/%u
pattern read open/#
user *
topic nobody/#
user Jo Smith
topic jo/#
user ann
topic read more
`

func TestMosquittoACL(t *testing.T) {
	t.Parallel()
	rules, err := auth.ParseACL("acl", []byte(mosquittoRules))
	if err != nil {
		t.Fatal(err)
	}
	hook := new(auth.Hook)
	if err := hook.Init(&auth.Options{Sources: []auth.Source{rules}}); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		client, user, action, topic string
		allowed                     bool
	}{
		{"c", "", "receive", "$SYS/broker/uptime", true},
		{"c", "roger", "receive", "$SYS/broker/uptime", false},
		{"c", `""`, "receive", "$SYS/broker/uptime", false},
		{"c", "", "publish", "public/a", true},
		{"c", "", "publish", "public/closed", false},
		{"c", "ann", "publish", "public/a", false},
		{"c", "roger", "publish", "foo/bar", true},
		{"c", "roger", "publish", "foo/bar/baz", false},
		{"c", "", "publish", "foo/bar", false},
		{"c", "ann", "publish", "foo/bar", false},
		{"c", "roger", "receive", "news/today", true},
		{"c", "roger", "publish", "news/today", false},
		{"c", "roger", "receive", "news/secret/1", false},
		{"c", "roger", "subscribe", "news/#", true}, // without those messages
		{"c", "roger", "subscribe", "news/secret/#", false},
		{"c", "roger", "publish", "Living Room/lamp", true},
		{"c", "roger", "receive", "Living Room/lamp", false},
		{"c", "roger", "publish", "a,b/x", false},
		{"c", "roger", "publish", "a,b/y", true},
		{"c", "roger", "publish", "literal/c", false},
		{"c", "roger", "publish", "literal/%c", true},
		{"c", "ann", "publish", "ann/x", true},
		{"c", "ann", "receive", "mail/ann", true},
		{"c", "ann", "receive", "more", true},
		{"c", "roger", "receive", "mail/ann", false},
		{"c", "", "receive", "mail/", false},
		{"c", "ann", "publish", "mail/ann", false},
		{"c", "ann", "publish", "up/c", true},
		{"c", "", "publish", "up/c", true},
		{"a/b", "", "publish", "up/a/b", true},
		{"c", "", "receive", "up/c", false},
		{"d", "", "publish", "up/c", false},
		{"evil", "ann", "publish", "up/evil", false},
		{"#", "+", "publish", "up/c", false},
		{"c", "eve", "receive", "open/a", true},
		{"c#", "eve", "receive", "open/a", false},
		{"c", "+", "receive", "open/a", false},
		{"c#", "", "receive", "public/a", true}, // by a rule of its own
		{"c", "Jo Smith", "publish", "jo/a", true},
		{"c", "ann", "publish", "nobody/a", false},
		{"c", "*", "publish", "nobody/a", true},
	} {
		action, _ := auth.ParseAction(tt.action)
		e, err := hook.Explain(&auth.Request{ClientID: tt.client, Username: tt.user, Action: action, Topic: tt.topic})
		if err != nil || (e.Decision == mqtt.Allow) != tt.allowed {
			t.Errorf("client %q user %q %s %s: %v by %s, %v; want allowed %t", tt.client, tt.user, tt.action, tt.topic, e.Decision, e.Rule, err, tt.allowed)
		}
	}
}

func TestMosquittoACLRefuses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ text, want string }{
		{"topic\n", "f:1: topic requires a value"},
		{"user  \n", "f:1: user requires a value"},
		{"\n#\ntopic reed a\n", `f:3: invalid access "reed"; use read, write, readwrite or deny before the topic`},
		{"topic a/#/b\n", `f:1: topic "a/#/b": `},
		{"topic a\nallow a\n", `f:2: unknown keyword "allow"; use user, topic or pattern`},
		{"user j\xfcrgen\ntopic deny b\xfcro\n", `f:1: "j\xfcrgen" is not valid UTF-8`},
		{"user ann\ntopic a b\ntopic\n", "f:2: invalid access \"a\"; use read, write, readwrite or deny before the topic\nf:3: topic requires a value"},
	} {
		if _, err := auth.ParseACL("f", []byte(tt.text)); err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%q: error %v, want %s", tt.text, err, tt.want)
		}
	}
}

// A pattern belongs to nobody, though it stands below the line of a user.
func TestMosquittoPatternsForEverybody(t *testing.T) {
	t.Parallel()
	rules, err := auth.ParseACL("f", []byte("pattern read open\nuser ann\npattern readwrite #\npattern read mail/%u\npattern deny closed\ntopic ann/#\n"))
	want := []string{`f:3: "pattern readwrite #" applies to all clients, not only to user ann; use a topic line to limit it to that user`}
	if got := rules.Warnings(); err != nil || !slices.Equal(got, want) {
		t.Errorf("warnings %q, %v; want %q", got, err, want)
	}
}

// Whatever the text is, there is no crash, and nothing that was not read as a rule
// allows anything.
func FuzzMosquittoACL(f *testing.F) {
	f.Add([]byte(mosquittoRules))
	f.Fuzz(func(t *testing.T, text []byte) {
		rules, err := auth.ParseACL("f", text)
		if err != nil || strings.Contains(string(text), "allow") || strings.Contains(string(text), "topic") || strings.Contains(string(text), "pattern") {
			return
		}
		v, err := rules.Authorize(t.Context(), &auth.Request{ClientID: "c", Username: "u", Action: auth.Publish, Topic: "a"})
		if err != nil || v.Decision == mqtt.Allow {
			t.Errorf("%v, %v", v, err)
		}
	})
}
