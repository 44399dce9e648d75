package migrate

import (
	"cmp"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate/hocon"
	"github.com/linnetmq/linnet/internal/origin"
)

// emqxProtocols lists the listener types. For the first four, EMQX runs a listener called default on the
// given port unless it is configured otherwise.
var emqxProtocols = []struct{ path, kind, protocol, port string }{
	{"listeners.tcp", "tcp", config.TCP, "1883"},
	{"listeners.ssl", "ssl", config.TLS, "8883"},
	{"listeners.ws", "ws", config.WebSocket, "8083"},
	{"listeners.wss", "wss", config.WebSockets, "8084"},
	{"listeners.quic", "quic", config.QUIC, "14567"},
	{"gateway.coap.listeners.udp", "coap:udp", config.CoAP, "5683"},
	{"gateway.coap.listeners.dtls", "coap:dtls", config.CoAPs, "5684"},
}

// emqxListener is a listener that is being imported.
type emqxListener struct {
	*config.Listener
	path          string
	from          *hocon.Node // nil for a default one
	zone          string
	authenticates bool     // the authenticators apply to it
	forwarded     bool     // EMQX takes the addresses of clients from an HTTP header
	restrictions  []string // its access restrictions that have no equivalent
}

func (l *emqxListener) unsupportedRestriction(n *hocon.Node, what, remedy string) {
	l.restrictions = append(l.restrictions, restriction(what+" at "+n.Take().At(), remedy))
}

// listeners imports the listeners, with EMQX's own names for them, like tcp:default.
func (im *emqxImporter) listeners() {
	im.Config.Listeners = nil
	var all []*emqxListener
	for i, p := range emqxProtocols {
		given := maps.Collect(im.root.Get(p.path).Fields())
		maps.DeleteFunc(given, func(_ string, n *hocon.Node) bool {
			off := n.Text("") == "marked_for_deletion" || !im.enabled(n) || strings.HasPrefix(p.path, "gateway") && im.coap() == nil
			if off {
				n.Take()
			}
			return off
		})
		if i < 4 && im.root.Get(p.path+".default") == nil && !usesPort(given, p.port) {
			given["default"] = nil
		}
		for _, name := range slices.Sorted(maps.Keys(given)) {
			created := config.NewListener(p.kind+":"+name, p.protocol, im.bind(given[name].Get("bind").Text(p.port)))
			if l := (&emqxListener{Listener: &created, path: config.Element("listeners", len(all)), from: given[name]}); im.listener(l) {
				all = append(all, l)
				im.addListener(created)
			}
		}
	}
	for i, l := range all { // last, because a listener with certificate identities changes the default of the others
		l.Listener = &im.Config.Listeners[i]
		im.setAnonymous(l)
	}
	if names := im.authn.disabled; len(names) > 0 {
		im.skipImportant("No authenticator could be imported, so these listeners are disabled: %s. Add a password_file or a database under access.", strings.Join(names, ", "))
	}
	if names := im.authn.open; len(names) > 0 {
		im.warn("Any client can connect without a password on %s, as in the imported settings. If more EMQX settings are in EMQX_... environment variables, pass those too.", strings.Join(names, ", "))
	}
}

// usesPort reports whether one of the listeners uses the default port of their type.
func usesPort(listeners map[string]*hocon.Node, port string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(listeners)), func(n *hocon.Node) bool {
		return strings.HasSuffix(bindAddress(n.Get("bind").Text(port)), ":"+port)
	})
}

// bind is like bindAddress, but with the hardened security profile a bare port is bound to loopback.
func (im *emqxImporter) bind(bind string) string {
	if im.hardened() && !strings.Contains(bind, ":") {
		bind = "127.0.0.1:" + bind
	}
	return bindAddress(bind)
}

// bindAddress reads a port, or an address with a port.
func bindAddress(bind string) string {
	host, port := "", bind
	if before, after, ok := strings.CutLast(bind, ":"); ok {
		host, port = strings.Trim(before, "[]"), after
	}
	return net.JoinHostPort(cmp.Or(host, config.DefaultHost), port)
}

