package auth_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
	token "github.com/go-jose/go-jose/v4/jwt"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/jwt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

type claims = map[string]any

func sign(t testing.TB, algorithm jose.SignatureAlgorithm, key any, c claims) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil)
	must(t, err)
	text, err := token.Signed(signer).Claims(c).Serialize()
	must(t, err)
	return text
}

func tokenBroker(t testing.TB, o jwt.Options) *broker {
	t.Helper()
	source, err := jwt.New(o)
	must(t, err)
	b, _ := startBroker(t, &auth.Options{Sources: []auth.Source{source}})
	return b
}

var tokenSecret = []byte("0123456789abcdef0123456789abcdef")

// RFC 7519, 4.1.3.
func TestTokenWithoutConfiguredAudience(t *testing.T) {
	t.Parallel()
	plain := tokenBroker(t, jwt.Options{Secret: tokenSecret})
	asClaim := tokenBroker(t, jwt.Options{Secret: tokenSecret, Claims: map[string]string{"aud": "mqtt"}})
	login := func(audience any) *packets.Connect {
		return user("dev", "ann", sign(t, jose.HS256, tokenSecret, claims{"sub": "ann", "aud": audience}))
	}
	for _, audience := range []any{"wiki", []string{"", "wiki"}} {
		wantCode(t, "no audience", plain.dialRefused(t, "", login(audience)).Connack.Code, packets.ErrBadUsernameOrPassword)
		wantCode(t, "another audience", asClaim.dialRefused(t, "", login(audience)).Connack.Code, packets.ErrBadUsernameOrPassword)
	}
	plain.dial(t, "", login(""))
	asClaim.dial(t, "", login("mqtt"))
}

func TestTokens(t *testing.T) {
	t.Parallel()
	b := tokenBroker(t, jwt.Options{Secret: tokenSecret, Issuer: "me", Audience: "mqtt", Claims: map[string]string{"device": "%c"}})
	good := func(change claims) claims {
		c := claims{"sub": "ann", "iss": "me", "aud": []string{"mqtt"}, "device": "dev", "exp": time.Now().Add(time.Hour).Unix(), "acl": claims{"pub": []string{"up/${clientid}"}, "sub": []string{"down/#"}}}
		maps.Copy(c, change)
		return c
	}
	text := sign(t, jose.HS256, tokenSecret, good(nil))
	c := b.dial(t, "", user("dev", "anything", text))
	if cl, ok := b.Client("dev"); !ok || cl.Username() != "ann" {
		t.Error("the client is not called by the token's subject")
	}
	wantCode(t, "publish", publish(t, c, "up/dev"), packets.CodeSuccess)
	wantCode(t, "publish another's", publish(t, c, "up/other"), denied)
	wantCode(t, "subscribe", c.Subscribe("down/#", 0), packets.CodeSuccess)
	parts := strings.Split(text, ".")
	for name, password := range map[string]string{
		"expired":            sign(t, jose.HS256, tokenSecret, good(claims{"exp": time.Now().Add(-2 * time.Minute).Unix()})),
		"expired just now":   sign(t, jose.HS256, tokenSecret, good(claims{"exp": time.Now().Add(-time.Second).Unix()})),
		"not yet":            sign(t, jose.HS256, tokenSecret, good(claims{"nbf": time.Now().Add(time.Hour).Unix()})),
		"another issuer":     sign(t, jose.HS256, tokenSecret, good(claims{"iss": "you"})),
		"another audience":   sign(t, jose.HS256, tokenSecret, good(claims{"aud": "http"})),
		"another client":     sign(t, jose.HS256, tokenSecret, good(claims{"device": "other"})),
		"nobody's":           sign(t, jose.HS256, tokenSecret, good(claims{"sub": ""})),
		"strange rights":     sign(t, jose.HS256, tokenSecret, good(claims{"acl": "all"})),
		"another secret":     sign(t, jose.HS256, []byte("another6789abcdef0123456789abcdef"), good(nil)),
		"another algorithm":  sign(t, jose.HS512, append(tokenSecret, tokenSecret...), good(nil)),
		"no signature":       parts[0] + "." + parts[1] + ".",
		"algorithm none":     "eyJhbGciOiJub25lIn0." + parts[1] + ".",
		"an ordinary secret": "a.b.c",
		"nothing":            "",
	} {
		if code := b.dialRefused(t, "", user("dev", "ann", password)).Connack.Code; code != packets.ErrBadUsernameOrPassword {
			t.Errorf("%s: %v", name, code)
		}
	}
}

