package auth_test

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/testdb"
)

// manyRefresh is the refresh interval while a dozen sources are open. With soon, they would keep both cores of a small machine busy.
const manyRefresh = 8 * soon

// ruled is a source whose rules allow ann everything below its own name.
type ruled struct {
	name string
	open func(t *testing.T) auth.Source
	give func(t *testing.T)
	lose []loss
}

// loss is a way in which a source comes to have no rules.
type loss struct {
	name  string
	do    func(t *testing.T)
	stays bool // the old ones may hold, as nobody has taken them away
}

// ruledFile is a file with rules, and others without any.
func ruledFile(t *testing.T, name, rules string, open func(t testing.TB, path string) auth.Source, without map[string]string) ruled {
	path := filepath.Join(t.TempDir(), name)
	x := ruled{name: name, give: func(t *testing.T) { file(t, path, rules) }, open: func(t *testing.T) auth.Source { return open(t, path) }}
	for state, text := range without {
		x.lose = append(x.lose, loss{name: state, do: func(t *testing.T) { file(t, path, text) }})
	}
	x.lose = append(x.lose,
		loss{name: "not valid", stays: true, do: func(t *testing.T) { file(t, path, "{") }},
		loss{name: "deleted", stays: true, do: func(t *testing.T) { must(t, os.Remove(path)) }},
	)
	return x
}

func ruledDatabase(d *testdb.Server) ruled {
	away := false
	put := func(filters map[string]int) func(t *testing.T) {
		return func(t *testing.T) {
			d.Use(t)
			if away {
				must(t, d.Start())
				away = false
			}
			must(t, d.Put(testdb.Account{Name: "ann", Password: "x", Filters: filters}))
		}
	}
	return ruled{
		name: d.Name, give: put(map[string]int{d.Name + "/#": 3}),
		open: func(t *testing.T) auth.Source {
			if d.Name != "postgresql" {
				return sourceOf(t, d, directory.Options{Refresh: manyRefresh})
			}
			s, err := postgresql.New(postgresql.Options{URL: d.URL(), Connections: 2, Refresh: manyRefresh}) // there are many brokers
			must(t, err)
			return s
		},
		lose: []loss{
			{name: "no rows", do: put(nil)},
			{name: "no user", do: func(t *testing.T) { must(t, d.Remove("ann")) }},
			{name: "away", stays: true, do: func(*testing.T) { d.Kill(); away = true }},
		},
	}
}

func ruledService(t *testing.T) ruled {
	var rights atomic.Value
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		text, _ := rights.Load().(string)
		if text == "" {
			panic(http.ErrAbortHandler) // the connection ends
		}
		if r.FormValue("user") != "ann" {
			text = "{}"
		}
		_, _ = io.WriteString(w, text) // the test fails if nobody listens
	}))
	t.Cleanup(web.Close)
	answer := func(text string) func(*testing.T) { return func(*testing.T) { rights.Store(text) } }
	return ruled{
		name: "http", give: answer(`{"http/#":3}`),
		open: func(t *testing.T) auth.Source {
			s, err := httpauth.New(httpauth.Options{LoginURL: web.URL, RightsURL: web.URL, Form: true, Refresh: manyRefresh})
			must(t, err)
			return s
		},
		lose: []loss{{name: "no rights", do: answer("{}")}, {name: "null", do: answer("null")}, {name: "away", stays: true, do: answer("")}},
	}
}

// ruledToken has its rules in what clients send: token is that of ann.
func ruledToken(token *string) ruled {
	with := func(c claims) func(t *testing.T) {
		return func(t *testing.T) {
			all := claims{"sub": "ann"}
			maps.Copy(all, c)
			*token = sign(t, jose.HS256, tokenSecret, all)
		}
	}
	return ruled{
		name: "jwt", give: with(claims{"acl": claims{"all": []string{"jwt/#"}}}),
		open: func(t *testing.T) auth.Source {
			s, err := jwt.New(jwt.Options{Secret: tokenSecret})
			must(t, err)
			return s
		},
		lose: []loss{{name: "no claim", do: with(nil)}, {name: "an empty list", do: with(claims{"acl": []string{}})}, {name: "null", do: with(claims{"acl": nil})}},
	}
}