// listener imports the settings of one listener, and reports whether it can run.
func (im *emqxImporter) listener(l *emqxListener) bool {
	n := l.from
	l.zone = n.Get("zone").Text("default")
	l.ProxyProtocol = im.boolean(n.Get("proxy_protocol"), false) && !l.OverUDP()
	if l.Secure() && !im.certificates(l) {
		n.Take()
		return false
	}
	if l.IsWebSocket() {
		im.webSocket(l)
	}
	im.listenerLimits(l)
	im.listenerAccess(l)
	im.identity(l)
	if l.Protocol == config.CoAP || l.Protocol == config.CoAPs {
		im.coapListener(l)
	}
	im.zones = append(im.zones, l.zone)
	im.publishedPort(l)
	return true
}

func (im *emqxImporter) certificates(l *emqxListener) bool {
	o, t := cmp.Or(l.from.Get("ssl_options"), l.from.Get("dtls_options")), &l.TLS
	t.CertFile = im.pem(cmp.Or(o.Get("certfile"), l.from.Get("certfile")), "${EMQX_ETC_DIR}/certs/cert.pem", l.ID+"-cert")
	t.KeyFile = im.pem(cmp.Or(o.Get("keyfile"), l.from.Get("keyfile")), "${EMQX_ETC_DIR}/certs/key.pem", l.ID+"-key")
	if _, err := os.Stat(t.CertFile); err != nil && im.Files[t.CertFile] == nil {
		report := im.skipImportant
		if l.from == nil && im.published(l) == "" { // nothing suggests that it is used
			report = im.skipMinor
		}
		report("listener %s is not imported, because its certificate cannot be read: %v. Copy the file to that path, and import again.", l.ID, err)
		return false
	}
	if im.choice(o.Get("verify"), "verify_none", "verify_peer") == "verify_peer" {
		t.CAFile, t.VerifyClient = im.pem(o.Get("cacertfile"), "${EMQX_ETC_DIR}/certs/cacert.pem", l.ID+"-ca"), config.Optional
		if im.boolean(o.Get("fail_if_no_peer_cert"), false) || l.Protocol == config.QUIC { // QUIC has no such setting
			t.VerifyClient = config.Required
		}
	} else {
		for _, aboutClients := range []string{"cacertfile", "fail_if_no_peer_cert", "depth", "partial_chain"} {
			o.Get(aboutClients).Take()
		}
	}
	if n := o.Get("password"); !n.Empty() {
		im.skipImportant("%s is not imported, because Linnet reads only unencrypted private keys. Decrypt the key with openssl pkey.", describeSetting(n.Take()))
	}
	versions := splitList(o.Get("versions"))
	t.OldDevices = !l.OverUDP() && (slices.Contains(versions, "tlsv1") || slices.Contains(versions, "tlsv1.1"))
	if slices.Equal(versions, []string{"tlsv1.3"}) && l.Protocol != config.CoAPs {
		t.MinimumVersion = "1.3"
	}
	im.certificateChecks(l, o)
	return true
}

// emqxDepth is how many intermediate certificates EMQX accepts by default: more than real chains have.
const emqxDepth = 10

// certificateChecks finds certificate checks that EMQX performs and Linnet would not.
func (im *emqxImporter) certificateChecks(l *emqxListener, o *hocon.Node) {
	if n := o.Get("enable_crl_check"); im.boolean(n, false) {
		l.unsupportedRestriction(n, "enable_crl_check", "tls.crl_file")
	}
	if n := o.Get("verify_peer_ext_key_usage"); !n.Empty() {
		l.unsupportedRestriction(n, "verify_peer_ext_key_usage", "a dedicated CA for these clients")
	}
	if n := o.Get("depth"); l.TLS.VerifyClient != "" {
		switch depth := im.amount(n, strconv.Itoa(emqxDepth), asCount); {
		case depth == 0:
			l.unsupportedRestriction(n, "depth = 0", "a CA that has not signed any intermediate CA")
		case depth < emqxDepth:
			im.skipImportant("%s: depth = %d has no equivalent. Listener %s also accepts longer certificate chains, unless the path length constraint in the "+
				"CA certificate forbids them.", n.At(), depth, l.ID)
		}
	}
	switch n := o.Get("ciphers"); {
	case len(splitList(n)) == 0:
	case !slices.ContainsFunc(splitList(n), func(c string) bool { return !strings.Contains(c, "PSK") }):
		l.unsupportedRestriction(n, "pre-shared keys", "certificates or passwords")
	default:
		im.skipImportant("%s is not imported. Linnet offers a fixed set of secure cipher suites; tls.old_devices adds older ones.", describeSetting(n))
	}
}

