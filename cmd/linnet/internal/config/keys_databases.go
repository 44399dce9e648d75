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
	Refresh          time.Duration
	Algorithms       []string
	In               string // password or username
	Issuer, Audience string
	Claims           []string // name=value
	User, Rights     string
	LenientTimes     bool
}

// Given reports whether there is a key for tokens.
func (t *Tokens) Given() bool { return t.Secret.Given() || t.PublicKeyFile != "" || t.JWKS != "" }

func (t *Tokens) keys() Keys {
	ks := secret("secret", &t.Secret, "Secret that tokens are signed with by HMAC.")
	return append(ks, Keys{
		{"public_key_file", restart, File(&t.PublicKeyFile, ""), "In place of a secret: file with a public key or certificate in PEM."},
		{"jwks_url", restart, Address(&t.JWKS, "", "an address", nil), "In place of both: address of a JSON Web Key Set."},
		{"refresh", restart, Duration(&t.Refresh, time.Hour, time.Second, 365*day, 1), "How often the key set is read again. It is also when a token names a new key."},
		{"algorithms", restart, Words(&t.Algorithms, "algorithms like ES256", nil), "Algorithms that are allowed. Not given: HS256 with a secret, else RS256 and ES256."},
		{"token_in", restart, Choice(&t.In, "password", "password", "username"), "Where clients put the token."},
		{"issuer", restart, AnyText(&t.Issuer, "", "a text"), "What the claim iss must be."},
		{"audience", restart, AnyText(&t.Audience, "", "a text"), "What must be in the claim aud."},
		{"claims", restart, Words(&t.Claims, "claims like client_id=%c", pairLike("client_id=%c")), "Values that further claims must have; %c is the client identifier, %u the user name that the client gives."},
		{"user_claim", restart, AnyText(&t.User, "sub", "a text, or none"), "Claim that becomes the user name, whatever name the client gives. With none it may give any."},
		{"rights_claim", restart, AnyText(&t.Rights, "acl", "a text, or none"), "Claim that says what the client may do. None leaves it to acl_file and the others."},
		{"lenient_times", restart, Boolean(&t.LenientTimes, false), "Accept a number in quotes for the claims exp and nbf, and ignore iat, as EMQX does."},
	}...)
}