// The connection ends with the token, and its Will is published.
func TestTokenEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source, err := jwt.New(jwt.Options{Secret: tokenSecret, InUsername: true, Rights: jwt.None})
		must(t, err)
		s := mqtttest.NewBareServer(t, nil, &configured{o: auth.Options{Sources: []auth.Source{source}}})
		boss := mqtttest.Dial(t, s, user("boss", sign(t, jose.HS256, tokenSecret, claims{"sub": "boss"}), ""))
		boss.Subscribe("gone", 0)
		pk := user("dev", sign(t, jose.HS256, tokenSecret, claims{"sub": "ann", "exp": time.Now().Add(2 * time.Second).Unix()}), "")
		pk.WillFlag, pk.Will = true, packets.Will{Topic: "gone", Payload: []byte("x")}
		mqtttest.Dial(t, s, pk).ExpectDisconnect(packets.ErrMaximumConnectTime)
		wantTopics(t, boss, "gone")
		wantCode(t, "a token that does not count", mqtttest.DialRefused(t, s, user("x", "eyJx.y.z", "")).Connack.Code, packets.ErrBadUsernameOrPassword)
	})
}

// A key set is read again for a new key, and while it is away nobody is told that the
// token is wrong.
func TestTokenKeys(t *testing.T) {
	t.Parallel()
	newKey := func(id string) jose.JSONWebKey {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		must(t, err)
		return jose.JSONWebKey{Key: key, KeyID: id}
	}
	a, other := newKey("a"), newKey("b")
	var away atomic.Bool
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if away.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		_ = json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{a.Public()}}) // the test fails if nobody listens
	}))
	t.Cleanup(service.Close)
	who := claims{"sub": "ann"}
	b := tokenBroker(t, jwt.Options{JWKS: service.URL})
	b.dial(t, "", user("c", "", sign(t, jose.ES256, a, who)))
	wantCode(t, "an unknown key", b.dialRefused(t, "", user("c", "ann", sign(t, jose.ES256, other, who))).Connack.Code, packets.ErrBadUsernameOrPassword)
	away.Store(true)
	late := tokenBroker(t, jwt.Options{JWKS: service.URL})
	wantCode(t, "without the key set", late.dialRefused(t, "", user("c", "ann", sign(t, jose.ES256, a, who))).Connack.Code, packets.ErrServerUnavailable)

	der, err := x509.MarshalPKIXPublicKey(a.Public().Key)
	must(t, err)
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})
	fixed := tokenBroker(t, jwt.Options{PublicKey: public})
	fixed.dial(t, "", user("c", "", sign(t, jose.ES256, a, who)))
	forged := sign(t, jose.HS256, public, who) // the public key is no secret
	wantCode(t, "signed with the public key", fixed.dialRefused(t, "", user("c", "ann", forged)).Connack.Code, packets.ErrBadUsernameOrPassword)
}

func TestTokenOptions(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]jwt.Options{
		"set exactly one of": {},
		"does not match":     {Secret: tokenSecret, Algorithms: []string{"RS256"}},
		"HS256\" does not":   {JWKS: "http://localhost", Algorithms: []string{"HS256"}},
		"not in PEM":         {PublicKey: []byte("x")},
	} {
		if _, err := jwt.New(o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
