package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// comqttAuthFile is the configuration file of a comqtt auth plugin. It has the keys of all of these plugins.
type comqttAuthFile struct {
	authMode, aclMode int64

	redis struct {
		addr, username, password string
		db                       int64
	}
	authPrefix, aclPrefix       string
	host, schema, login, secret string
	port, connections           int64
	sslmode                     string
	auth                        struct{ table, user, password, allow string }
	acl                         struct{ table, user, topic, access string }
	hash                        int64
	key                         string
	method, content             string
	authURL, aclURL             string
}

// comqttHashes maps comqtt's password-hash numbers to names.
var comqttHashes = []string{"plain", "bcrypt", "md5", "sha1", "sha256", "sha512", "hmac-sha1", "hmac-sha256", "hmac-sha512"}

func (f *comqttAuthFile) keys() config.Keys {
	t := func(name string, p *string) config.Key { return key(name, config.AnyText(p, "", "a string")) }
	n := func(name string, p *int64, hi int64) config.Key { return key(name, config.Number(p, 0, 0, hi)) }
	hash := config.Keys{n("password-hash", &f.hash, 8), t("hash-key", &f.key)}
	return append(config.Keys{
		n("auth-mode", &f.authMode, 2), n("acl-mode", &f.aclMode, 2),
		group("redis-options",
			key("addr", config.AnyText(&f.redis.addr, "localhost:6379", "a URL")), t("username", &f.redis.username), t("password", &f.redis.password), n("db", &f.redis.db, 1<<30),
		),
		key("auth-prefix", config.AnyText(&f.authPrefix, "comqtt:auth", "a string")),
		key("acl-prefix", config.AnyText(&f.aclPrefix, "comqtt:acl", "a string")),
		group("dsn",
			t("host", &f.host), n("port", &f.port, 65535), t("schema", &f.schema), t("login-name", &f.login), t("login-password", &f.secret),
			t("sslmode", &f.sslmode), n("max-open-conns", &f.connections, 1000),
			ignored("max-idle-conns"),
			ignored("charset"),
		),
		group("auth", append(config.Keys{
			t("table", &f.auth.table), t("user-column", &f.auth.user), t("password-column", &f.auth.password), t("allow-column", &f.auth.allow),
		}, hash...)...),
		group("acl",
			t("table", &f.acl.table), t("user-column", &f.acl.user), t("topic-column", &f.acl.topic), t("access-column", &f.acl.access),
			ignored("publish"),
			ignored("subscribe"),
			ignored("pubsub"),
		),
		t("method", &f.method), t("content-type", &f.content), t("auth-url", &f.authURL), t("acl-url", &f.aclURL),
		ignored("tls-enable"),
		ignored("tls-cert"),
		ignored("tls-key"),
		ignored("blacklist-path"),
	}, hash...)
}

// readReferenced reads a file that the main file refers to. A relative path is tried against the working
// directory first, then against the main file's directory.
func (im *importer) readReferenced(path string) ([]byte, error) {
	text, err := readSmall(path)
	if errors.Is(err, fs.ErrNotExist) && !filepath.IsAbs(path) {
		text, err = readSmall(filepath.Join(filepath.Dir(im.File), path))
	}
	return text, err
}

// comqttUsers imports the plugin's file; path is relative to the working directory or
// to the main file.
func (im *importer) comqttUsers(source int64, path string) error {
	if path == "" {
		im.skipMinor("auth.conf-path: not set, so no client can log in with a password.")
		im.Config.Access.Anonymous = config.Nobody
		return nil
	}
	text, err := im.readReferenced(path)
	if err != nil {
		im.skipMinor("auth.conf-path: %v. Run the import where the file is available, or configure access.%s manually (see docs/guides/databases.md). Until then, "+
			"no client can log in with a password.", err, comqttSources[source])
		im.Config.Access.Anonymous = config.Nobody
		return nil
	}
	f := new(comqttAuthFile)
	if _, err := config.Decode(path, text, f.keys()); err != nil {
		return err
	}
	switch {
	case f.authMode == 0 && f.aclMode != 0: // an ACL for users who are not authenticated
		im.closeAllListeners(restriction(fmt.Sprintf("acl-mode %d with auth-mode 0", f.aclMode), "an auth-mode that requires passwords"))
		return nil
	case f.authMode == 0:
		im.Config.Access.Anonymous = config.Everybody
		im.note("access.anonymous", "With auth-mode 0, comqtt allows all clients.")
		return nil
	}
	switch comqttSources[source] {
	case "postgresql":
		u := f.databaseURL("postgres", 5432)
		if f.sslmode != "" {
			u.RawQuery = "sslmode=" + url.QueryEscape(f.sslmode)
		}
		return im.comqttSQL(&im.Config.Access.PostgreSQL, f, u.String(), "access.postgresql")
	case "mysql":
		u := f.databaseURL("mysql", 3306)
		return im.comqttSQL(&im.Config.Access.MySQL, f, u.String(), "access.mysql")
	case "redis":
		im.comqttRedis(f)
	default:
		im.comqttHTTP(f)
	}
	return nil
}

