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
	"github.com/linnetmq/linnet/cmd/linnet/internal/migrate/hocon"
	"github.com/linnetmq/linnet/internal/origin"
)

// emqxProtocols are the kinds of listeners. A listener called default runs on the port of the first
// four unless a file says otherwise.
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
	path      string
	from      *hocon.Node // nil for a default one
	zone      string
	asks      bool     // the authenticators are asked
	forwarded bool     // EMQX takes the addresses of clients from an HTTP header
	closed    []string // what keeps clients out there, and has no equivalent
}

func (l *emqxListener) keepsOut(n *hocon.Node, what, cure string) {
	l.closed = append(l.closed, narrowing(what+" at "+n.Take().At(), cure))
}

// listeners imports the listeners, with EMQX's own names for them, like tcp:default.
func (x *emqx) listeners() {
	x.Config.Listeners = nil
	var all []*emqxListener
	for i, p := range emqxProtocols {
		given := maps.Collect(x.root.Get(p.path).Fields())
		maps.DeleteFunc(given, func(_ string, n *hocon.Node) bool {
			off := n.Text("") == "marked_for_deletion" || !x.enabled(n) || strings.HasPrefix(p.path, "gateway") && x.coap() == nil
			if off {
				n.Take()
			}
			return off
		})
		if i < 4 && x.root.Get(p.path+".default") == nil && !takesPort(given, p.port) {
			given["default"] = nil
		}
		for _, name := range slices.Sorted(maps.Keys(given)) {
			made := config.NewListener(p.kind+":"+name, p.protocol, x.bind(given[name].Get("bind").Text(p.port)))
			if l := (&emqxListener{Listener: &made, path: config.Element("listeners", len(all)), from: given[name]}); x.listener(l) {
				all = append(all, l)
				x.listen(made)
			}
		}
	}
	for i, l := range all { // after all, since one with certificates makes user names claims at the others
		l.Listener = &x.Config.Listeners[i]
		x.admit(l)
	}
	if names := x.logins.disabled; len(names) > 0 {
		x.lack("No authenticator could be imported, so these listeners are disabled: %s. Add a password_file or a database under access.", strings.Join(names, ", "))
	}
	if names := x.logins.open; len(names) > 0 {
		x.warn("Anybody can connect without a password at %s, as in the imported settings. If EMQX has more of them in EMQX_... variables, pass those too.", strings.Join(names, ", "))
	}
}

// takesPort reports whether one of the listeners has the port of their kind.
func takesPort(listeners map[string]*hocon.Node, port string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(listeners)), func(n *hocon.Node) bool {
		return strings.HasSuffix(bindAddress(n.Get("bind").Text(port)), ":"+port)
	})
}

// bind is bindAddress for a listener. With the hardened security profile, a port alone is on loopback.
func (x *emqx) bind(bind string) string {
	if x.hardened() && !strings.Contains(bind, ":") {
		bind = "127.0.0.1:" + bind
	}
	return bindAddress(bind)
}

// bindAddress reads a port, or an address with a port.
func bindAddress(bind string) string {
	host, port := "", bind
	if i := strings.LastIndexByte(bind, ':'); i >= 0 {
		host, port = strings.Trim(bind[:i], "[]"), bind[i+1:]
	}
	return net.JoinHostPort(cmp.Or(host, config.DefaultHost), port)
}

// listener imports the settings of one, and reports whether it can run.
func (x *emqx) listener(l *emqxListener) bool {
	n := l.from
	l.zone = n.Get("zone").Text("default")
	l.ProxyProtocol = x.yes(n.Get("proxy_protocol"), false) && !l.OverUDP()
	if l.Secure() && !x.certificates(l) {
		n.Take()
		return false
	}
	if l.IsWebSocket() {
		x.webSocket(l)
	}
	x.listenerLimits(l)
	x.listenerAccess(l)
	x.identity(l)
	if l.Protocol == config.CoAP || l.Protocol == config.CoAPs {
		x.coapListener(l)
	}
	x.zones = append(x.zones, l.zone)
	x.publishedPort(l)
	return true
}

