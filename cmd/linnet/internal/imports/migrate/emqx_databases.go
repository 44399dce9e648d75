package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
)

var (
	placeholder       = regexp.MustCompile(`\$\{([^}]*)\}`)
	quotedPlaceholder = regexp.MustCompile(`['"](\$\{[^}]*\})['"]`)
)

// checkPlaceholders rejects placeholders that are neither client attributes nor listed in more.
func checkPlaceholders(text string, more ...string) error {
	known := append([]string{"username", "clientid", "peerhost", "peerport", "listener", "cert_common_name", "cert_subject"}, more...)
	for _, found := range placeholder.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(known, found[1]) {
			return fmt.Errorf("the placeholder %s is not supported; see docs/guides/databases.md", found[0])
		}
	}
	return nil
}

// serverURL builds the URL of a database from server, username, password and database.
func (im *emqxImporter) serverURL(scheme string, n *hocon.Node, query url.Values) string {
	u := url.URL{Scheme: scheme, Host: strings.Join(splitList(cmp.Or(n.Get("server"), n.Get("servers"))), ","), Path: "/" + n.Get("database").Text(""), RawQuery: query.Encode()}
	user := n.Get("username").Text(map[string]string{"mysql": "root"}[scheme])
	if password := im.secret(n.Get("password")); password != "" {
		u.User = url.UserPassword(user, password)
	} else if user != "" {
		u.User = url.User(user)
	}
	return u.String()
}

// usesTLS reports whether EMQX uses TLS for an outbound connection, and whether it verifies the certificate.
func (im *emqxImporter) usesTLS(n *hocon.Node, address string) (on, verified bool) {
	ssl := n.Get("ssl")
	if on = im.boolean(ssl.Get("enable"), false) || strings.HasPrefix(address, "https://"); !on {
		ssl.Take()
		return false, false
	}
	modes := []string{"verify_none", "verify_peer"}
	if im.hardened() {
		slices.Reverse(modes)
	}
	if verified = im.choice(ssl.Get("verify"), modes...) == "verify_peer"; !verified {
		ssl.Get("cacertfile").Take()
	}
	return on, verified
}

// clientTLS reads the ssl settings of an outbound connection.
func (im *emqxImporter) clientTLS(n *hocon.Node, name string) (t config.ClientTLS, on bool) {
	t = config.NewBridge().MQTT.TLS
	on, verified := im.usesTLS(n, n.Get("url").Text(""))
	if !on {
		return t, false
	}
	t.CertFile, t.KeyFile = im.pem(n.Get("ssl.certfile"), "", name+"-cert"), im.pem(n.Get("ssl.keyfile"), "", name+"-key")
	if verified {
		t.CAFile = im.pem(n.Get("ssl.cacertfile"), "", name+"-ca")
	} else {
		t.Verify = config.None
	}
	return t, true
}

// alwaysVerified is like usesTLS, for a server whose certificate Linnet always verifies. It tells the user if
// EMQX does not.
func (im *emqxImporter) alwaysVerified(n *hocon.Node, address, remedy string) (on, verified bool) {
	if on, verified = im.usesTLS(n, address); on && !verified {
		im.skipImportant("%s has ssl.verify = verify_none, but Linnet always verifies this server's certificate and refuses clients if verification fails. %s.", describeSetting(n), remedy)
	}
	return on, verified
}

// serverCA returns the CA file for Redis or an HTTP service. Client certificates are left unread, and so are reported.
func (im *emqxImporter) serverCA(n *hocon.Node, kind string) (file string, on bool) {
	on, verified := im.alwaysVerified(n, n.Get("url").Text(""), "If the system does not trust it, set access."+kind+".ca_file")
	if verified {
		file = im.pem(n.Get("ssl.cacertfile"), "", kind+"-"+n.Path()[0]+"-ca")
	}
	return file, on
}

// timeout imports how long a backend may take. An authenticator and an authorizer share the longer time.
func (im *emqxImporter) timeout(d *config.Directory, n *hocon.Node) {
	if n != nil {
		d.Timeout = max(d.Timeout, time.Duration(min(im.amount(n, "5s", asDuration), time.Minute.Milliseconds()))*time.Millisecond)
	}
}

// sqlURL builds the URL of a PostgreSQL or MySQL database.
func (im *emqxImporter) sqlURL(kind string, n *hocon.Node, name string) string {
	t, encrypted := im.clientTLS(n, name)
	scheme, keys, modes := "postgres", []string{"sslmode", "sslrootcert", "sslcert", "sslkey"}, []string{"disable", "require", "verify-full"}
	if kind == "mysql" {
		scheme, keys, modes = "mysql", []string{"tls", "ca", "cert", "key"}, []string{"", "skip-verify", "true"}
	}
	mode := modes[0]
	if encrypted {
		mode = map[bool]string{true: modes[1], false: modes[2]}[t.Verify == config.None]
	}
	query := url.Values{}
	for i, value := range []string{mode, t.CAFile, t.CertFile, t.KeyFile} {
		if value != "" {
			query.Set(keys[i], value)
		}
	}
	return im.serverURL(scheme, n, query)
}

