// Package jwt is an authentication backend for package auth that verifies JSON Web Tokens. A token identifies
// the client, and may carry an expiry time and permissions.
package jwt

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	josejson "github.com/go-jose/go-jose/v4/json"
	token "github.com/go-jose/go-jose/v4/jwt"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/internal/rulewarning"
	"github.com/linnetmq/linnet/hooks/auth/internal/tenantfield"
	"github.com/linnetmq/linnet/internal/hosts"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Options specifies which tokens are accepted. Exactly one of Secret, PublicKey and JWKS must be set.
type Options struct {
	// Secret verifies tokens that are signed with HMAC.
	Secret []byte
	// PublicKey is a key or a certificate in PEM, for tokens signed by RSA or ECDSA.
	PublicKey []byte
	// JWKS is the address of a JSON Web Key Set with such keys. It is read again every
	// Refresh (default an hour), and when a token names a key that it does not
	// contain.
	JWKS    string
	Refresh time.Duration
	// Algorithms lists the allowed algorithms; default HS256 with a Secret, and otherwise RS256 and ES256.
	Algorithms []string

	// InUsername reads the token from the username instead of the password.
	InUsername bool
	// Issuer must match the token's, unless it is empty.
	Issuer string
	// Audience must be among the token's. If it is empty, a token that names an audience is
	// rejected, as RFC 7519, 4.1.3, requires, unless Claims has a value for aud.
	Audience string
	// Claims must have these values, in which %c stands for the ClientID and %u for
	// the username that the client gives.
	Claims map[string]string
	// User is the claim that becomes the client's username; default sub. With None the
	// client keeps the name that it gives, unless that is the token.
	User string
	// Rights is the claim that holds the client's permissions; default acl. None leaves authorization to
	// other sources.
	Rights string
	// Tenant is the claim that Source.Tenant returns; by default there is none.
	Tenant string
	// LenientTimes reads times as EMQX does: exp and nbf may be strings that hold a number, and iat is
	// ignored. Otherwise all three must be numbers, as RFC 7519 requires, and iat must not be in the future.
	LenientTimes bool

	// Client sends the requests for the JWKS; if nil, the Source creates one.
	Client *http.Client
	// Logger logs failures to read the JWKS; nil discards.
	Logger *slog.Logger
}

// None means that no claim is used.
const None = "none"

// Source verifies tokens. It is an auth.Identifier, Authenticator and Authorizer.
type Source struct {
	o          Options
	algorithms []jose.SignatureAlgorithm
	key        any     // from Secret or PublicKey
	keys       *keySet // from JWKS
	server     atomic.Pointer[mqtt.Server]
	warnings   rulewarning.Limiter
}

var (
	symmetric  = []string{"HS256", "HS384", "HS512"}
	asymmetric = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}
)