func (x *emqx) certificates(l *emqxListener) bool {
	o, t := cmp.Or(l.from.Get("ssl_options"), l.from.Get("dtls_options")), &l.TLS
	t.CertFile = x.pem(cmp.Or(o.Get("certfile"), l.from.Get("certfile")), "${EMQX_ETC_DIR}/certs/cert.pem", l.ID+"-cert")
	t.KeyFile = x.pem(cmp.Or(o.Get("keyfile"), l.from.Get("keyfile")), "${EMQX_ETC_DIR}/certs/key.pem", l.ID+"-key")
	if _, err := os.Stat(t.CertFile); err != nil && x.Files[t.CertFile] == nil {
		tell := x.lack
		if l.from == nil && x.published(l) == "" { // nothing suggests that it is used
			tell = x.miss
		}
		tell("the listener %s is left out, since its certificate cannot be read: %v. Copy the file there, and import again.", l.ID, err)
		return false
	}
	if x.choice(o.Get("verify"), "verify_none", "verify_peer") == "verify_peer" {
		t.CAFile, t.VerifyClient = x.pem(o.Get("cacertfile"), "${EMQX_ETC_DIR}/certs/cacert.pem", l.ID+"-ca"), config.Optional
		if x.yes(o.Get("fail_if_no_peer_cert"), false) || l.Protocol == config.QUIC { // which has no such setting
			t.VerifyClient = config.Required
		}
	} else {
		for _, aboutClients := range []string{"cacertfile", "fail_if_no_peer_cert", "depth", "partial_chain"} {
			o.Get(aboutClients).Take()
		}
	}
	if n := o.Get("password"); !n.Empty() {
		x.lack("%s is not imported, since Linnet reads only unencrypted keys. Decrypt the key with openssl pkey.", setting(n.Take()))
	}
	versions := words(o.Get("versions"))
	t.OldDevices = !l.OverUDP() && (slices.Contains(versions, "tlsv1") || slices.Contains(versions, "tlsv1.1"))
	if slices.Equal(versions, []string{"tlsv1.3"}) && l.Protocol != config.CoAPs {
		t.MinimumVersion = "1.3"
	}
	x.certificateChecks(l, o)
	return true
}

// emqxDepth is how many intermediate certificates EMQX accepts by default: more than real chains have.
const emqxDepth = 10

// certificateChecks finds what TLS refuses there and would not here.
func (x *emqx) certificateChecks(l *emqxListener, o *hocon.Node) {
	if n := o.Get("enable_crl_check"); x.yes(n, false) {
		l.keepsOut(n, "enable_crl_check", "tls.crl_file")
	}
	if n := o.Get("verify_peer_ext_key_usage"); !n.Empty() {
		l.keepsOut(n, "verify_peer_ext_key_usage", "an authority of its own for these clients")
	}
	if n := o.Get("depth"); l.TLS.VerifyClient != "" {
		switch depth := x.amount(n, strconv.Itoa(emqxDepth), asCount); {
		case depth == 0:
			l.keepsOut(n, "depth = 0", "an authority that has signed no other")
		case depth < emqxDepth:
			x.lack("%s: depth = %d has no equivalent: %s also admits clients with longer chains, unless the path length in the authority's certificate forbids them.", n.At(), depth, l.ID)
		}
	}
	switch n := o.Get("ciphers"); {
	case len(words(n)) == 0:
	case !slices.ContainsFunc(words(n), func(c string) bool { return !strings.Contains(c, "PSK") }):
		l.keepsOut(n, "pre-shared keys", "certificates or passwords")
	default:
		x.lack("%s is not imported. Linnet offers a fixed set of secure cipher suites; tls.old_devices adds older ones.", setting(n))
	}
}

// words reads a list, or a text with commas.
func words(n *hocon.Node) (all []string) {
	for _, item := range n.List() {
		all = append(all, strings.FieldsFunc(item.Text(""), func(r rune) bool { return r == ',' || r == ' ' })...)
	}
	return all
}

func (x *emqx) webSocket(l *emqxListener) {
	o := l.from.Get("websocket")
	l.Path = o.Get("mqtt_path").Text(config.DefaultWSPath)
	header := o.Get("proxy_address_header")
	if name := header.Text(""); name != "" && !strings.EqualFold(name, "x-forwarded-for") {
		x.lack("%s is not imported. Linnet reads the client's address only from X-Forwarded-For and Forwarded.", setting(header))
	}
	if l.forwarded = !l.ProxyProtocol && header.Text("x-forwarded-for") != ""; l.forwarded {
		x.note(l.path+".proxy_trusted", "EMQX believes every X-Forwarded-For. Behind a proxy name it here, or rules and bans see its address.")
	}
	if !x.yes(o.Get("check_origin_enable"), false) {
		l.Origins = []string{"*"}
		o.Get("check_origins").Take()
		o.Get("allow_origin_absence").Take()
		x.note(l.path+".origins", "EMQX lets every web page connect; name the origins of your own pages instead.")
		return
	}
	l.Origins = slices.DeleteFunc(words(o.Get("check_origins")), func(o string) bool { return o == "*" || origin.Valid(o) != nil })
}

