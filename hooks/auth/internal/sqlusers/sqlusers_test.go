package sqlusers

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/auth"
)

// loose is a database that has one user and does not look closely at names.
type loose struct{ row Result }

func (db loose) Query(context.Context, string, [][]byte) (*Result, error) { return &db.row, nil }
func (loose) Close() error                                                { return nil }

// A user is whoever has exactly the name in the answer, as far as the query asks for it.
func TestExactNames(t *testing.T) {
	t.Parallel()
	db := loose{Result{Columns: []string{"Username", "clientid", "cert_common_name", "password"}, Rows: [][][]byte{{[]byte("bob"), []byte("dev "), []byte("pump"), []byte("x")}}}}
	for _, tt := range []struct {
		query, username, clientID string
		want                      bool
	}{
		{"${username}", "bob", "other", true},
		{"${username}", "BOB", "dev", false},
		{"${username}", "bob ", "dev", false},
		{"?", "BOB", "dev", false},
		{"${clientid}", "other", "dev", true},
		{"${clientid}", "bob", "DEV", false},
		{"${cert_common_name}", "other", "other", true},
	} {
		b, err := New(db, false, tt.query, None)
		if err != nil {
			t.Fatal(err)
		}
		user, err := b.Lookup(t.Context(), &auth.Request{
			Username: tt.username, ClientID: tt.clientID, Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "pump"}},
		})
		if err != nil || (user != nil) != tt.want {
			t.Errorf("%+v: %+v, %v", tt, user, err)
		}
	}
}

// Queries of EMQX work as they are, and one that cannot says why.
func TestPlaceholders(t *testing.T) {
	t.Parallel()
	q, err := parse("SELECT a FROM b WHERE c = ${cert_common_name} AND d = ${username} AND e = ${cert_common_name}", true)
	if err != nil {
		t.Fatal(err)
	}
	if want := "SELECT a FROM b WHERE c = $1 AND d = $2 AND e = $3"; q.text != want {
		t.Errorf("%s, want %s", q.text, want)
	}
	r := &auth.Request{Username: "bob", Certificate: &x509.Certificate{Subject: pkix.Name{CommonName: "pump"}}}
	if args := q.args(r, ""); !slices.EqualFunc(args, []string{"pump", "bob", "pump"}, func(a []byte, b string) bool { return string(a) == b }) {
		t.Errorf("%q", args)
	}
	for text, want := range map[string]string{
		"${zone}":                  "${zone} is not supported: Linnet has no zones; use",
		"${topic}":                 "remove the condition",
		"c = '${cert_subject}'":    "remove the quotes",
		"${username} ${cert_name}": "${cert_name} is not supported",
	} {
		if _, err := parse(text, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// Who comes without a certificate is nobody where it alone says who a client is.
func TestNoCertificate(t *testing.T) {
	t.Parallel()
	b, err := New(loose{}, true, "SELECT password FROM devices WHERE name = ${cert_common_name}", None)
	if err != nil {
		t.Fatal(err)
	}
	if key := b.Key(&auth.Request{Username: "bob", ClientID: "pump"}); key != "" {
		t.Errorf("it is asked about %q", key)
	}
}