func (im *importer) comqttRedis(f *comqttAuthFile) {
	r := &im.Config.Access.Redis
	r.URL = RedisURL(f.redis.addr, f.redis.username, f.redis.password, f.redis.db)
	r.Users, r.Rights, r.ByClientID = f.authPrefix, f.aclPrefix, f.authMode == 2
	f.setHash(&r.Directory)
	if f.aclMode == 0 {
		im.skipImportant("acl-mode 0: comqtt gives users in Redis full access, but Linnet enforces the permissions stored in Redis. To allow everything, " +
			`put "pattern readwrite #" in a file and set access.acl_file to it.`)
	}
	im.comqttModes(f, "access.redis", true)
}

func (im *importer) comqttHTTP(f *comqttAuthFile) {
	h := &im.Config.Access.HTTP
	h.URL, h.Rights, h.ByClientID = config.NewSecret(f.authURL), f.aclURL, f.authMode == 2
	if f.method == "get" {
		h.Method = "get"
	}
	if f.content != "application/json" {
		h.Body = "form"
	}
	if f.aclMode == 0 {
		h.Rights = ""
	}
	im.comqttModes(f, "access.http", true)
}

// comqttSources maps the numbers of auth.datasource to backend names.
var comqttSources = []string{"", "redis", "mysql", "postgresql", "http"}

func (f *comqttAuthFile) databaseURL(scheme string, port int64) url.URL {
	host := f.host + ":" + strconv.FormatInt(cmp.Or(f.port, port), 10)
	return url.URL{Scheme: scheme, User: url.UserPassword(f.login, f.secret), Host: host, Path: "/" + f.schema}
}

func (f *comqttAuthFile) setHash(d *config.Directory) {
	d.Hash = comqttHashes[f.hash]
	if f.hash >= 6 {
		d.HashKey = config.NewSecret(f.key)
	}
}

var sqlName = regexp.MustCompile(`^[\p{L}\p{N}_.$]+$`)

// comqttSQL builds queries from the names of tables and columns.
func (im *importer) comqttSQL(s *config.SQLUsers, f *comqttAuthFile, address, path string) error {
	for _, name := range []string{f.auth.table, f.auth.user, f.auth.password, f.auth.allow, f.acl.table, f.acl.user, f.acl.topic, f.acl.access} {
		if !sqlName.MatchString(name) && (name != "" || f.aclMode != 0) {
			return fmt.Errorf("%s: invalid table or column name %q; use only letters, digits and _, spelled as in the database", im.File, name)
		}
	}
	as := func(column, name string) string {
		if column == name {
			return name
		}
		return column + " AS " + name
	}
	identity := []string{"", "username", "clientid"}
	s.URL = config.NewSecret(address)
	s.Users = fmt.Sprintf("SELECT %s, %s, %s FROM %s WHERE %s = ${%s}", // with the name, since the database may ignore its case
		as(f.auth.user, identity[f.authMode]), as(f.auth.password, "password"), as(f.auth.allow, "allow"), f.auth.table, f.auth.user, identity[f.authMode])
	s.Rights = fmt.Sprintf("SELECT %s, %s FROM %s WHERE %s = ${%s}", as(f.acl.topic, "topic"), as(f.acl.access, "access"), f.acl.table, f.acl.user, identity[f.aclMode])
	if f.aclMode == 0 {
		s.Rights = "none"
	}
	if f.connections > 0 {
		s.Connections = int(f.connections)
	}
	f.setHash(&s.Directory)
	im.comqttModes(f, path, false)
	return nil
}

// comqttModes warns about a combination that comqtt's own samples get wrong: authentication by username with
// authorization by client identifier.
func (im *importer) comqttModes(f *comqttAuthFile, path string, sharedKey bool) {
	if f.secret != "" || f.redis.password != "" {
		im.note(path+".url", "This URL contains a password. Make this file readable only by its owner, or move the URL to a separate file and set url_file.")
	}
	switch {
	case f.aclMode == 0 || f.aclMode == f.authMode:
	case sharedKey:
		im.warn("acl-mode %d: passwords and permissions are both looked up by the name that auth-mode selects.", f.aclMode)
	default:
		im.warnAt(path+".rights_query", "comqtt's acl-mode is %d and its auth-mode is %d. If the column contains usernames, as in comqtt's samples, use ${username} here.", f.aclMode, f.authMode)
	}
}

// readSmall reads a file of at most a megabyte.
func readSmall(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > 1<<20 {
		return nil, fmt.Errorf("%s is not a configuration file", path)
	}
	return os.ReadFile(path)
}