// everyRuled are sources of every kind. token is what ann sends as her password.
func everyRuled(t *testing.T, token *string) []ruled {
	all := []ruled{
		ruledFile(t, "acl", "allow username ann 3 acl/#\n", func(t testing.TB, path string) auth.Source { return openACL(t, path) },
			map[string]string{"comments": "# allow username ann 3 acl/#\n", "empty": ""}),
		ruledFile(t, "mosquitto", "user ann\ntopic mosquitto/#\n", func(t testing.TB, path string) auth.Source { return openACL(t, path) },
			map[string]string{"no topic": "user ann\n", "comments": "#user ann\n#topic mosquitto/#\n", "empty": ""}),
		ruledFile(t, "ledger", "acl: [{username: ann, filters: {ledger/#: 3}}]\n", func(t testing.TB, path string) auth.Source { return openLedger(t, path) },
			map[string]string{
				"no rules": "users: {bob: {password: x}}\n", "no rules in JSON": "{}", "an empty list": "acl: []\n",
				"an empty list in JSON": `{"acl": []}`, "a rule without any filter": "acl: [{username: ann, filters: {}}]\n",
			}),
		ruledFile(t, "users", "users: {ann: {acl: {users/#: 3}}}\n", func(t testing.TB, path string) auth.Source { return openLedger(t, path) },
			map[string]string{"no user": "users: {bob: {password: x}}\n", "a user without rules": "users: {ann: {password: x}}\n", "an empty list": "users: {ann: {acl: {}}}\n"}),
		ruledService(t), ruledToken(token),
	}
	for _, d := range databases {
		all = append(all, ruledDatabase(d))
	}
	return all
}

// A source that loses its rules, or is away, gives nobody rights that the client did not
// have, whatever other source is beside it. The test is not parallel: it stops the servers
// of others.
func TestFewerRulesFewerRights(t *testing.T) { //nolint:paralleltest // see above
	var token string
	all := everyRuled(t, &token)
	for _, x := range all {
		for _, loss := range x.lose {
			t.Run(x.name+", "+loss.name, func(t *testing.T) {
				for _, one := range all {
					one.give(t)
				}
				var brokers []*judged
				for _, y := range all {
					if y.name == x.name {
						brokers = append(brokers, judgedBy(t, "", x.open(t)))
					} else {
						brokers = append(brokers, judgedBy(t, y.name, x.open(t), y.open(t)))
					}
				}
				before := make([]map[string]bool, len(brokers))
				for i, b := range brokers {
					before[i] = b.decisions(t, token)
					if want := rightsBelow(x.name, b.other); !maps.Equal(before[i], want) {
						t.Fatalf("beside %q, with all rules: %v, want %v", b.other, before[i], want)
					}
				}
				defer x.give(t)
				loss.do(t)
				for i, b := range brokers {
					_ = b.hook.Reload() // some are not valid
					if !loss.stays {
						eventually(t, "the end of the rights beside "+b.other, func() bool {
							after := b.decisions(t, token)
							b.wantNoMore(t, after, before[i])
							return maps.Equal(after, rightsBelow(b.other))
						})
						continue
					}
					b.wantNoMore(t, b.decisions(t, token), before[i])
				}
			})
		}
	}
}

// judged is a broker whose decisions are looked at.
type judged struct {
	*broker
	hook  *auth.Hook
	other string // the source beside the one that loses its rules, "" if there is none
	dials int
}

func judgedBy(t *testing.T, other string, sources ...auth.Source) *judged {
	t.Helper()
	admits, err := auth.NewLedger("everybody", everybody())
	must(t, err)
	b, hook := startBroker(t, &auth.Options{Sources: append([]auth.Source{admits}, sources...)})
	return &judged{broker: b, hook: hook, other: other}
}

// wantNoMore fails the test if something is allowed that was not.
func (b *judged) wantNoMore(t *testing.T, after, before map[string]bool) {
	t.Helper()
	for what := range after {
		if !before[what] {
			t.Fatalf("beside %q, %s, which was not allowed", b.other, what)
		}
	}
}

// rightsBelow are the decisions that allow ann what is below some names.
func rightsBelow(names ...string) map[string]bool {
	allowed := map[string]bool{}
	for _, name := range names {
		if name != "" {
			for _, what := range []string{"subscribes " + name + "/#", "subscribes " + name + "/1", "publishes " + name, "receives " + name} {
				allowed["ann "+what] = true
			}
		}
	}
	return allowed
}

// decisions are all that clients, who connect for it, are allowed.
func (b *judged) decisions(t *testing.T, token string) map[string]bool {
	allowed := map[string]bool{}
	b.dials++
	for _, name := range []string{"ann", "bob", ""} {
		password := token
		if name != "ann" {
			password = ""
		}
		id := fmt.Sprint("dev-", name, b.dials)
		b.dial(t, "", user(id, name, password))
		cl, _ := b.Client(id)
		for _, topic := range []string{"acl", "mosquitto", "ledger", "users", "http", "jwt", "postgresql", "mysql", "redis", "", "$SYS/broker", "$SYS/broker/connection/clients"} {
			for _, filter := range []string{topic + "/#", topic + "/1"} {
				d, err := b.hook.OnACLCheck(cl, filter, false)
				allowed[name+" subscribes "+filter] = err == nil && d == mqtt.Allow
			}
			d, err := b.hook.OnACLCheck(cl, topic+"/1", true)
			allowed[name+" publishes "+topic] = err == nil && d == mqtt.Allow
			deliver := b.hook.OnDeliveryCheck(cl, topic+"/#")
			allowed[name+" receives "+topic] = allowed[name+" subscribes "+topic+"/#"] && (deliver == nil || deliver(topic+"/1"))
		}
	}
	maps.DeleteFunc(allowed, func(_ string, yes bool) bool { return !yes })
	return allowed
}
