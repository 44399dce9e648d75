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
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
)

// emqxAuthn is the result of importing the authenticators.
type emqxAuthn struct {
	any              bool        // EMQX has at least one authenticator
	order            []string    // the configuration keys of our backends, in order
	usernameOptional bool        // one of them may accept a client without a username
	byClientID       *hocon.Node // set if the built-in database identifies users by client ID
	superusers       []string    // of the built-in database

	global   []string       // the part of order for the listeners without authenticators of their own
	own      []emqxOwnChain // the listeners' own authenticators
	listener string         // the ID of the listener whose authenticators are being imported

	open, disabled []string // the listeners that need no login, and those left without an authenticator
}

// errPartialImport is wrapped by the error for a backend that is only partly imported.
var errPartialImport = errors.New("only partially imported")

// authentication imports the authenticators in order. It stops after one that is not fully imported, since a
// later one might accept a client that this one rejects. See
// https://docs.emqx.com/en/emqx/v5.8/access-control/authn/authn.html#authentication-chain
func (im *emqxImporter) authentication() {
	chain := im.root.Get("authentication")
	if chain == nil && im.partial {
		im.disableAll(im.File+" has no authentication settings, but emqx.conf or EMQX's environment variables might", "Also pass emqx.conf or the Compose file")
	}
	im.authn.any = im.authenticators(chain)
	im.authn.global = slices.Clone(im.authn.order)
	if !im.authn.any && im.hardened() {
		im.disableAll("With the hardened security profile and no authenticator, EMQX refuses every client", "Add a password_file under access")
	}
	im.Config.Access.Order.Users = im.authn.order
	if len(im.authn.order) == 0 {
		im.Config.Access.Order.Users = []string{config.None}
	}
}

// authenticators imports a chain, and reports whether it has an enabled authenticator.
func (im *emqxImporter) authenticators(chain *hocon.Node) (found bool) {
	var gap, tokenGap *hocon.Node // the first one not imported; after a JWT authenticator, only an HTTP service could accept a token
	for _, n := range chain.List() {
		if !im.enabled(n) {
			continue
		}
		found = true
		mechanism := n.Get("mechanism").Text("")
		kind := cmp.Or(n.Get("backend").Text(""), mechanism)
		if kind == "http" {
			gap = cmp.Or(gap, tokenGap)
		}
		switch {
		case mechanism == "scram" || mechanism == "gssapi": // these ignore clients that use other mechanisms
			im.skipImportant("%s: %s authentication is not supported, so clients that use it are refused.", n.Take().At(), mechanism)
		case gap != nil:
			im.skipImportant("%s: the %s authenticator is not imported, because it might accept clients that the authenticator at %s refuses.", n.Take().At(), kind, gap.At())
		default:
			if err := im.authenticator(kind, n); err != nil {
				im.skipImportant("%s: %s authenticator: %v.", n.At(), kind, err)
				if kind == "jwt" {
					tokenGap = n
				} else {
					gap = n
				}
			}
		}
	}
	return found
}

// emqxOwnChain is a listener's list of authenticators, and the backends that it has become.
type emqxOwnChain struct {
	from     *hocon.Node
	backends []string
}

// listenerAuthentication imports the authenticators that replace the global ones on a listener.
func (im *emqxImporter) listenerAuthentication(l *emqxListener, chain *hocon.Node) {
	a := &im.authn
	l.authenticates = true
	for _, other := range a.own {
		if other.from.Equal(chain) && !slices.Contains(other.backends, "password_file") { // each listener has its own built-in users
			l.Backends = other.backends
			chain.Take()
			return
		}
	}
	before := len(a.order)
	a.listener = l.ID
	im.authenticators(chain)
	if a.listener = ""; len(a.order) == before {
		l.unsupportedRestriction(chain, "the listener's authenticators", "the listener's backends or password_file")
		return
	}
	l.Backends, im.Config.Access.Order.Users = slices.Clone(a.order[before:]), a.order
	a.own = append(a.own, emqxOwnChain{chain, l.Backends})
}

