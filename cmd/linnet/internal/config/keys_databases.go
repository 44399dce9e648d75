package config

import (
	"errors"
	"slices"
	"strings"
	"time"
)

// Directory is an external authentication backend, such as a database.
type Directory struct {
	URL Secret

	Hash         string
	HashKey      Secret
	Salted       string
	SaltEncoding string // base64 or utf-8
	PBKDF2Digest string
	PBKDF2Rounds int

	Timeout, Refresh, AdmitKnown time.Duration
}

// SQLUsers are users in a database that speaks SQL.
type SQLUsers struct {
	Directory
	Users, Rights string
	Changes       string
	Connections   int
}

// RedisUsers are users in Redis.
type RedisUsers struct {
	Directory
	Layout        string // comqtt, emqx or go-auth
	Users, Rights string
	ByClientID    bool
	CAFile        string
}

// The defaults of users_key and rights_key.
const comqttUsers, comqttRights = "comqtt-auth", "comqtt-acl"

// Keys returns the names of the keys, "" for those that are left to the layout.
func (r *RedisUsers) Keys() (users, rights string) {
	if r.Users != comqttUsers {
		users = r.Users
	}
	if r.Rights != comqttRights {
		rights = r.Rights
	}
	return users, rights
}

// HTTPUsers are users of an HTTP service.
type HTTPUsers struct {
	Directory
	Rights     string
	Method     string // post, get or put
	Body       string // json or form
	Header     Secret
	CAFile     string
	ByClientID bool

	Format     string // comqtt, go-auth or emqx
	Superuser  string // the remaining fields apply to some formats only
	Answer     string // json, status or text
	Wildcards  bool
	Parameters []string // name=value
	// RightsParameters are name=value, or None.
	RightsParameters []string
}

// Tokens are JSON Web Tokens that admit clients.
type Tokens struct {
	Secret           Secret
	PublicKeyFile    string
	JWKS             string
	TLS              ClientTLS
	Refresh          time.Duration
	Algorithms       []string
	In               string // password or username
	Issuer, Audience string
	Claims           []string // name=value
	User, Rights     string
	Tenant           string
	LenientTimes     bool
}

// Given reports whether there is a key for tokens.
func (t *Tokens) Given() bool { return t.Secret.Given() || t.PublicKeyFile != "" || t.JWKS != "" }

// ExpectsAudience reports whether the settings say which value of the aud claim means this broker.
func (t *Tokens) ExpectsAudience() bool {
	return t.Audience != "" || slices.ContainsFunc(t.Claims, func(claim string) bool { return strings.HasPrefix(claim, "aud=") })
}

func (t *Tokens) keys() Keys {
	ks := secret("secret", &t.Secret, "Shared secret for verifying HMAC-signed tokens.").with(sameContent)
	return append(ks, Keys{
		{"public_key_file", with(sameContent, File(&t.PublicKeyFile, "")), "PEM file with a public key or certificate for verifying tokens. Use it instead of secret."},
		{"jwks_url", Address(&t.JWKS, "", "a URL", nil), "URL of a JSON Web Key Set (JWKS). Use it instead of secret or public_key_file."},
		t.TLS.verifiedKey("TLS settings for jwks_url."),
		{"refresh", Duration(&t.Refresh, time.Hour, time.Second, 365*day, 1), "Interval at which the key set is reloaded. It is also reloaded when " +
			"a token refers to an unknown key."},
		{"algorithms", Words(&t.Algorithms, "algorithms such as ES256", nil), "Allowed signing algorithms. Default: HS256 with a secret, otherwise RS256 and ES256."},
		{"token_in", Choice(&t.In, "password", "password", "username"), "CONNECT field that contains the token."},
		{"issuer", AnyText(&t.Issuer, "", "a string"), "Required value of the iss claim."},
		{"audience", AnyText(&t.Audience, "", "a string"), "Value that the aud claim must contain. Default: tokens that have an aud claim are refused."},
		{"claims", Words(&t.Claims, "claims such as client_id=%c", pairLike("client_id=%c")), "Required values of other claims. %c stands for the client " +
			"ID and %u for the username that the client sends."},
		{"user_claim", AnyText(&t.User, "sub", "a string, or none"), "Claim that is used as the username, regardless of the name that the client " +
			"sends. With none, the client can send any name."},
		{"rights_claim", AnyText(&t.Rights, "acl", "a string, or none"), "Claim that contains the client's permissions. With none, acl_file and the other backends decide."},
		{"tenant_claim", AnyText(&t.Tenant, defaultTenantClaim, "a string"), "Claim that names the client's tenant, if tenants.from lists jwt."},
		{"lenient_times", Boolean(&t.LenientTimes, false), "Accept quoted numbers in the exp and nbf claims, and ignore iat, as EMQX does."},
	}...)
}