// pairLike checks a name=value pair.
func pairLike(example string) func(text string) error {
	return func(text string) error {
		if name, value, ok := strings.Cut(text, "="); !ok || name == "" || value == "" {
			return errors.New("write it like " + example)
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
func (a *Access) databases() []database {
	return []database{
		{
			Key{"postgresql", restart, Group(a.PostgreSQL.keys("like postgres://user:password@host/database?sslmode=verify-full", "mqtt_user", "mqtt_acl")), "Users and rights in PostgreSQL. See docs/databases.md."},
			a.PostgreSQL.URL.Given(), "url",
		},
		{
			Key{"mysql", restart, Group(a.MySQL.keys("like mysql://user:password@host/database?tls=true", "auth", "acl")), "Users and rights in MySQL or MariaDB. See docs/databases.md."},
			a.MySQL.URL.Given(), "url",
		},
		{
			Key{"redis", restart, Group(a.Redis.keys()), "Users and rights in Redis. See docs/databases.md."},
			a.Redis.URL.Given(), "url",
		},
		{
			Key{"http", restart, Group(a.HTTP.keys()), "Users and rights from an HTTP service. See docs/databases.md."},
			a.HTTP.URL.Given(), "url",
		},
		{
			Key{"jwt", restart, Group(a.JWT.keys()), "Clients that come with a JSON Web Token. See docs/databases.md."},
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
	return append(append(secret("url", &s.URL, "Where it is, "+url+"."), Keys{
		{
			"users_query", restart, AnyText(&s.Users, "SELECT username, password, allow FROM "+users+" WHERE username = ${username}", "a query"),
			"Query for a user, with ${username}, ${clientid}, ${cert_common_name} and others of docs/databases.md. Its columns are password, and maybe salt, allow and is_superuser.",
		},
		{
			"rights_query", restart, AnyText(&s.Rights, "SELECT topic, access FROM "+rights+" WHERE username = ${username}", "a query, or none"),
			"Query for what the user may do, with columns topic and access, or permission, action and topic, or topic alone. None leaves it to acl_file and ledger_file.",
		},
		{
			"changes_query", restart, AnyText(&s.Changes, "", "a query"),
			"Query whose result changes whenever a user or a right does. While it stays the same, the users of connected clients are read again only once an hour, not at every refresh.",
		},
		{"connections", restart, Number(&s.Connections, 8, 1, 1000), "How many connections there may be."},
	}...), s.passwordKeys()...)
}

func (r *RedisUsers) keys() Keys {
	return append(append(secret("url", &r.URL, "Where it is, like redis://user:password@host:6379/0, rediss:// or unix://. For Redis Cluster and Sentinel see docs/databases.md."), Keys{
		{"layout", restart, Choice(&r.Layout, "comqtt", "comqtt", "emqx", "go-auth"), "Whose keys it has: those of comqtt, EMQX or mosquitto-go-auth."},
		{"users_key", restart, AnyText(&r.Users, comqttUsers, "a text"), "Hash with a field for each user: JSON with password and allow. With layout: emqx, what the names of the users' hashes begin with, by default mqtt_user."},
		{"rights_key", restart, AnyText(&r.Rights, comqttRights, "a text"), "What the names of hashes with rights begin with; a colon and the user follow. Their fields are topic filters. With layout: emqx the default is mqtt_acl."},
		{"by_client_id", restart, Boolean(&r.ByClientID, false), "Whether users are called by their client identifier there."},
		{"ca_file", restart, File(&r.CAFile, ""), "File of authorities in PEM that the certificate behind rediss:// is verified by, in place of the system's."},
	}...), r.passwordKeys()...)
}

func (h *HTTPUsers) keys() Keys {
	ks := append(secret("url", &h.URL, "Address that is asked about each login."), Keys{
		{"format", restart, Choice(&h.Format, "comqtt", "comqtt", "go-auth", "emqx"), "Whose requests and answers the service knows: comqtt's, or those of mosquitto-go-auth or EMQX 5, which ask about each topic."},
		{"rights_url", restart, Address(&h.Rights, "", "an address, or none", nil), "Address that is asked what a user may do. Not given, or none: left to acl_file and ledger_file. With format: emqx and none given, the acl in the answer about the login counts."},
		{"method", restart, Choice(&h.Method, "post", "post", "get", "put"), "How it is asked."},
		{"body", restart, Choice(&h.Body, "json", "json", "form"), "What is posted."},
		{"superuser_url", restart, Address(&h.Superuser, "", "an address", nil), "With format: go-auth, address that is asked whether a user may do everything."},
		{"answer", restart, Choice(&h.Answer, "json", "json", "status", "text"), "With format: go-auth, what means yes: {\"ok\":true}, any status 2xx, or the word ok."},
		{"wildcards", restart, Boolean(&h.Wildcards, false), "With format: go-auth or emqx, whether the service judges filters with wildcards as MQTT does. They are refused otherwise."},
		{
			"parameters", restart, Words(&h.Parameters, "parameters like user=${username}", pairLike("user=${username}")),
			"With format: emqx, what is sent: names with ${username}, ${password}, ${clientid}, ${peerhost}, ${topic}, ${action} and others of docs/databases.md. Not given: these, by their names.",
		},
		{
			"rights_parameters", restart, Words(&h.RightsParameters, "parameters like topic=${topic}, or none", pairOrNone),
			"With format: emqx, what is sent to rights_url. Not given: the same as to url.",
		},
		{"by_client_id", restart, Boolean(&h.ByClientID, false), "Whether users are called by their client identifier there."},
		{"ca_file", restart, File(&h.CAFile, ""), "File of authorities in PEM that its certificate is verified by, in place of the system's."},
	}...)
	return append(append(ks, header(&h.Header)...), h.timingKeys()...)
}

// passwordKeys are the keys of directories whose passwords the broker compares.
func (d *Directory) passwordKeys() Keys {
	hash := Keys{{
		"password_hash", restart, Choice(&d.Hash, "auto", "auto", "bcrypt", "pbkdf2", "plain", "md5", "sha1", "sha256", "sha512", "hmac-sha1", "hmac-sha256", "hmac-sha512"),
		"How passwords are stored: auto for bcrypt, argon2id and PBKDF2 that say so themselves, else the name.",
	}}
	hash = append(hash, secret("password_key", &d.HashKey, "Key of the hashes hmac-*.")...)
	return append(append(hash, Keys{
		{"salt", restart, Choice(&d.Salted, "before", "before", "behind"), "Where a salt from a column of its own stands, before or behind the password."},
		{"salt_encoding", restart, Choice(&d.SaltEncoding, "base64", "base64", "utf-8"), "How the salt is written in hashes of mosquitto-go-auth that begin with PBKDF2$: its hasher_salt_encoding."},
		{"pbkdf2_digest", restart, Choice(&d.PBKDF2Digest, "sha256", "sha1", "sha256", "sha512"), "Digest of the hash pbkdf2."},
		{"pbkdf2_rounds", restart, Number(&d.PBKDF2Rounds, 4096, 1, 10_000_000), "Its rounds."},
	}...), d.timingKeys()...)
}

// timingKeys are the keys of every directory.
func (d *Directory) timingKeys() Keys {
	return Keys{
		{"timeout", restart, Duration(&d.Timeout, 5*time.Second, time.Millisecond, time.Minute, 1), "How long a question may take. Clients that need the answer are then refused as \"server unavailable\"."},
		{"refresh", restart, Duration(&d.Refresh, time.Minute, time.Second, day, 1), "How often what is known of connected clients is read again. Changes count no later, and soon after a reload."},
		{
			"admit_known", restart, or(Duration(&d.AdmitKnown, 0, time.Second, 365*day, 1), &d.AdmitKnown, "off").defaulting("off"),
			"How long a client is still admitted after its last answer about it, while it is away, with the same password.",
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
			v.add("access.http."+one.key, "it has no effect without format: %s", strings.Join(one.formats, " or "))
		}
	}
	for _, d := range v.c.Access.databases() {
		g, ok := d.key.Value.(*group)
		if d.given || !ok {
			continue
		}
		for i := range g.keys {
			if s, ok := g.keys[i].Value.(*Scalar); ok && s.write() != s.def {
				v.add("access."+d.key.Name+"."+g.keys[i].Name, "it has no effect without %s", d.needs)
			}
		}
	}
}