func (im *emqxImporter) sqlOf(kind string) *config.SQLUsers {
	if kind == "mysql" {
		return &im.Config.Access.MySQL
	}
	return &im.Config.Access.PostgreSQL
}

func (im *emqxImporter) queryOf(n *hocon.Node) (string, error) {
	query := quotedPlaceholder.ReplaceAllString(strings.TrimSpace(n.Get("query").Text("")), "$1")
	if !placeholder.MatchString(query) {
		return "", errors.New("its query has no placeholder, which Linnet requires")
	}
	im.readsPeerHost(n, query)
	return query, checkPlaceholders(query)
}

// importPasswordHash imports the password hash settings of a database.
func (im *emqxImporter) importPasswordHash(d *config.Directory, n *hocon.Node, readsSalt bool) error {
	f, salted, err := im.hashFormat(n)
	if !salted && readsSalt {
		im.skipImportant("%s = disable is not imported. Linnet uses a salt whenever the database returns one, so delete the salts or omit them from the query.",
			describeSetting(n.Get("password_hash_algorithm.salt_position")))
	}
	if d.Hash, d.Salted = f.Hash, f.Salted; f.Hash == "pbkdf2" {
		d.PBKDF2Digest, d.PBKDF2Rounds = f.Digest, f.Rounds
	}
	return err
}

func (im *emqxImporter) sqlAuthenticator(kind string, n *hocon.Node) (err error) {
	s := im.sqlOf(kind)
	if s.Users, err = im.queryOf(n); err != nil {
		return err
	}
	s.URL, s.Rights = config.NewSecret(im.sqlURL(kind, n, kind)), config.None
	im.authn.usernameOptional = im.authn.usernameOptional || !strings.Contains(s.Users, "${username}")
	im.timeout(&s.Directory, n.Get("query_timeout"))
	return im.importPasswordHash(&s.Directory, n, strings.Contains(strings.ToLower(s.Users), "salt") || strings.Contains(s.Users, "*"))
}

// sqlAuthorizer imports an authorizer. Linnet reads the ACL only for users for whom users_query returns a row.
func (im *emqxImporter) sqlAuthorizer(kind string, n *hocon.Node) (err error) {
	s := im.sqlOf(kind)
	if s.Rights, err = im.queryOf(n); err != nil {
		return err
	}
	im.warnAt("access."+kind+".rights_query", "Allow rows that have a qos, retain or ipaddress are ignored. Only ${username} and ${clientid} are expanded "+
		"in topics. With any other placeholder, an allow row allows nothing, and a deny row denies every topic that it could match.")
	address := config.NewSecret(im.sqlURL(kind, n, kind))
	switch {
	case !s.URL.Given():
		s.URL, s.Users = address, "SELECT '' AS password FROM (SELECT 1 AS one) AS everybody WHERE length(${clientid}) >= 0"
		im.note("access."+kind+".users_query", "This database is used only for authorization. The query returns a row for every client but authenticates none.")
	case s.URL != address:
		return errors.New("users and permissions must be in the same database and use the same credentials")
	case len(im.authn.order) > 1 || im.Config.HasCertificateUsers() || slices.ContainsFunc(im.Config.Listeners, func(l config.Listener) bool { return l.Anonymous == config.Everybody }):
		return fmt.Errorf("%w: its rules apply only to users in its user table", errPartialImport)
	}
	return nil
}

var (
	redisAuthnCommand = regexp.MustCompile(`^(?i:HM?GET) +([^ $]+):\$\{(username|clientid)\}((?: +(?:password_hash|password|salt|is_superuser))+)$`)
	redisAuthzCommand = regexp.MustCompile(`^(?i:HGETALL) +([^ $]+):\$\{(username|clientid)\}$`)
)

func (im *emqxImporter) RedisURL(n *hocon.Node) (address config.Secret, caFile string) {
	caFile, encrypted := im.serverCA(n, "redis")
	query := url.Values{}
	if n.Get("redis_type").Text("") == "sentinel" {
		query.Set("master_name", n.Get("sentinel").Text(""))
	}
	return config.NewSecret(im.serverURL(map[bool]string{false: "redis", true: "rediss"}[encrypted], n, query)), caFile
}