// New returns a Source for package auth. It does not wait for the JWKS.
func New(o Options) (*Source, error) {
	s := &Source{o: o}
	given := 0
	for _, one := range []bool{len(o.Secret) > 0, len(o.PublicKey) > 0, o.JWKS != ""} {
		if one {
			given++
		}
	}
	if given != 1 {
		return nil, errors.New("jwt: set exactly one of a secret, a public key or a JWKS")
	}
	possible, defaults := asymmetric, []string{"RS256", "ES256"}
	if len(o.Secret) > 0 {
		possible, defaults = symmetric, []string{"HS256"}
		s.key = o.Secret
	}
	if len(o.Algorithms) == 0 {
		o.Algorithms = defaults
	}
	for _, name := range o.Algorithms {
		if !slices.Contains(possible, name) {
			return nil, fmt.Errorf("jwt: algorithm %q does not match the key; choose from %s", name, strings.Join(possible, ", "))
		}
		s.algorithms = append(s.algorithms, jose.SignatureAlgorithm(name))
	}
	if len(o.PublicKey) > 0 {
		var err error
		if s.key, err = parseKey(o.PublicKey); err != nil {
			return nil, err
		}
	}
	s.o.User, s.o.Rights = cmp.Or(o.User, "sub"), cmp.Or(o.Rights, "acl")
	if s.o.Logger == nil {
		s.o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.JWKS != "" {
		if err := hosts.CheckPassword(o.JWKS); err != nil {
			return nil, fmt.Errorf("jwt: JWKS URL: %w", err)
		}
		s.keys = newKeySet(&s.o)
	}
	return s, nil
}

// Name returns "jwt".
func (*Source) Name() string { return "jwt" }

// grant is what a token grants its client.
type grant struct {
	err     error // why the token could not be checked
	refused error // why the token is rejected
	expires time.Time
	issued  int64 // the claim iat, or 0
	tenant  tenantfield.Name
	rules   *auth.UserRules // nil if the token has no permissions
}

// Identify verifies the token of a client that connects, and makes its subject the user
// name before hooks, logs and the management API can see another name or the token
// itself. Hooks that rely on usernames may need to call it before auth.Hook does; a
// second call changes nothing.
func (s *Source) Identify(cl *mqtt.Client, pk *packets.Connect) {
	if cl.Value(s) != nil {
		return
	}
	text := string(pk.Password)
	if s.o.InUsername {
		text = pk.Username
	}
	if !strings.HasPrefix(text, `eyJ`) || strings.Count(text, ".") != 2 { // {" in base64
		return // an ordinary name or password, for other sources
	}
	g, subject := s.verify(text, cl.ID(), pk.Username)
	if subject != "" {
		pk.Username, pk.UsernameFlag = subject, true
	} else if s.o.InUsername {
		pk.Username = "(invalid token)"
	}
	cl.SetValue(s, g)
}

// verify returns what a token grants, and its subject.
func (s *Source) verify(text, clientID, username string) (g *grant, subject string) {
	g = new(grant)
	parsed, err := token.ParseSigned(text, s.algorithms)
	if err != nil {
		g.refused = err
		return g, ""
	}
	var payload json.RawMessage
	if g.refused, g.err = s.open(parsed, &payload); g.refused != nil || g.err != nil {
		return g, ""
	}
	var registered struct {
		token.Claims
		Sub any `json:"sub"` // some issuers send numbers, though RFC 7519 requires a string
		JTI any `json:"jti"`
	}
	all := map[string]any{}
	exact := json.NewDecoder(bytes.NewReader(payload))
	exact.UseNumber()
	if g.refused = exact.Decode(&all); g.refused == nil && s.o.LenientTimes {
		payload, g.refused = withStandardTimes(all)
	}
	if g.refused = errors.Join(g.refused, josejson.Unmarshal(payload, &registered)); g.refused != nil {
		return g, ""
	}
	if claim, ok := all[s.o.Tenant]; ok && s.o.Tenant != "" {
		text, _ := json.Marshal(claim)   // it was JSON
		_ = g.tenant.UnmarshalJSON(text) // it accepts any value
	}
	expected := token.Expected{Issuer: s.o.Issuer, Time: time.Now()}
	if s.o.Audience != "" {
		expected.AnyAudience = token.Audience{s.o.Audience}
	}
	if g.refused = registered.Validate(expected); g.refused != nil {
		return g, ""
	}
	if !s.expectsAudience() && strings.Join(registered.Audience, "") != "" {
		g.refused = fmt.Errorf("the token is for the audience %.100q, but no audience is configured", strings.Join(registered.Audience, ", "))
		return g, ""
	}
	if issued, err := json.Number(textOf(all["iat"])).Float64(); err == nil {
		g.issued = int64(issued)
	}
	if registered.Expiry != nil {
		g.expires = registered.Expiry.Time()
	}
	for name, want := range s.o.Claims {
		want = strings.NewReplacer("%c", clientID, "%u", username).Replace(want)
		if have, ok := all[name]; !ok || textOf(have) != want || want == "" {
			g.refused = fmt.Errorf("claim %s does not have the required value", name)
			return g, ""
		}
	}
	switch user := all[s.o.User].(type) {
	case string, json.Number:
		subject = textOf(user)
	}
	switch {
	case s.o.User == None && s.o.InUsername:
		subject = "(token)"
	case s.o.User == None:
		subject = username
	case subject == "":
		g.refused = fmt.Errorf("the username claim %s is missing", s.o.User)
		return g, ""
	}
	if claim, ok := all[s.o.Rights]; ok && s.o.Rights != None {
		g.rules, g.refused = s.rulesOf(claim, "jwt "+subject)
	}
	return g, subject
}

// expectsAudience reports whether the options say which value of aud means this broker.
func (s *Source) expectsAudience() bool {
	_, isClaim := s.o.Claims["aud"]
	return isClaim || s.o.Audience != ""
}

// SignedTenant returns the tenant claim of a client's token if its signature is valid, even if the token is expired or
// otherwise rejected. It is for attributing failed logins; use Tenant to grant access.
func (s *Source) SignedTenant(cl *mqtt.Client) string {
	if g, ok := cl.Value(s).(*grant); ok {
		return string(g.tenant)
	}
	return ""
}

// Issued returns the claim iat of a client's token. It is zero if the claim is missing, or in the future as LenientTimes allows.
func (s *Source) Issued(cl *mqtt.Client) time.Time {
	g, ok := cl.Value(s).(*grant)
	if !ok || g.issued <= 0 || g.issued > time.Now().Add(token.DefaultLeeway).Unix() { //arch:ok dates are compared
		return time.Time{}
	}
	return time.Unix(g.issued, 0) //arch:ok a date in a token
}

var decimal = regexp.MustCompile(`^(0|[1-9]\d*)(\.\d+)?$`)

// withStandardTimes returns claims as JSON without iat, and with numbers in place of strings that hold one in
// exp and nbf. See try_convert_to_num in emqx_authn_jwt.erl of EMQX 5.8.
func withStandardTimes(claims map[string]any) ([]byte, error) {
	claims = maps.Clone(claims)
	delete(claims, "iat")
	for _, name := range []string{"exp", "nbf"} {
		if text, ok := claims[name].(string); ok && decimal.MatchString(text) {
			claims[name] = json.Number(text)
		}
	}
	return json.Marshal(claims)
}

// open checks the signature of a token and reads its payload. err means that there are no keys to check it
// with.
func (s *Source) open(parsed *token.JSONWebToken, payload *json.RawMessage) (refused, err error) {
	by := func(keys []any) error {
		refused := errors.New("no matching signing key")
		for _, key := range keys {
			if refused = parsed.Claims(key, payload); refused == nil {
				break
			}
		}
		return refused
	}
	if s.keys == nil {
		return by([]any{s.key}), nil
	}
	id := parsed.Headers[0].KeyID
	keys, err := s.keys.find(id)
	if refused = by(keys); refused != nil && id == "" && len(keys) > 0 { // without a key ID, the token may use a new key
		keys, err = s.keys.findFresh(id)
		refused = by(keys)
	}
	return refused, err
}

func (s *Source) rulesOf(claim any, where string) (*auth.UserRules, error) {
	text, err := json.Marshal(claim)
	if err != nil {
		return nil, err
	}
	var permissions auth.Rights
	if err := permissions.UnmarshalJSON(text); err != nil {
		return nil, err
	}
	s.warnings.Check(s.o.Logger, where, &permissions)
	return permissions.Compile(where)
}

// textOf formats a claim for comparison. Integers are exact, whatever their size. Any other
// number large enough to be rounded identifies nobody: it could be someone else's.
func textOf(claim any) string {
	text := fmt.Sprint(claim)
	written, ok := claim.(json.Number)
	if !ok || !strings.ContainsAny(text, ".eE") {
		return text
	}
	number, err := written.Float64()
	if err != nil || math.Abs(number) >= 1<<53 {
		return ""
	}
	return strconv.FormatFloat(number, 'f', -1, 64)
}

// Authenticate allows clients with a valid token, and passes those without a token.
func (s *Source) Authenticate(_ context.Context, r *auth.Request) (mqtt.Decision, string, error) {
	return s.Recheck(r)
}

func grantOf(s *Source, r *auth.Request) *grant {
	if r.Client == nil {
		return nil
	}
	g, _ := r.Client.Value(s).(*grant)
	return g
}

// Recheck decides whether the token is still valid.
func (s *Source) Recheck(r *auth.Request) (mqtt.Decision, string, error) {
	g := grantOf(s, r)
	switch {
	case g == nil:
		return mqtt.Pass, "", nil
	case g.err != nil:
		return mqtt.Deny, "", g.err
	case g.refused != nil:
		return mqtt.Deny, "jwt: " + g.refused.Error(), nil
	case !g.expires.IsZero() && !g.expires.After(time.Now()):
		return mqtt.Deny, "jwt: the token has expired", nil
	}
	return mqtt.Allow, "jwt " + r.Username, nil
}

// Tenant returns the claim Options.Tenant of a client's token, or "". ok reports whether it has a valid token.
func (s *Source) Tenant(cl *mqtt.Client) (name string, ok bool) {
	g, ok := cl.Value(s).(*grant)
	if !ok || g.err != nil || g.refused != nil {
		return "", false
	}
	return string(g.tenant), true
}

// Expires returns when the token expires.
func (s *Source) Expires(r *auth.Request) time.Time {
	if g := grantOf(s, r); g != nil {
		return g.expires
	}
	return time.Time{}
}

// Proves returns true: the token is the proof, whichever field carries it.
func (*Source) Proves(*auth.Request) bool { return true }

// Foretell reports that the outcome would depend on a token.
func (*Source) Foretell(*auth.Request) (auth.Step, bool) {
	return auth.Step{Rule: "jwt", Why: "the result depends on the token; clients without a token are unknown to this backend"}, false
}

// Authorize decides from the permissions in the token.
func (s *Source) Authorize(_ context.Context, r *auth.Request) (auth.Verdict, error) {
	g := grantOf(s, r)
	switch {
	case g != nil && g.rules != nil:
		return g.rules.Authorize(r), nil
	case s.o.Rights == None:
		return auth.Verdict{NoRules: true}, nil
	case g != nil:
		return auth.Verdict{Rule: "jwt without the claim " + s.o.Rights, ByLogin: true}, nil
	}
	return auth.Verdict{ByLogin: true}, nil
}

// Granted is the same as Authorize, since all permissions come with the login.
func (s *Source) Granted(r *auth.Request) auth.Verdict {
	v, _ := s.Authorize(context.Background(), r) // it never fails
	return v
}

// Explain shows the permissions of a connected client.
func (s *Source) Explain(r *auth.Request) []auth.Step {
	g := grantOf(s, r)
	step := auth.Step{Rule: "jwt", Why: "no token with permissions"}
	switch {
	case r.Action == auth.Connect:
	case g != nil && g.rules != nil:
		return g.rules.Explain(r)
	case s.o.Rights == None:
		step.Why = "permissions come from other backends"
	case g != nil:
		step.Why = "the token has no claim " + s.o.Rights + "; see rights_claim"
	default:
		step.Why = "no token with the claim " + s.o.Rights + "; see rights_claim"
	}
	return []auth.Step{step}
}

var (
	_ mqtt.Attacher = (*Source)(nil)
	_ mqtt.Stopper  = (*Source)(nil)
)

// Attach receives the server and starts refreshing the JWKS.
func (s *Source) Attach(server *mqtt.Server) {
	if s.server.Swap(server) == nil && s.keys != nil {
		s.keys.startRefresh()
	}
}

// Stop stops refreshing the JWKS.
func (s *Source) Stop() error {
	if s.keys != nil {
		s.keys.close()
	}
	return nil
}

// Err returns the error of the last JWKS fetch, or nil if it succeeded.
func (s *Source) Err() error {
	if s.keys == nil {
		return nil
	}
	return s.keys.lastError()
}

var (
	_ auth.Identifier    = (*Source)(nil)
	_ auth.Authenticator = (*Source)(nil)
	_ auth.Rechecker     = (*Source)(nil)
	_ auth.Prover        = (*Source)(nil)
	_ auth.Expirer       = (*Source)(nil)
	_ auth.Foreteller    = (*Source)(nil)
	_ auth.Authorizer    = (*Source)(nil)
	_ auth.Granter       = (*Source)(nil)
	_ auth.Explainer     = (*Source)(nil)
)