func (im *emqxImporter) authenticator(kind string, n *hocon.Node) (err error) {
	key := cmp.Or(map[string]string{"built_in_database": "password_file", "ldap_bind": "ldap"}[kind], kind)
	if im.authn.listener != "" && slices.Contains(im.authn.order, key) {
		n.Take()
		return errors.New("another chain already uses access." + key + ", and Linnet has one backend of each kind")
	}
	before, superusers := im.Config.Access, im.authn.superusers
	switch kind {
	case "built_in_database":
		kind, err = "password_file", im.builtInUsers(n)
	case "jwt":
		err = im.importJWT(n)
	case "postgresql", "mysql":
		err = im.sqlAuthenticator(kind, n)
	case "redis":
		err = im.redisAuthenticator(n)
	case "ldap", "ldap_bind":
		kind, err = "ldap", im.ldapAuthenticator(n)
	case "http":
		err = im.httpAuthenticator(n)
	default:
		err = errors.New("it has no equivalent, so its users are refused. You can put an HTTP service in front of it and use access.http")
	}
	if !n.Get("precondition").Empty() {
		err = errors.New("precondition has no equivalent, so its users are refused")
	}
	if err != nil && !errors.Is(err, errPartialImport) {
		im.Config.Access, im.authn.superusers = before, superusers
		n.Take()
		return err
	}
	checksPassword := func(before string) bool { return before != "jwt" && before != "http" }
	if (kind == "http" || kind == "jwt" && im.Config.Access.JWT.In == "username") && slices.ContainsFunc(im.authn.order, checksPassword) {
		im.warn("%s: this authenticator is skipped for clients without a password, as in EMQX 5.8. To allow them, list it first in access.order.users.", n.At())
	}
	im.authn.order = append(im.authn.order, kind)
	return err
}

// minSecretSizes lists the HMAC algorithms, and the minimum secret size of each (RFC 7518, 3.2).
var minSecretSizes = []struct {
	algorithm string
	bytes     int
}{{"HS256", 32}, {"HS384", 48}, {"HS512", 64}}

// importJWT imports the authenticator for JSON Web Tokens.
func (im *emqxImporter) importJWT(n *hocon.Node) error {
	t := &im.Config.Access.JWT
	t.In, t.User, t.Rights = im.choice(n.Get("from"), "password", "username"), config.None, n.Get("acl_claim_name").Text("acl")
	t.Algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"}
	im.authn.usernameOptional = true
	t.LenientTimes = true
	switch algorithm := n.Get("algorithm").Text(""); {
	case im.boolean(n.Get("use_jwks"), false):
		t.JWKS = n.Get("endpoint").Text("")
		im.alwaysVerified(n, t.JWKS, "Set access.jwt.tls.ca_file if its certificate is from a private CA")
	case algorithm == "public-key":
		t.PublicKeyFile = im.pem(n.Get("public_key"), "", "jwt")
	default:
		if err := im.importJWTSecret(n); err != nil {
			return err
		}
	}
	if !t.Given() {
		return errors.New("no key is configured")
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
			return fmt.Errorf("the claim %s cannot be verified by Linnet; see access.jwt.claims", c)
		}
	}
	if !t.ExpectsAudience() {
		im.warnAt("access.jwt.audience", "EMQX accepts tokens for any audience, but Linnet refuses a token that has an aud claim until this is set to its value")
	}
	return nil
}

func (im *emqxImporter) importJWTSecret(n *hocon.Node) error {
	t, secret := &im.Config.Access.JWT, im.secret(n.Get("secret"))
	if im.boolean(n.Get("secret_base64_encoded"), false) {
		decoded, err := base64.StdEncoding.DecodeString(secret)
		if secret = string(decoded); err != nil || !utf8.Valid(decoded) {
			return errors.New("its secret is binary, but access.jwt.secret must be a UTF-8 string; sign the tokens with a different secret")
		}
	}
	t.Secret, t.Algorithms = config.NewSecret(secret), nil
	for _, s := range minSecretSizes {
		if len(secret) >= s.bytes {
			t.Algorithms = append(t.Algorithms, s.algorithm)
		}
	}
	if t.Algorithms == nil {
		return errors.New("its secret is shorter than the 32 bytes that Linnet requires; sign the tokens with a longer secret")
	}
	return nil
}
