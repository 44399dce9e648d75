package auth_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/directory"
	"github.com/linnetmq/linnet/hooks/auth/guard"
	"github.com/linnetmq/linnet/hooks/auth/httpauth"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/hooks/auth/mysql"
	"github.com/linnetmq/linnet/hooks/auth/postgresql"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testdb"
)

// Wrong passwords of every source are counted as those of a file, and the answer does not
// tell whether there is the user.
func TestAttackGuessEverySource(t *testing.T) {
	t.Parallel()
	try := func(t *testing.T, source auth.Source) {
		t.Helper()
		login, err := guard.New(guard.Options{PerUser: guard.Rate{Burst: 2, Every: time.Hour}, Delay: -1})
		must(t, err)
		b, _ := startBroker(t, &auth.Options{Guard: login, Sources: []auth.Source{source}})
		answers := map[string]string{}
		for _, name := range []string{"guess", "nobody"} {
			for _, password := range []string{"wrong", "false", "secret"} {
				pk := b.dialRefused(t, "", user("c", name, password)).Connack
				answers[name] += fmt.Sprintf("%v %q\n", pk.Code, pk.Properties.ReasonString)
			}
		}
		if a := answers["guess"]; a != answers["nobody"] || !strings.Contains(a, packets.ErrBadUsernameOrPassword.String()) || !strings.Contains(a, packets.ErrQuotaExceeded.String()) {
			t.Errorf("the answers are %q", answers)
		}
	}
	databases.Each(t, func(t *testing.T, d *testdb.Server) {
		must(t, d.Put(testdb.Account{Name: "guess", Password: mustBcrypt(t, "secret")}))
		try(t, sourceOf(t, d, directory.Options{}))
	})
	t.Run("http", func(t *testing.T) {
		t.Parallel()
		service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.FormValue("user") == "guess" && r.FormValue("password") == "secret" {
				fmt.Fprint(w, "1")
			}
		}))
		t.Cleanup(service.Close)
		source, err := httpauth.New(httpauth.Options{LoginURL: service.URL, Form: true})
		must(t, err)
		try(t, source)
	})
}

// The tables of EMQX work with its queries: a salt and administrators, and rights of which
// the first that fits decides. No query has a name, which poolers would not know.
func TestEMQXTables(t *testing.T) {
	t.Parallel()
	databases[:2].Each(t, func(t *testing.T, d *testdb.Server) {
		// SHA-256 of the salt and "correct horse"
		const hash = "869a1fa0609a1d15a5c3eb891428b7a6c8395b2ee10c4762e97ffca0ebe8c0b5"
		must(t, d.Run(
			"DROP TABLE IF EXISTS emqx_user, emqx_acl", // the test may run several times
			"CREATE TABLE emqx_user (username varchar(100), password_hash varchar(100), salt varchar(40), is_superuser boolean)",
			"CREATE TABLE emqx_acl (id int, username varchar(100), permission varchar(5), action varchar(9), topic varchar(100), qos int)",
			"INSERT INTO emqx_user VALUES ('ann', '"+hash+"', 'pepper', false), ('root', '"+hash+"', 'pepper', true)",
			"INSERT INTO emqx_acl VALUES (1, 'ann', 'deny', 'all', 'a/secret', NULL), (2, 'ann', 'allow', 'publish', 'a/#', NULL), (3, 'ann', 'allow', 'subscribe', 'eq b/#', NULL), (4, 'ann', 'allow', 'all', 'c', 1)",
		))
		users := "SELECT password_hash, salt, is_superuser FROM emqx_user WHERE username = ${username} LIMIT 1"
		const rights = "SELECT permission, action, topic, qos FROM emqx_acl WHERE username = ${username} ORDER BY id"
		o := directory.Options{}
		o.Format.Hash = "sha256"
		var source *directory.Source
		var err error
		if d.Name == "mysql" {
			source, err = mysql.New(mysql.Options{URL: d.URL(), Users: users, Rights: rights, Options: o})
		} else {
			users = strings.Replace(users, " FROM", ", NOT EXISTS (SELECT FROM pg_prepared_statements) AS allow FROM", 1)
			source, err = postgresql.New(postgresql.Options{URL: d.URL(), Users: users, Rights: rights, Options: o, Connections: 1})
		}
		must(t, err)
		b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
		wantCode(t, "a wrong password", b.dialRefused(t, "", user("c", "ann", "pepper")).Connack.Code, packets.ErrBadUsernameOrPassword)
		c := b.dial(t, "", user("c", "ann", "correct horse"))
		wantCode(t, "a/b", publish(t, c, "a/b"), packets.CodeSuccess)
		wantCode(t, "a/secret", publish(t, c, "a/secret"), denied)
		wantCode(t, "what is limited to a QoS", publish(t, c, "c"), denied)
		wantCode(t, "b/#", c.Subscribe("b/#", 0), packets.CodeSuccess)
		wantCode(t, "b/1", c.Subscribe("b/1", 0), denied)
		wantCode(t, "an administrator", b.dial(t, "", user("r", "root", "correct horse")).Subscribe("#", 0), packets.CodeSuccess)
	})
}

// A token that is sent as username is in no log and not in the client's name, whether it
// counts or not.
func TestTokenIsNotShown(t *testing.T) {
	t.Parallel()
	source, err := jwt.New(jwt.Options{Secret: tokenSecret, InUsername: true})
	must(t, err)
	var log logged
	logger := slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s := mqtt.New(&mqtt.Options{Logger: logger})
	must(t, s.AddHook(new(auth.Hook), &auth.Options{Sources: []auth.Source{source}, Logger: logger}))
	b := serve(t, s)
	good := sign(t, jose.HS256, tokenSecret, claims{"sub": "ann"})
	bad := sign(t, jose.HS256, append(tokenSecret, 'x'), claims{"sub": "eve"})
	c := b.dial(t, "", user("dev", good, ""))
	wantCode(t, "a token that does not count", b.dialRefused(t, "", user("x", bad, "")).Connack.Code, packets.ErrBadUsernameOrPassword)
	wantCode(t, "subscribe", c.Subscribe("a", 0), denied)
	if cl, ok := b.Client("dev"); !ok || cl.Username() != "ann" {
		t.Error("the client is not called by the token's subject")
	}
	if log.count("eyJ") != 0 || log.count("username=ann") == 0 {
		t.Errorf("the log is %s", log.text.String())
	}
}