// pairLike checks a name=value pair.
func pairLike(example string) func(text string) error {
	return func(text string) error {
		if name, value, ok := strings.Cut(text, "="); !ok || name == "" || value == "" {
			return errors.New("use the form " + example)
		}
		return nil
	}
}

func pairOrNone(text string) error {
	if text == None {
		return nil
	}
	return pairLike("topic=${topic}")(text)
}

// database is an entry in the table of external authentication backends.
type database struct {
	key   Key // of access
	given bool
	needs string // what must be given, or the rest has no effect
}

// databases is the table of user databases.
func (a *Access) databases() []database { return onNewStack(a.buildDatabases) }

func (a *Access) buildDatabases() []database {
	return []database{
		{
			Key{"postgresql", Group(a.PostgreSQL.keys("such as postgres://user:password@host/database?sslmode=verify-full", "mqtt_user", "mqtt_acl")), "Authentication and authorization with PostgreSQL. See docs/guides/databases.md."},
			a.PostgreSQL.URL.Given(), "url",
		},
		{
			Key{"mysql", Group(a.MySQL.keys("such as mysql://user:password@host/database?tls=true", "auth", "acl")), "Authentication and authorization with MySQL or MariaDB. See docs/guides/databases.md."},
			a.MySQL.URL.Given(), "url",
		},
		{
			Key{"redis", Group(a.Redis.keys()), "Authentication and authorization with Redis. See docs/guides/databases.md."},
			a.Redis.URL.Given(), "url",
		},
		{
			Key{"http", Group(a.HTTP.keys()), "Authentication and authorization with an HTTP service. See docs/guides/databases.md."},
			a.HTTP.URL.Given(), "url",
		},
		{
			Key{"ldap", Group(a.LDAP.keys()), "Authentication and authorization with LDAP or Active Directory. See docs/guides/ldap.md."},
			a.LDAP.URL.Given(), "url",
		},
		{
			Key{"jwt", Group(a.JWT.keys()), "Authentication with JSON Web Tokens (JWT). See docs/guides/databases.md."},
			a.JWT.Given(), "secret, public_key_file or jwks_url",
		},
	}
}

// Databases reports which databases know users, by their keys.
func (a *Access) Databases() []string {
	var all []string
	for _, d := range a.databases() {
		if d.given {
			all = append(all, "access."+d.key.Name)
		}
	}
	return all
}

// databaseKeys are the keys under access that name databases.
func (a *Access) databaseKeys() Keys {
	var all Keys
	for _, d := range a.databases() {
		all = append(all, d.key)
	}
	return all
}

