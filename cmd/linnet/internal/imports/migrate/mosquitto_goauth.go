package migrate

import (
	"cmp"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// isGoAuth reports whether a plugin is mosquitto-go-auth, whose databases Linnet can query.
func isGoAuth(file string) bool { return filepath.Base(file) == "go-auth.so" }

// option records a plugin option, without the common prefix.
func (m *mosquittoFile) option(name, value string) {
	name = strings.TrimPrefix(strings.TrimPrefix(name, "auth_opt_"), "plugin_opt_")
	if p := m.lastFilePlugin; p != nil && p.setting == name {
		m.setPluginFile(p, value)
	}
	if m.options[name] = value; isDynamicSecurity(m.lastPlugin) {
		m.dynamicSecurityOption(name, value)
	}
}

// goAuthPrefixes are the option prefixes of the backends supported here.
var goAuthPrefixes = map[string]string{"postgres": "pg_", "mysql": "mysql_", "http": "http_", "redis": "redis_", "files": "files_"}

// importGoAuth imports the databases, files and HTTP service of mosquitto-go-auth. Any other backend is an
// unsupported access restriction, which disables the listeners.
func (m *mosquittoFile) importGoAuth() {
	if !m.goAuth {
		return
	}
	if m.security.passwordFile != "" || m.security.aclFile != "" { // in Mosquitto only one of them decides, depending on the version
		m.security.restrictions = append(m.security.restrictions, restriction("go-auth.so combined with password_file or acl_file", useDatabase))
	}
	if m.options["use_clientid_as_username"] == "true" {
		m.im.skipImportant("auth_opt_use_clientid_as_username: Linnet authenticates clients by username, so each client must send its client ID as its username.")
	}
	a := &m.im.Config.Access
	for backend := range strings.SplitSeq(strings.ReplaceAll(m.options["backends"], " ", ""), ",") {
		if prefix := goAuthPrefixes[backend]; !m.usesBackendFor(prefix, "user") || !m.usesBackendFor(prefix, "acl") {
			m.security.restrictions = append(m.security.restrictions, restriction("auth_opt_"+prefix+"register "+m.options[prefix+"register"], useDatabase))
			continue
		}
		switch backend {
		case "postgres":
			u := m.databaseURL("pg_", "postgres")
			q := url.Values{"sslmode": {cmp.Or(m.options["pg_sslmode"], "verify-full")}}
			if q.Get("sslmode") != "disable" {
				m.certificateFiles("pg_", q, "sslrootcert", "sslcert", "sslkey")
			}
			u.RawQuery = q.Encode()
			m.queries(&a.PostgreSQL, u, "pg_", "access.postgresql")
		case "mysql":
			u := m.databaseURL("mysql_", "mysql")
			if socket := m.options["mysql_socket"]; socket != "" && m.options["mysql_protocol"] == "unix" {
				u.Host, u.RawQuery = "", "socket="+url.QueryEscape(socket)
			} else if mode := m.options["mysql_sslmode"]; !slices.Contains([]string{"", "disable", "false"}, mode) {
				q := url.Values{"tls": {"true"}}
				m.certificateFiles("mysql_", q, "ca", "cert", "key")
				u.RawQuery = q.Encode()
			}
			m.queries(&a.MySQL, u, "mysql_", "access.mysql")
		case "http":
			m.service(&a.HTTP)
		case "redis":
			m.redis(&a.Redis)
		case "files":
			m.files()
		default:
			m.security.restrictions = append(m.security.restrictions, restriction("the go-auth.so backend "+backend, useDatabase))
		}
	}
}

// service imports an HTTP service.
func (m *mosquittoFile) service(h *config.HTTPUsers) {
	option := func(name string) string { return m.options["http_"+name] }
	for _, name := range []string{"host", "port", "getuser_uri", "aclcheck_uri"} {
		if option(name) == "" {
			m.im.skipMinor("auth_opt_http_%s: not set, so no client can log in through access.http.", name)
			m.security.restrictions = append(m.security.restrictions, restriction("go-auth.so without http_"+name, useDatabase))
			return
		}
	}
	at := "http://" + net.JoinHostPort(option("host"), option("port"))
	if option("with_tls") == "true" {
		at = "https" + strings.TrimPrefix(at, "http")
		if option("verify_peer") != "true" {
			m.im.warnAt("access.http.url", "Linnet verifies the service's certificate, unlike go-auth with http_verify_peer false. If you use a private CA, set ca_file.")
		}
	}
	h.Format, h.URL, h.Rights = "go-auth", config.NewSecret(at+option("getuser_uri")), at+option("aclcheck_uri")
	m.im.warnAt("access.http.rights_url", "Mosquitto authorizes each delivered message, whereas Linnet authorizes the subscription. Wildcard filters are "+
		"refused unless access.http.wildcards is true (LINNET_ACCESS_HTTP_WILDCARDS=true); the service must then judge filters. See docs/guides/databases.md.")
	if uri := option("superuser_uri"); uri != "" && m.checksSuperusers("http_") {
		h.Superuser = at + uri
	}
	h.Answer = "status"
	if mode := option("response_mode"); mode == "json" || mode == "text" {
		h.Answer = mode
	}
	if option("params_mode") == "form" {
		h.Body = "form"
	}
	if method := option("method"); method == "GET" || method == "PUT" {
		h.Method = strings.ToLower(method)
	}
	if agent := option("user_agent"); agent != "" {
		h.Header = config.NewSecret("User-Agent: " + agent)
	}
	if seconds, err := strconv.Atoi(option("timeout")); err == nil && seconds > 0 {
		h.Timeout = min(time.Duration(seconds)*time.Second, time.Minute)
	}
}

// certificateFiles puts the files for TLS with a database into the query of its URL: the CA
// file, and the broker's certificate if its key is given.
func (m *mosquittoFile) certificateFiles(prefix string, q url.Values, ca, cert, key string) {
	option := func(name string) string { return m.options[prefix+name] }
	if file := option("sslrootcert"); file != "" {
		q.Set(ca, file)
	}
	if option("sslcert") != "" && option("sslkey") != "" {
		q.Set(cert, option("sslcert"))
		q.Set(key, option("sslkey"))
	}
}

func (m *mosquittoFile) databaseURL(prefix, scheme string) url.URL {
	o := m.options
	u := url.URL{Scheme: scheme, User: url.User(o[prefix+"user"]), Host: cmp.Or(o[prefix+"host"], "localhost"), Path: "/" + o[prefix+"dbname"]}
	if password := o[prefix+"password"]; password != "" {
		u.User = url.UserPassword(o[prefix+"user"], password)
	}
	if port := o[prefix+"port"]; port != "" {
		u.Host += ":" + port
	}
	return u
}

// usesBackendFor reports whether go-auth uses a backend, identified by its option prefix, for a check: user,
// acl or superuser.
func (m *mosquittoFile) usesBackendFor(prefix, what string) bool {
	list, given := m.options[prefix+"register"]
	return !given || slices.Contains(strings.Split(strings.ReplaceAll(list, " ", ""), ","), what)
}

func (m *mosquittoFile) checksSuperusers(prefix string) bool {
	return m.options["disable_superuser"] != "true" && m.usesBackendFor(prefix, "superuser")
}

const keepURLPrivate = "This URL contains a password. Make this file readable only by its owner, or move the URL to a separate file and set url_file."

// queries imports the user, superuser and ACL queries. The superuser query becomes a column of the user
// query.
func (m *mosquittoFile) queries(s *config.SQLUsers, u url.URL, prefix, path string) {
	named := func(query string) string {
		query = strings.TrimSuffix(strings.TrimSpace(query), ";")
		query = strings.NewReplacer("$1", "${username}", "$2", "${access}").Replace(query)
		for _, name := range []string{"${username}", "${access}"} {
			query = strings.Replace(query, "?", name, 1)
		}
		return query
	}
	users, super, rights := m.options[prefix+"userquery"], m.options[prefix+"superquery"], m.options[prefix+"aclquery"]
	if users == "" {
		m.im.skipMinor("auth_opt_%suserquery: not set, so no client can log in through %s.", prefix, path)
		m.security.restrictions = append(m.security.restrictions, restriction("go-auth.so without a user query", useDatabase))
		return
	}
	s.URL, s.Users, s.Rights = config.NewSecret(u.String()), named(users), "none"
	if super != "" && m.checksSuperusers(prefix) {
		s.Users = "SELECT (" + s.Users + ") AS password, (" + named(super) + ") AS is_superuser"
		m.im.note(path+".users_query", "Combines go-auth's userquery and superquery. Each must return at most one row.")
	}
	if rights != "" {
		s.Rights = named(rights)
	}
	if m.options[prefix+"password"] != "" {
		m.im.note(path+".url", keepURLPrivate)
	}
	if m.hasTextSalts(prefix) {
		s.SaltEncoding = "utf-8"
	}
}
