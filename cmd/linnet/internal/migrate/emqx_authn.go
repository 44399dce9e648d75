package migrate

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/hocon"
)

// emqxLogins is what the authenticators have become.
type emqxLogins struct {
	any        bool        // EMQX has one
	order      []string    // the keys of our sources
	nameless   bool        // one of them may admit a client without a user name
	byClientID *hocon.Node // the built-in database knows users by that; nil if not
	superusers []string    // of the built-in database

	open, disabled []string // the listeners that ask for no login, and those for which no authenticator is left
}

// errPartly is wrapped by the error about a source that is imported, but not in full.
var errPartly = errors.New("only a part is imported")

// authentication imports the authenticators in their order. After one that is not imported in
// full no other is asked, since it might admit a client whom that one refuses.
// https://docs.emqx.com/en/emqx/v5.8/access-control/authn/authn.html#authentication-chain
func (x *emqx) authentication() {
	chain := x.root.Get("authentication")
	if chain == nil && x.partial {
		x.disableAll(x.File+" has no authentication, but emqx.conf or EMQX's variables may", "Also name emqx.conf or the Compose file")
	}
	var gap, tokenGap *hocon.Node // of the others only a service could admit a token
	for _, n := range chain.List() {
		if !x.enabled(n) {
			continue
		}
		x.logins.any = true
		mechanism := n.Get("mechanism").Text("")
		kind := cmp.Or(n.Get("backend").Text(""), mechanism)
		if kind == "http" {
			gap = cmp.Or(gap, tokenGap)
		}
		switch {
		case mechanism == "scram" || mechanism == "gssapi": // which pass over other clients
			x.lack("%s: clients that log in by %s are refused.", n.Take().At(), mechanism)
		case gap != nil:
			x.lack("%s: the authenticator %s is left out, since it might admit clients whom the one at %s refuses.", n.Take().At(), kind, gap.At())
		default:
			if err := x.authenticator(kind, n); err != nil {
				x.lack("%s: the authenticator %s: %v.", n.At(), kind, err)
				if kind == "jwt" {
					tokenGap = n
				} else {
					gap = n
				}
			}
		}
	}
	if !x.logins.any && x.hardened() {
		x.disableAll("With the hardened security profile and no authenticator, EMQX refuses every client", "Add a password_file under access")
	}
	x.Config.Access.Order.Users = x.logins.order
	if len(x.logins.order) == 0 {
		x.Config.Access.Order.Users = []string{config.None}
	}
}

func (x *emqx) authenticator(kind string, n *hocon.Node) (err error) {
	before, superusers := x.Config.Access, x.logins.superusers
	switch kind {
	case "built_in_database":
		kind, err = "password_file", x.builtInUsers(n)
	case "jwt":
		err = x.tokens(n)
	case "postgresql", "mysql":
		err = x.sqlUsers(kind, n)
	case "redis":
		err = x.redisUsers(n)
	case "http":
		err = x.httpUsers(n)
	default:
		err = errors.New("it has no equivalent, so its users are refused. A service for access.http can ask it")
	}
	if !n.Get("precondition").Empty() {
		err = errors.New("precondition has no equivalent, so its users are refused")
	}
	if err != nil && !errors.Is(err, errPartly) {
		x.Config.Access, x.logins.superusers = before, superusers
		n.Take()
		return err
	}
	checksPassword := func(before string) bool { return before != "jwt" && before != "http" }
	if (kind == "http" || kind == "jwt" && x.Config.Access.JWT.In == "username") && slices.ContainsFunc(x.logins.order, checksPassword) {
		x.warn("%s: this authenticator is not asked about clients without a password, as in EMQX 5.8. To admit them, put it first in access.order.users.", n.At())
	}
	x.logins.order = append(x.logins.order, kind)
	return err
}

// shortestSecrets are the algorithms for a secret, and the bytes that each needs (RFC 7518, 3.2).
var shortestSecrets = []struct {
	algorithm string
	bytes     int
}{{"HS256", 32}, {"HS384", 48}, {"HS512", 64}}

// tokens imports the authenticator for JSON Web Tokens.
func (x *emqx) tokens(n *hocon.Node) error {
	t := &x.Config.Access.JWT
	t.In, t.User, t.Rights = x.choice(n.Get("from"), "password", "username"), config.None, n.Get("acl_claim_name").Text("acl")
	t.Algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"}
	x.logins.nameless = true
	t.LenientTimes = true
	switch algorithm := n.Get("algorithm").Text(""); {
	case x.yes(n.Get("use_jwks"), false):
		t.JWKS = n.Get("endpoint").Text("")
		x.alwaysVerified(n, t.JWKS, "Its certificate must be signed by a CA that the system trusts")
	case algorithm == "public-key":
		t.PublicKeyFile = x.pem(n.Get("public_key"), "", "jwt")
	default:
		if err := x.tokenSecret(n); err != nil {
			return err
		}
	}
	if !t.Given() {
		return errors.New("it has no key")
	}
	claim := func(name, value string) { t.Claims = append(t.Claims, name+"="+value) }
	for _, c := range n.Get("verify_claims").List() {
		if c.Get("name") != nil && c.Get("value") != nil {
			claim(c.Get("name").Text(""), c.Get("value").Text(""))
			continue
		}
		for name, value := range c.Fields() {
			claim(name, value.Text(""))
		}
	}
	for i, c := range t.Claims {
		t.Claims[i] = strings.NewReplacer("${clientid}", "%c", "${username}", "%u").Replace(c)
		if strings.Contains(t.Claims[i], "${") || strings.Contains(c, "%") || strings.Count(c, "=") > 1 || strings.HasSuffix(c, "=") {
			return fmt.Errorf("the claim %s cannot be checked here: see access.jwt.claims", c)
		}
	}
	return nil
}

func (x *emqx) tokenSecret(n *hocon.Node) error {
	t, secret := &x.Config.Access.JWT, x.secret(n.Get("secret"))
	if x.yes(n.Get("secret_base64_encoded"), false) {
		decoded, err := base64.StdEncoding.DecodeString(secret)
		if secret = string(decoded); err != nil || !utf8.Valid(decoded) {
			return errors.New("its secret is not a text, which access.jwt.secret must be: sign the tokens with another")
		}
	}
	t.Secret, t.Algorithms = config.NewSecret(secret), nil
	for _, s := range shortestSecrets {
		if len(secret) >= s.bytes {
			t.Algorithms = append(t.Algorithms, s.algorithm)
		}
	}
	if t.Algorithms == nil {
		return errors.New("its secret has fewer than 32 bytes, which Linnet does not take: sign the tokens with a longer one")
	}
	return nil
}