func (s *SQLUsers) keys(url, users, rights string) Keys {
	return append(append(secret("url", &s.URL, "Database URL, "+url+"."), Keys{
		{
			"users_query", AnyText(&s.Users, "SELECT username, password, allow FROM "+users+" WHERE username = ${username}", "a query"),
			"Query that looks up a user. It returns the column password, and optionally salt, allow, is_superuser and tenant. It can contain ${username}, ${clientid}, " +
				"${cert_common_name} and the other placeholders listed in docs/guides/databases.md.",
		},
		{
			"rights_query", AnyText(&s.Rights, "SELECT topic, access FROM "+rights+" WHERE username = ${username}", "a query, or none"),
			"Query that returns the user's permissions. The columns are topic and access; or permission, action and topic; or only topic. With none, acl_file and ledger_file decide.",
		},
		{
			"changes_query", AnyText(&s.Changes, "", "a query"),
			"Query whose result changes whenever a user or permission changes. While the result stays the same, the users of connected clients are reloaded " +
				"only once an hour instead of at every refresh.",
		},
		{"connections", Number(&s.Connections, 8, 1, 1000), "Maximum number of database connections."},
	}...), s.passwordKeys()...)
}

func (r *RedisUsers) keys() Keys {
	return append(append(secret("url", &r.URL, "Redis URL, such as redis://user:password@host:6379/0. The schemes rediss:// and unix:// are also "+
		"supported. For Redis Cluster and Sentinel, see docs/guides/databases.md."), Keys{
		{"layout", Choice(&r.Layout, "comqtt", "comqtt", "emqx", "go-auth"), "Layout of the Redis keys: that of comqtt, EMQX or mosquitto-go-auth."},
		{"users_key", AnyText(&r.Users, comqttUsers, "a string"), "Name of the Redis hash that has one field per user, containing JSON with password " +
			"and allow. With layout: emqx, this is the key prefix of the per-user hashes and defaults to mqtt_user."},
		{"rights_key", AnyText(&r.Rights, comqttRights, "a string"), "Key prefix of the hashes that contain permissions. The full key is the prefix, " +
			"a colon and the username, and its fields are topic filters. With layout: emqx, the default is mqtt_acl."},
		{"by_client_id", Boolean(&r.ByClientID, false), "Look up users by client ID instead of username."},
		{"ca_file", File(&r.CAFile, ""), "PEM file of CA certificates used to verify a rediss:// server. Default: the system's CAs."},
	}...), r.passwordKeys()...)
}

func (h *HTTPUsers) keys() Keys {
	ks := append(secret("url", &h.URL, "URL that is called to authenticate each login."), Keys{
		{"format", Choice(&h.Format, "comqtt", "comqtt", "go-auth", "emqx"), "Request and response format of the service: that of comqtt, " +
			"mosquitto-go-auth or EMQX 5. The last two send an authorization request for each topic."},
		{"rights_url", Address(&h.Rights, "", "a URL, or none", nil), "URL that is called for authorization. If it is unset or none, acl_file " +
			"and ledger_file decide. With format: emqx and no URL, the acl field of the authentication response applies."},
		{"method", Choice(&h.Method, "post", "post", "get", "put"), "HTTP method."},
		{"body", Choice(&h.Body, "json", "json", "form"), "Encoding of the request body."},
		{"superuser_url", Address(&h.Superuser, "", "a URL", nil), "With format: go-auth, the URL that is called to check whether a user is a superuser."},
		{"answer", Choice(&h.Answer, "json", "json", "status", "text"), `With format: go-auth, the response that grants access. json: {"ok":true}. ` +
			"status: any 2xx status. text: the word ok."},
		{"wildcards", Boolean(&h.Wildcards, false), "With format: go-auth or emqx, set this to true if the service evaluates wildcard filters " +
			"according to MQTT rules. If false, wildcard subscriptions are refused."},
		{
			"parameters", Words(&h.Parameters, "parameters such as user=${username}", pairLike("user=${username}")),
			"With format: emqx, the request parameters. Values can contain ${username}, ${password}, ${clientid}, ${peerhost}, ${topic}, ${action} and the " +
				"other placeholders listed in docs/guides/databases.md. Default: these placeholders, each under its own name.",
		},
		{
			"rights_parameters", Words(&h.RightsParameters, "parameters such as topic=${topic}, or none", pairOrNone),
			"With format: emqx, the parameters sent to rights_url. Default: the same as parameters.",
		},
		{"by_client_id", Boolean(&h.ByClientID, false), "Look up users by client ID instead of username."},
		{"ca_file", File(&h.CAFile, ""), "PEM file of CA certificates used to verify the service. Default: the system's CAs."},
	}...)
	return append(append(ks, header(&h.Header)...), h.timingKeys()...)
}

