package jwt

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/go-jose/go-jose/v4"
)

// issuer publishes keys and signs tokens.
type issuer struct {
	set      atomic.Pointer[[]byte]
	requests atomic.Int32
	source   *Source
}

func newIssuer(t *testing.T) *issuer {
	t.Helper()
	i := new(issuer)
	var err error
	i.source, err = New(Options{JWKS: "http://localhost/keys", Algorithms: []string{"EdDSA"}, Client: &http.Client{Transport: service(func(*http.Request) (*http.Response, error) {
		i.requests.Add(1)
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(*i.set.Load()))}, nil
	})}})
	if err != nil {
		t.Fatal(err)
	}
	return i
}

// sign publishes a new key in place of the old one, and makes a token with it.
func (i *issuer) sign(t *testing.T, id, use, claims string) string {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	public, private, err := ed25519.GenerateKey(nil)
	must(err)
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public, KeyID: id, Use: use}}})
	must(err)
	i.set.Store(&set)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: jose.JSONWebKey{Key: private, KeyID: id}}, nil)
	must(err)
	signed, err := signer.Sign([]byte(claims))
	must(err)
	text, err := signed.CompactSerialize()
	must(err)
	return text
}

// Each token has a key that is published a moment before it comes.
func TestTokensOfIssuers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		for _, tt := range []struct{ key, use, claims, want string }{
			{"1", "sig", `{"sub":"ann"}`, "ann"},
			{"2", "", `{"sub":42,"jti":7}`, "42"},
			{"3", "", `{"sub":9007199254740993}`, "9007199254740993"},
			{"", "", `{"sub":"bob"}`, "bob"},
			{"4", "enc", `{"sub":"ann"}`, ""},
			{"5", "", `{"sub":true}`, ""},
			{"6", "", `{"sub":"ann","exp":1}`, ""},
		} {
			g, user := i.source.verify(i.sign(t, tt.key, tt.use, tt.claims), "", "")
			if user != tt.want || g.err != nil || (g.refused == nil) != (tt.want != "") {
				t.Errorf("%+v: user %q, %+v", tt, user, g)
			}
		}
	})
}

func TestLenientTimes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the time is 946684800
		i := newIssuer(t)
		for _, tt := range []struct {
			claims          string
			strict, lenient bool
			expires         int64
		}{
			{`"exp":946690000`, true, true, 946690000},
			{`"exp":"946690000"`, false, true, 946690000},
			{`"exp":"946690000.5","nbf":"1"`, false, true, 946690000},
			{`"iat":946690000`, false, true, 0},
			{`"iat":"today"`, false, true, 0},
			{`"exp":"1"`, false, false, 0},
			{`"exp":""`, false, false, 0},
			{`"exp":"never"`, false, false, 0},
			{`"nbf":"946690000"`, false, false, 0},
		} {
			text := i.sign(t, tt.claims, "", `{"sub":"ann",`+tt.claims+`}`)
			for lenient, want := range map[bool]bool{false: tt.strict, true: tt.lenient} {
				i.source.o.LenientTimes = lenient
				g, user := i.source.verify(text, "", "")
				if g.err != nil || (user == "ann") != want || want && max(0, g.expires.Unix()) != tt.expires {
					t.Errorf("%s, lenient %v: user %q, %+v", tt.claims, lenient, user, g)
				}
			}
		}
	})
}

// Tokens with keys that do not exist share one request.
func TestInventedKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		i := newIssuer(t)
		invented := i.sign(t, "invented", "", `{"sub":"ann"}`)
		i.source.verify(i.sign(t, "real", "", `{"sub":"ann"}`), "", "")
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() {
				if g, _ := i.source.verify(invented, "", ""); g.refused == nil {
					t.Error("the token counts")
				}
			})
		}
		if all.Wait(); i.requests.Load() != 2 {
			t.Errorf("%d requests, want 2", i.requests.Load())
		}
	})
}