func (im *emqxImporter) redisAuthenticator(n *hocon.Node) error {
	found := redisAuthnCommand.FindStringSubmatch(strings.TrimSpace(n.Get("cmd").Text("")))
	if found == nil {
		return errors.New("its cmd does not have the form HMGET mqtt_user:${username} password_hash salt")
	}
	r := &im.Config.Access.Redis
	r.Layout, r.Users, r.ByClientID = "emqx", found[1], found[2] == "clientid"
	r.URL, r.CAFile = im.RedisURL(n)
	im.authn.usernameOptional = im.authn.usernameOptional || r.ByClientID
	if !strings.Contains(found[3], "is_superuser") {
		im.skipImportant("%s: Linnet gives full access to users whose Redis hash has is_superuser set, even though cmd does not read that field. Remove the "+
			"field from users who are not superusers.", n.At())
	}
	return im.importPasswordHash(&r.Directory, n, true)
}

func (im *emqxImporter) redisAuthorizer(n *hocon.Node) error {
	r := &im.Config.Access.Redis
	found := redisAuthzCommand.FindStringSubmatch(strings.TrimSpace(n.Get("cmd").Text("")))
	if found == nil {
		return errors.New("its cmd does not have the form HGETALL mqtt_acl:${username}")
	}
	if address, _ := im.RedisURL(n); r.URL != address || r.ByClientID != (found[2] == "clientid") {
		return errors.New("Redis can authorize only users that it also authenticates, in the same database and under the same name") //nolint:staticcheck // a name
	}
	r.Rights = found[1]
	return nil
}

// emqxService describes the requests to an HTTP authentication service.
type emqxService struct {
	url            string
	method, body   string
	header, caFile string
	parameters     []string
}

// standardHeaders are set by every HTTP client.
var standardHeaders = []string{"accept", "cache-control", "connection", "keep-alive", "content-type"}

// service reads an HTTP authenticator or authorizer. allowed lists the additional placeholders that its
// request may use.
func (im *emqxImporter) service(n *hocon.Node, allowed ...string) (s emqxService, err error) {
	caFile, _ := im.serverCA(n, "http")
	im.timeout(&im.Config.Access.HTTP.Directory, n.Get("request_timeout"))
	s = emqxService{url: n.Get("url").Text(""), method: im.choice(n.Get("method"), "post", "get"), body: "json", caFile: caFile}
	for name, value := range n.Get("headers").Fields() {
		switch text := value.Text(""); {
		case strings.EqualFold(name, "content-type") && strings.Contains(text, "urlencoded"):
			s.body = "form"
		case slices.Contains(standardHeaders, strings.ToLower(name)):
		case s.header != "" || strings.Contains(text, "${"):
			return s, errors.New("access.http supports only one custom header, without placeholders")
		default:
			s.header = name + ": " + text
		}
	}
	for name, value := range n.Get("body").Fields() {
		if value.Text("") == "" || strings.ContainsAny(name, "=$") {
			return s, fmt.Errorf("the field %s of its body is not a string", name)
		}
		s.parameters = append(s.parameters, name+"="+value.Text(""))
	}
	if before, _, _ := strings.Cut(s.url, "?"); before == "" || strings.Contains(before, "${") {
		return s, errors.New("its url can contain placeholders only in the query string")
	}
	sent := s.url + strings.Join(s.parameters, " ")
	im.readsPeerHost(n, sent)
	return s, checkPlaceholders(sent, allowed...)
}

func (s *emqxService) applyTo(h *config.HTTPUsers) {
	h.URL, h.Format, h.Method, h.Body, h.Header = config.NewSecret(s.url), "emqx", s.method, s.body, config.NewSecret(s.header)
	h.CAFile, h.Parameters = s.caFile, s.parameters
}

func (im *emqxImporter) httpAuthenticator(n *hocon.Node) error {
	s, err := im.service(n, "password")
	s.applyTo(&im.Config.Access.HTTP)
	im.authn.usernameOptional = true
	return err
}

// httpAuthorizer imports an HTTP authorizer, which shares its request settings with the authenticator.
func (im *emqxImporter) httpAuthorizer(n *hocon.Node) error {
	h := &im.Config.Access.HTTP
	s, err := im.service(n, "topic", "action")
	if err != nil {
		return err
	}
	if !h.URL.Given() {
		s.applyTo(h)
		im.note("access.http.url", "This URL is not used for authentication, because order.users does not list http.")
	}
	if h.Method != s.method || h.Body != s.body || h.Header != config.NewSecret(s.header) {
		return errors.New("it must use the same method and headers as the authenticator")
	}
	if im.contentOf(h.CAFile) != im.contentOf(s.caFile) {
		im.skipImportant("%s uses a different CA certificate than the authenticator. Combine both in one file, and set access.http.ca_file to it.", describeSetting(n))
	}
	h.Rights, h.Wildcards = s.url, true
	switch {
	case len(s.parameters) == 0:
		h.RightsParameters = []string{config.None}
	case !slices.Equal(s.parameters, h.Parameters):
		h.RightsParameters = s.parameters
	}
	return nil
}

// contentOf identifies a PEM file: by its content if the import writes it, and otherwise by its name.
func (im *emqxImporter) contentOf(name string) string { return cmp.Or(string(im.Files[name]), name) }