// splitList reads a list, or a string separated by commas or spaces.
func splitList(n *hocon.Node) (all []string) {
	for _, item := range n.List() {
		all = append(all, strings.FieldsFunc(item.Text(""), func(r rune) bool { return r == ',' || r == ' ' })...)
	}
	return all
}

func (im *emqxImporter) webSocket(l *emqxListener) {
	o := l.from.Get("websocket")
	l.Path = o.Get("mqtt_path").Text(config.DefaultWSPath)
	header := o.Get("proxy_address_header")
	if name := header.Text(""); name != "" && !strings.EqualFold(name, "x-forwarded-for") {
		im.skipImportant("%s is not imported. Linnet reads the client's address only from X-Forwarded-For and Forwarded.", describeSetting(header))
	}
	if l.forwarded = !l.ProxyProtocol && header.Text("x-forwarded-for") != ""; l.forwarded {
		im.warnAt(l.path+".proxy_trusted", "EMQX trusts every X-Forwarded-For header. If you use a proxy, list it here; otherwise ACL rules and bans see the proxy's address.")
	}
	if !im.boolean(o.Get("check_origin_enable"), false) {
		l.Origins = []string{"*"}
		o.Get("check_origins").Take()
		o.Get("allow_origin_absence").Take()
		im.note(l.path+".origins", "EMQX allows WebSocket connections from any origin. Consider listing only the origins of your own web pages.")
		return
	}
	l.Origins = slices.DeleteFunc(splitList(o.Get("check_origins")), func(o string) bool { return o == "*" || origin.Valid(o) != nil })
}

// listenerLimits imports max_connections and the rates, which are like 1000/s.
func (im *emqxImporter) listenerLimits(l *emqxListener) {
	if n, err := strconv.ParseInt(l.from.Get("max_connections").Text(""), 10, 32); err == nil {
		l.Connections = int(n)
	}
	for key, to := range map[string]*config.Rate{"max_conn_rate": &l.Connects, "messages_rate": &l.Messages, "bytes_rate": &l.Bytes} {
		n := l.from.Get(key)
		if n.Text("infinity") == "infinity" {
			continue
		}
		amount, per, _ := strings.Cut(n.Text(""), "/") //arch:ok a rate
		if per = cmp.Or(per, "s"); per[0] > '9' {
			per = "1" + per
		}
		count, ok1 := emqxSize(amount)
		span, ok2 := emqxDuration(per)
		if !ok1 || !ok2 || span == 0 {
			im.fail(n, "%q is not a valid rate; use a value such as 1000/s", n.Text(""))
			continue
		}
		to.PerSecond = max(1, int64(float64(count)/span.Seconds()))
	}
	if l.Connects.PerSecond > 0 {
		im.warnAt(l.path+".connect_rate", "Linnet applies this limit per IP address; EMQX applies it to the entire listener.")
	}
}

// listenerAccess finds the access restrictions of one listener.
func (im *emqxImporter) listenerAccess(l *emqxListener) {
	n := l.from
	authn := im.choice(n.Get("enable_authn"), "true", "false", "quick_deny_anonymous")
	l.authenticates = authn != "false" && im.authn.any
	if own := n.Get("authentication"); len(own.List()) > 0 && authn != "false" {
		im.listenerAuthentication(l, own)
	} else {
		own.Take()
	}
	if authn == "quick_deny_anonymous" && (!l.authenticates || im.authn.usernameOptional) {
		l.unsupportedRestriction(n.Get("enable_authn"), authn, "client_ids, or a password_file")
	}
	if rules := n.Get("access_rules").Take(); len(rules.List()) > 0 && strings.Join(strings.Fields(rules.List()[0].Text("")), " ") != "allow all" {
		l.unsupportedRestriction(rules, "access_rules", "a firewall, or linnet bans")
	}
	im.mountPoint(l, n.Get("mountpoint"))
	if m := im.mqtt(l.zone, "namespace_as_mountpoint"); im.boolean(m, false) {
		l.unsupportedRestriction(m, "namespace_as_mountpoint", "tenants")
	}
}