// listenerLimits imports max_connections and the rates, which are like 1000/s.
func (x *emqx) listenerLimits(l *emqxListener) {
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
			x.wrong(n, "%q is not a rate like 1000/s", n.Text(""))
			continue
		}
		to.PerSecond = max(1, int64(float64(count)/span.Seconds()))
	}
	if l.Connects.PerSecond > 0 {
		x.note(l.path+".connect_rate", "This counts for each address; EMQX counts for the whole listener.")
	}
}

// listenerAccess finds what keeps clients out at one listener.
func (x *emqx) listenerAccess(l *emqxListener) {
	n := l.from
	authn := x.choice(n.Get("enable_authn"), "true", "false", "quick_deny_anonymous")
	l.asks = authn != "false" && x.logins.any
	if own := n.Get("authentication").Take(); len(own.List()) > 0 && authn != "false" {
		l.keepsOut(own, "its own authentication", "the listener's password_file")
	}
	if authn == "quick_deny_anonymous" && (!x.logins.any || x.logins.nameless) {
		l.keepsOut(n.Get("enable_authn"), authn, "client_ids, or a password_file")
	}
	if rules := n.Get("access_rules").Take(); len(rules.List()) > 0 && strings.Join(strings.Fields(rules.List()[0].Text("")), " ") != "allow all" {
		l.keepsOut(rules, "access_rules", "a firewall, or linnet bans")
	}
	if m := n.Get("mountpoint"); !m.Empty() {
		l.keepsOut(m, "mountpoint", "an acl_file that gives each client its topics")
	}
	if m := x.mqtt(l.zone, "namespace_as_mountpoint"); x.yes(m, false) {
		l.keepsOut(m, "namespace_as_mountpoint", "an acl_file that gives each tenant its topics")
	}
}

// identity imports the settings that take a client's names from something else.
func (x *emqx) identity(l *emqxListener) {
	name, id := x.mqtt(l.zone, "peer_cert_as_username"), x.mqtt(l.zone, "peer_cert_as_clientid")
	certified := l.TLS.VerifyClient != "" || l.ProxyProtocol
	switch as := name.Text("disabled"); {
	case as == "disabled" || !certified:
	case as == "cn" && !l.asks && !l.ProxyProtocol:
		l.TLS.Identity, l.TLS.IgnoreUsername = config.CommonName, true
	default:
		l.keepsOut(name, "peer_cert_as_username = "+as+" with these settings", "tls.identity, which needs no password, or ${cert_common_name} in a query")
	}
	tied := x.mqtt(l.zone, "use_username_as_clientid").Take() // a certificate overrides it
	switch as := id.Text("disabled"); {
	case certified && as == "cn" && l.TLS.Identity != "":
		x.tieClientIDs(l, id)
	case certified && as != "disabled":
		l.keepsOut(id, "peer_cert_as_clientid = "+as, `tls.identity with client_ids: "%u"`)
	case x.yes(tied, false):
		x.tieClientIDs(l, tied)
	case l.asks && x.logins.byClientID != nil:
		x.tieClientIDs(l, x.logins.byClientID)
	}
	if n := x.mqtt(l.zone, "clientid_override"); n.Text("disabled") != "disabled" {
		l.keepsOut(n, "clientid_override", "client_ids")
	}
}

func (x *emqx) tieClientIDs(l *emqxListener, why *hocon.Node) {
	l.ClientIDs = "%u"
	x.lack("%s is imported only in part: at %s, Linnet refuses clients whose user name and client identifier differ.", setting(why), l.ID)
}

// admit says who comes in at a listener.
func (x *emqx) admit(l *emqxListener) {
	noUsers := l.asks && len(x.logins.order) == 0
	if l.forwarded && len(l.closed)+len(x.closed) == 0 && !noUsers {
		x.proxies.listeners = append(x.proxies.listeners, l.ID)
	}
	switch {
	case len(l.closed) > 0:
		x.shut(l.Listener, l.path, l.ID, strings.Join(l.closed, "; "))
	case len(x.closed) > 0:
		x.disable(l.Listener, l.path, "the import is incomplete, as the top of this file explains")
	case noUsers:
		x.disable(l.Listener, l.path, "no authenticator could be imported")
		x.logins.disabled = append(x.logins.disabled, l.ID)
	case l.asks || l.TLS.VerifyClient == config.Required && l.TLS.Identity != "":
		l.Anonymous = config.Nobody
	default:
		l.Anonymous = config.Everybody
		x.logins.open = append(x.logins.open, l.ID)
		if l.TLS.Identity == "" && (len(x.logins.order) > 0 || x.Config.KnowsCertificates()) {
			l.IgnoreUsers, l.ClientIDs = true, ""
			x.note(l.path+".ignore_users", "Nobody checks user names here, so rules about them do not apply. In EMQX they do.")
		}
	}
}