// passwordKeys are the keys of directories whose passwords the broker compares.
func (d *Directory) passwordKeys() Keys {
	hash := Keys{{
		"password_hash", Choice(&d.Hash, "auto", "auto", "bcrypt", "pbkdf2", "plain", "md5", "sha1", "sha256", "sha512", "hmac-sha1", "hmac-sha256", "hmac-sha512"),
		"Hash algorithm of the stored passwords. auto detects bcrypt, argon2id and PBKDF2 hashes that include an algorithm prefix. For other hashes, specify the algorithm.",
	}}
	hash = append(hash, secret("password_key", &d.HashKey, "Key for the hmac-* hash algorithms.").with(sameContent)...)
	return append(append(hash, Keys{
		{"salt", Choice(&d.Salted, "before", "before", "behind"), "Position of a salt that is stored in a separate column: before or after (behind) the password."},
		{"salt_encoding", Choice(&d.SaltEncoding, "base64", "base64", "utf-8"), "Encoding of the salt in mosquitto-go-auth hashes that start with " +
			"PBKDF2$. It corresponds to hasher_salt_encoding."},
		{"pbkdf2_digest", Choice(&d.PBKDF2Digest, "sha256", "sha1", "sha256", "sha512"), "Digest for password_hash: pbkdf2."},
		{"pbkdf2_rounds", Number(&d.PBKDF2Rounds, 4096, 1, 10_000_000), "Number of iterations for password_hash: pbkdf2."},
	}...), d.timingKeys()...)
}

// timingKeys are the keys of every directory.
func (d *Directory) timingKeys() Keys {
	return Keys{
		{"timeout", Duration(&d.Timeout, 5*time.Second, time.Millisecond, time.Minute, 1), "Timeout for a request to the backend. Clients that depend " +
			`on a request that timed out are refused with "server unavailable".`},
		{"refresh", Duration(&d.Refresh, time.Minute, time.Second, day, 1), "Interval at which the users and permissions of connected clients are " +
			"reloaded. Changes take effect within this interval, or shortly after a configuration reload."},
		{
			"admit_known", or(Duration(&d.AdmitKnown, 0, time.Second, 365*day, 1), &d.AdmitKnown, "off").defaulting("off"),
			"While the backend is unreachable, how long after its last successful lookup a client can still log in with the same password.",
		},
	}
}

// databases reports settings for databases that are not configured, and for other formats.
func (v *validation) databases() {
	h := &v.c.Access.HTTP
	for _, one := range []struct {
		key     string
		given   bool
		formats []string
	}{
		{"superuser_url", h.Superuser != "", []string{"go-auth"}},
		{"answer", h.Answer != "json", []string{"go-auth"}},
		{"wildcards", h.Wildcards, []string{"go-auth", "emqx"}},
		{"parameters", len(h.Parameters) > 0, []string{"emqx"}},
		{"rights_parameters", len(h.RightsParameters) > 0, []string{"emqx"}},
		{"by_client_id", h.ByClientID, []string{"comqtt"}},
	} {
		if one.given && h.URL.Given() && !slices.Contains(one.formats, h.Format) {
			v.add("access.http."+one.key, "has no effect unless format is %s", strings.Join(one.formats, " or "))
		}
	}
	for _, d := range v.c.Access.databases() {
		g, ok := d.key.Value.(*group)
		if d.given || !ok {
			continue
		}
		for i := range g.keys {
			if s, ok := g.keys[i].Value.(*Scalar); ok && s.write() != s.def {
				v.add("access."+d.key.Name+"."+g.keys[i].Name, "has no effect unless %s is set", d.needs)
			}
		}
	}
}
