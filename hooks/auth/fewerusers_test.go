package auth_test

import (
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

// everyKnowing are sources of users of every kind. Each knows a user by its own name, and one
// called both, whose password is another one in each source.
func everyKnowing(t *testing.T) []ruled {
	fileOf := func(name, text string, open func(t testing.TB, path string) auth.Source, without map[string]string) ruled {
		return ruledFile(t, name, strings.ReplaceAll(text, "NAME", name), open, without)
	}
	ledger := func(t testing.TB, path string) auth.Source { return openLedger(t, path) }
	all := []ruled{
		fileOf("passwords", "NAME:"+sum("secret")+"\nboth:"+sum("passwords")+"\n", openPasswords,
			map[string]string{"no user": "bob:" + sum("secret") + "\n", "empty": ""}),
		fileOf("users", "users: {NAME: {password: secret}, both: {password: NAME}}\n", ledger,
			map[string]string{"no user": "users: {bob: {password: secret}}\n", "an empty list": "users: {}\n", "no password": "users: {users: {acl: {a: 3}}, both: {acl: {a: 3}}}\n"}),
		fileOf("rules", "auth: [{username: NAME, password: secret, allow: true}, {username: both, password: NAME, allow: true}]\n", ledger,
			map[string]string{"no rule": "acl: [{}]\n", "an empty list": "auth: []\n", "nobody is allowed": "auth: [{username: rules, password: secret}]\n"}),
		knowingService(t),
	}
	for _, d := range databases {
		all = append(all, knowingDatabase(t, d))
	}
	return all
}

// sum is the hash of a password that costs least.
func sum(password string) string {
	salted := sha512.Sum512([]byte(password + "saltsalt"))
	return "$6$" + base64.StdEncoding.EncodeToString([]byte("saltsalt")) + "$" + base64.StdEncoding.EncodeToString(salted[:])
}

// verifier has the users of a password file, and no guard that counts their failures.
type verifier struct{ *passwd.File }

func (v verifier) OnConnectAuthenticate(_ *mqtt.Client, pk *packets.Connect) (mqtt.Decision, error) {
	if !v.Knows(pk.Username) {
		return mqtt.Pass, nil
	}
	if ok, _, err := v.Verify(pk.Username, pk.Password); !ok {
		return mqtt.Deny, err
	}
	return mqtt.Allow, nil
}

func openPasswords(t testing.TB, path string) auth.Source {
	t.Helper()
	users, err := passwd.Open(path, nil)
	must(t, err)
	return auth.FromPasswords("passwords", verifier{users}, users)
}

func knowingService(t *testing.T) ruled {
	var admits atomic.Value
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := admits.Load().(string)
		switch login := r.FormValue("user") + " " + r.FormValue("password"); {
		case text == "away":
			panic(http.ErrAbortHandler) // the connection ends
		case text == "fails":
			w.WriteHeader(http.StatusInternalServerError)
		case text == "1" && login != "http secret" && login != "both http":
			text = "0"
		}
		_, _ = io.WriteString(w, text) // the test fails if nobody listens
	}))
	t.Cleanup(web.Close)
	answer := func(text string) func(*testing.T) { return func(*testing.T) { admits.Store(text) } }
	return ruled{
		name: "http", give: answer("1"),
		open: func(t *testing.T) auth.Source {
			s, err := httpauth.New(httpauth.Options{LoginURL: web.URL, Form: true, Refresh: manyRefresh})
			must(t, err)
			return s
		},
		lose: []loss{
			{name: "no user", do: answer("0")},
			{name: "an empty answer", stays: true, do: answer("")},
			{name: "fails", stays: true, do: answer("fails")},
			{name: "away", stays: true, do: answer("away")},
		},
	}
}

func knowingDatabase(t *testing.T, d *testdb.Server) ruled {
	x := ruledDatabase(d)
	start := x.give
	secret, own := sum("secret"), sum(d.Name)
	x.give = func(t *testing.T) {
		start(t)
		must(t, d.Put(testdb.Account{Name: d.Name, Password: secret}))
		must(t, d.Put(testdb.Account{Name: "both", Password: own}))
	}
	x.lose = []loss{
		{name: "no user", do: func(t *testing.T) { must(t, d.Remove(d.Name)); must(t, d.Remove("both")) }},
		x.lose[len(x.lose)-1], // away
	}
	return x
}

// A source that loses its users, or is away, has nobody admitted who was refused, whatever other
// source is beside it. The test is not parallel: it stops the servers of others.
func TestFewerUsersFewerLogins(t *testing.T) { //nolint:paralleltest // see above
	all := everyKnowing(t)
	for _, x := range all {
		for _, loss := range x.lose {
			t.Run(x.name+", "+loss.name, func(t *testing.T) {
				for _, one := range all {
					one.give(t)
				}
				defer x.give(t)
				var brokers []*admitting
				for _, y := range all {
					sources := []auth.Source{x.open(t)}
					if y.name != x.name {
						sources = append(sources, y.open(t))
					}
					b, hook := startBroker(t, &auth.Options{Sources: sources})
					brokers = append(brokers, &admitting{b, hook, x.name, y.name})
				}
				before := make([]string, len(brokers))
				for i, b := range brokers {
					before[i] = b.admitted(t)
					if !strings.Contains(before[i], x.name+" secret\n") || !strings.Contains(before[i], b.other+" secret\n") {
						t.Fatalf("beside %s, with all users: %q", b.other, before[i])
					}
				}
				loss.do(t)
				for i, b := range brokers {
					_ = b.hook.Reload() // some are not valid
					left := func() bool {
						after := b.admitted(t)
						for login := range strings.Lines(after) {
							own := login == "both "+b.other+"\n" && !loss.stays // who is in one source alone has the password of that one
							if !own && !strings.Contains(before[i], login) {
								t.Fatalf("beside %s, %q is admitted, who was not", b.other, login)
							}
						}
						return !strings.Contains(after, x.name+" secret\n")
					}
					if loss.stays {
						left()
					} else {
						eventually(t, "the end of the user beside "+b.other, left)
					}
				}
			})
		}
	}
}

// admitting is a broker that is asked whom it admits.
type admitting struct {
	*broker
	hook       *auth.Hook
	one, other string // its sources
}

// admitted are the logins that succeed, each a line with username and password.
func (b *admitting) admitted(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, login := range [][2]string{
		{"both", b.one}, // first who is known: strangers cost as much as the last of them, or a slow hash if there was none
		{b.other, "secret"},
		{b.other, ""},
		{b.one, "secret"},
		{b.one, "wrong"},
		{b.one, ""},
		{"both", b.other},
		{"stranger", "secret"},
		{"", ""},
	} {
		clientID := "c" + login[0] // the previous user's session may not have ended yet
		c := b.dialRefused(t, "", user(clientID, login[0], login[1]))
		if c.Connack.Code == packets.CodeSuccess {
			fmt.Fprintf(&all, "%s %s\n", login[0], login[1])
		}
		c.Close()
	}
	return all.String()
}