// identity imports the settings that derive a client's username or client ID from its certificate or from
// each other.
func (im *emqxImporter) identity(l *emqxListener) {
	name, id := im.mqtt(l.zone, "peer_cert_as_username"), im.mqtt(l.zone, "peer_cert_as_clientid")
	certified := l.TLS.VerifyClient != "" || l.ProxyProtocol
	switch as := name.Text("disabled"); {
	case as == "disabled" || !certified:
	case as == "cn" && !l.authenticates && !l.ProxyProtocol:
		l.TLS.Identity, l.TLS.IgnoreUsername = config.CommonName, true
	default:
		l.unsupportedRestriction(name, "peer_cert_as_username = "+as+" with these settings", "tls.identity, which requires no password, or ${cert_common_name} in a query")
	}
	tied := im.mqtt(l.zone, "use_username_as_clientid").Take() // a certificate overrides it
	switch as := id.Text("disabled"); {
	case certified && as == "cn" && l.TLS.Identity != "":
		l.UsernameAsID = true
	case certified && as != "disabled":
		l.unsupportedRestriction(id, "peer_cert_as_clientid = "+as, "tls.identity with username_as_client_id")
	case im.boolean(tied, false):
		l.UsernameAsID = true
	case l.authenticates && im.authn.byClientID != nil:
		im.bindClientIDs(l, im.authn.byClientID)
	}
	switch n := im.mqtt(l.zone, "clientid_override"); strings.TrimSpace(n.Text("disabled")) {
	case "disabled":
	case "username":
		l.UsernameAsID = true
	default:
		l.unsupportedRestriction(n, "clientid_override", "username_as_client_id or client_ids")
	}
}

func (im *emqxImporter) bindClientIDs(l *emqxListener, why *hocon.Node) {
	l.ClientIDs = "%u"
	im.skipImportant("%s is only partially imported: on listener %s, Linnet refuses clients whose username and client ID differ.", describeSetting(why), l.ID)
}

// setAnonymous decides whether a listener allows anonymous clients.
func (im *emqxImporter) setAnonymous(l *emqxListener) {
	noUsers := l.authenticates && len(l.Backends)+len(im.authn.global) == 0
	if l.authenticates && l.Backends == nil && len(im.authn.global) < len(im.authn.order) {
		l.Backends = im.authn.global
	}
	if l.forwarded && len(l.restrictions)+len(im.disableReasons) == 0 && !noUsers {
		im.proxies.listeners = append(im.proxies.listeners, l.ID)
	}
	switch {
	case len(l.restrictions) > 0:
		im.closeListener(l.Listener, l.path, l.ID, strings.Join(l.restrictions, "; "))
	case len(im.disableReasons) > 0:
		im.disable(l.Listener, l.path, "the import is incomplete (see the top of this file)")
	case noUsers:
		im.disable(l.Listener, l.path, "no authenticator could be imported")
		im.authn.disabled = append(im.authn.disabled, l.ID)
	case l.authenticates || l.TLS.VerifyClient == config.Required && l.TLS.Identity != "":
		l.Anonymous = config.Nobody
	default:
		l.Anonymous = config.Everybody
		im.authn.open = append(im.authn.open, l.ID)
		if l.TLS.Identity == "" && (len(im.authn.order) > 0 || im.Config.HasCertificateUsers()) {
			l.IgnoreUsers, l.ClientIDs, l.UsernameAsID = true, "", false
			im.warnAt(l.path+".ignore_users", "Usernames are not authenticated on this listener, so ACL rules for specific users do not apply. In EMQX, they do.")
		}
	}
}
