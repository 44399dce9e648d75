package migrate

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// importListeners builds the listeners and access settings from what was gathered.
func (m *mosquittoFile) importListeners() {
	c := m.im.Config
	c.Listeners = nil
	switch {
	case !m.reachable:
		m.defaultListener.host, m.defaultListener.port = "localhost", 1883 // 127.0.0.1 and ::1
		m.listeners = []*mosquittoListener{m.defaultListener}
		m.adviseListener()
	case m.defaultListener.configured:
		m.defaultListener.port = cmp.Or(m.defaultListener.port, 1883)
		m.listeners = append(m.listeners, m.defaultListener)
	default:
		m.warnUnusedFile("password_file", m.defaultListener.security.passwordFile)
		m.warnUnusedFile("acl_file", m.defaultListener.security.aclFile)
	}
	m.warnUnusedPlugins()
	m.importDynamicSecurity()
	if !m.perListener {
		m.applyFilePlugins(&m.security, m.security.filePlugins)
	}
	c.Access.PasswordFile, c.Access.ACLFile = m.security.passwordFile, m.security.aclFile
	if m.prefix != "" && !strings.ContainsAny(m.prefix, "*%") {
		c.Access.ClientIDs = m.prefix + "*"
	}
	m.importProtocolVersions()
	for _, l := range m.listeners {
		if m.chooseSockets(l); l.protocol == "http_api" {
			m.api(l)
		} else {
			m.listener(l)
		}
	}
	m.hoistAnonymous()
}

// mosquittoVersions are the words of accept_protocol_versions, and their names in Linnet.
var mosquittoVersions = []struct{ level, name string }{{"3", "3.1"}, {"4", "3.1.1"}, {"5", "5.0"}}

// importProtocolVersions refuses the older versions that no listener accepts.
func (m *mosquittoFile) importProtocolVersions() {
	for _, v := range mosquittoVersions {
		accepts := func(l *mosquittoListener) bool { return l.protocol != "http_api" && l.accepts(v.level) }
		if slices.ContainsFunc(m.listeners, accepts) {
			m.im.Config.Capabilities.MinimumProtocolVersion = v.name
			return
		}
	}
}

// versionNames returns the versions that a listener accepts, or nil if those are all from a minimum on.
func (l *mosquittoListener) versionNames(minimum string) (names []string) {
	restricts := false
	for _, v := range mosquittoVersions {
		if l.accepts(v.level) {
			names = append(names, v.name)
		} else if v.name >= minimum {
			restricts = true
		}
	}
	if !restricts {
		return nil
	}
	return names
}

func (l *mosquittoListener) accepts(level string) bool {
	return l.versions == nil || slices.Contains(l.versions, level)
}

// adviseListener explains why a file with users but without a listener, as was usual for Mosquitto 1.x, serves no remote clients.
func (m *mosquittoFile) adviseListener() {
	if m.securityOf(m.defaultListener).passwordFile != "" {
		m.im.MissingListener = "listener 1883"
		m.im.warn("only localhost can connect, as in Mosquitto 2, because the file has no listener. To allow remote clients, add the line listener 1883 before password_file.")
	}
}

// checkPortCollisions rejects a "listener" line that uses the port of the default listener, if other
// settings have opened that listener.
func (m *mosquittoFile) checkPortCollisions() {
	for _, l := range m.listeners {
		if m.defaultListener.configured && l.port == cmp.Or(m.defaultListener.port, 1883) && l.host == m.defaultListener.host {
			m.at = l.at
			cause := "listener settings appear before the first listener line of this or another file; move them after this line"
			if m.defaultListener.port != 0 {
				cause = fmt.Sprintf(`this or another file has the line "port %d"; remove one of the two lines`, l.port)
			}
			m.fail("listener", "the default listener already uses this port, because %s", cause)
		}
	}
}

// warnUnusedFile warns about a file that is set for the default listener, when that listener is not opened.
func (m *mosquittoFile) warnUnusedFile(name, file string) {
	if file != "" {
		m.im.warn("%s %s: has no effect, because with per_listener_settings it applies to the default listener, which is not in use.", name, file)
	}
}

// securityOf returns the access settings that apply to a listener.
func (m *mosquittoFile) securityOf(l *mosquittoListener) mosquittoSecurity {
	s := m.security
	if m.perListener {
		s = l.security
		s.restrictions = slices.Concat(s.restrictions, m.security.restrictions)
	}
	s.restrictions = slices.Concat(l.restrictions, s.restrictions)
	m.applyFilePlugins(&s, slices.Concat(m.security.filePlugins, l.security.filePlugins))
	s.anonymous = cmp.Or(l.anonymous, l.security.anonymous, s.anonymous)
	if m.goAuth { // go-auth rejects clients without a username, regardless of allow_anonymous
		s.anonymous = config.Nobody
	}
	if l.usernameAsClientID && m.prefix != "" {
		s.restrictions = append(s.restrictions, restriction("use_username_as_clientid combined with clientid_prefixes", "only one of them"))
	}
	switch {
	case l.port == 0 && l.tls.CertFile != "":
		s.restrictions = append(s.restrictions, restriction("certfile "+l.tls.CertFile+" on a Unix socket", "a port"))
	case l.tls.CertFile == "" && (l.tls.VerifyClient != "" || l.tls.Identity != ""):
		s.restrictions = append(s.restrictions, restriction("require_certificate or use_identity_as_username without a certfile", "a certfile and a keyfile"))
	case l.tls.Identity != "" && l.tls.VerifyClient == "": // Mosquitto needs a certificate here, but never requests one
		s.restrictions = append(s.restrictions, restriction("use_identity_as_username without require_certificate", "both"))
	}
	return s
}

// listener creates one of our listeners. It rejects all clients if it has access restrictions that cannot be
// expressed here.
func (m *mosquittoFile) listener(l *mosquittoListener) {
	s := m.securityOf(l)
	rule := cmp.Or(s.anonymous, config.Nobody)
	if s.anonymous == "" && !m.reachable {
		rule = config.Loopback
	}
	what, name := strings.Join(s.restrictions, ", "), l.name()
	if what != "" && !isLocalHost(l.host) {
		if slices.ContainsFunc(m.listeners, func(o *mosquittoListener) bool {
			return o != l && o.port == l.port && (o.host == "" || isLocalHost(o.host))
		}) {
			m.im.skipImportant("listener %s: not imported, because Linnet has no equivalent of %s.", name, what)
			return
		}
		l.host = "127.0.0.1"
	}
	protocol, address := protocolOf(l.protocol == "websockets", l.tls.CertFile != ""), net.JoinHostPort(l.host, strconv.FormatInt(l.port, 10))
	if l.port == 0 {
		protocol, address = config.Unix, l.host
	}
	out, path := m.im.addListener(config.NewListener("", protocol, address))
	m.im.Config.Locate(path, l.at)
	out.Anonymous, out.Connections, out.ProxyProtocol, out.MaximumQoS = rule, l.connections, l.proxy, l.qos
	out.Versions = l.versionNames(m.im.Config.Capabilities.MinimumProtocolVersion)
	if m.perListener || len(l.security.filePlugins) > 0 {
		out.PasswordFile, out.ACLFile = s.passwordFile, s.aclFile
	}
	if out.AddressFamily = l.family; l.port == 0 {
		out.UnixMode = "0770" // Mosquitto creates the socket with the umask 0007
	}
	out.MountPoint, out.MountPointInACL = l.mountPoint, l.mountPoint != ""
	if l.mountPoint != "" && what == "" {
		m.im.warn("listener %s: mount_point: clients cannot publish to $SYS or other reserved topics, whereas Mosquitto accepts them below the mount point.", name)
	}
	out.UsernameAsID = l.usernameAsClientID
	if out.Secure() {
		out.TLS = m.certificates(l)
	}
	if out.Protocol == config.TLS {
		out.TLS.ALPN = []string{"mqtt", "*"} // Mosquitto ignores ALPN
	}
	if out.IsWebSocket() {
		m.im.openWebSocket(out, path)
	}
	if out.IsWebSocket() && len(l.origins) > 0 {
		out.Origins = l.origins
		delete(m.im.Notes, path+".origins")
	}
	switch {
	case what != "":
		m.im.closeListener(out, path, name, what)
	case rule != config.Nobody || m.goAuth || m.dynamic.Enabled:
	case !m.reachable, s.anonymous == "" && m.perListener && l == m.defaultListener: // contrary to its manual
		m.im.warn("listener %s: clients without a username are refused, although Mosquitto 2.0 allows them on its default listener. To allow them, set allow_anonymous true.", name)
	case s.passwordFile == "" && l.tls.Identity == "":
		m.warnNoAccess(name)
	}
}

// warnNoAccess warns about a listener that rejects all clients because the file has no access settings for
// it. They may be in the wrong place.
func (m *mosquittoFile) warnNoAccess(name string) {
	remedy := "add one of these settings."
	if len(m.defaultAccessLines) > 0 {
		remedy = fmt.Sprintf("with per_listener_settings, settings before the listener line (%s) apply to the default listener; move them after it.", strings.Join(m.defaultAccessLines, ", "))
	}
	m.im.warn("listener %s: all clients are refused, as in Mosquitto, because it has neither password_file nor allow_anonymous true: %s", name, remedy)
}

// name returns the listener's port and host, as in its "listener" line.
func (l *mosquittoListener) name() string {
	return strings.TrimSpace(strconv.FormatInt(l.port, 10) + " " + l.host)
}

// certificates returns a listener's certificates.
func (m *mosquittoFile) certificates(l *mosquittoListener) config.Certificates {
	c := l.tls
	c.MinimumVersion = cmp.Or(c.MinimumVersion, "1.2")
	c.ChainFile = c.CAFile
	c.IgnoreUsername = c.Identity != ""
	if c.CAFile == "" && c.VerifyClient != "" {
		c.CAFile, c.ChainFile = l.caPath, l.caPath
	} else {
		c.CADirectory = m.usableCAPath("capath", l.caPath)
	}
	if c.VerifyClient == "" {
		c.CAFile, c.CRLFile = "", ""
	}
	c.IntermediateCRLs = c.CRLFile != ""
	return c
}

// api turns a listener for Mosquitto's API into the management API.
func (m *mosquittoFile) api(l *mosquittoListener) {
	a := &m.im.Config.Admin
	if a.Address != config.DefaultAdmin {
		m.im.skipMinor("listener %s: Linnet has a single management API, on admin.address.", l.name())
		return
	}
	if len(l.restrictions) > 0 && !isLocalHost(l.host) {
		m.im.skipImportant("listener %s: the management API is reachable from localhost only, because Linnet has no equivalent of %s.", l.name(), strings.Join(l.restrictions, ", "))
		l.host = "127.0.0.1"
	}
	a.Address = net.JoinHostPort(l.host, strconv.FormatInt(l.port, 10))
	if l.tls.CertFile != "" {
		a.TLS = m.certificates(l)
		a.TLS.Identity, a.TLS.IgnoreUsername = "", false // these apply only to MQTT clients
	}
	m.im.openAdmin("http_api")
}

// hoistAnonymous moves a rule for clients without credentials to the general setting if
// all listeners share it, and leaves out defaults.
func (m *mosquittoFile) hoistAnonymous() {
	c := m.im.Config
	usual := (&config.Config{Access: config.Access{PasswordFile: c.Access.PasswordFile, UserDatabase: c.Access.UserDatabase}, Listeners: c.Listeners}).AnonymousAt(&config.Listener{})
	same := !slices.ContainsFunc(c.Listeners, func(l config.Listener) bool { return l.Anonymous != c.Listeners[0].Anonymous })
	if same && len(c.Listeners) > 0 && c.Listeners[0].Anonymous != usual {
		c.Access.Anonymous = c.Listeners[0].Anonymous
		if !c.Listeners[0].IgnoreUsers { // a disabled listener has its own note
			m.noteAnonymous("access", c.Access.Anonymous)
		}
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if same || l.Anonymous == usual {
			l.Anonymous = ""
		}
		path := config.Element("listeners", i)
		if !l.IgnoreUsers {
			m.noteAnonymous(path, l.Anonymous)
		}
		if cmp.Or(l.Anonymous, c.Access.Anonymous) == config.Everybody && l.PasswordFile == "" && c.Access.PasswordFile == "" && l.TLS.Identity == "" &&
			!c.Access.UserDatabase && c.DefinesUsers() {
			if l.UsernameAsID {
				m.im.closeListener(l, path, l.Address, restriction("use_username_as_clientid without authentication", "users"))
				continue
			}
			l.IgnoreUsers = true
			m.im.warnAt(path+".ignore_users", "Mosquitto does not check passwords on this listener. Usernames are ignored so that clients cannot impersonate "+
				"the users of other listeners.")
		}
		if l.ACLFile != "" && !c.DefinesUsers() {
			m.im.note(path+".acl_file", "Usernames are not authenticated unless access.password_file is set.")
		}
	}
	if c.Access.ACLFile != "" && !c.DefinesUsers() {
		m.im.note("access.acl_file", "Usernames are not authenticated unless access.password_file is set.")
	}
}

// noteAnonymous adds a note that explains the setting for anonymous clients.
func (m *mosquittoFile) noteAnonymous(path, rule string) {
	switch {
	case rule == config.Everybody:
		m.im.note(path+".anonymous", "Mosquitto allows all clients here. Linnet's default is loopback, which allows only clients on localhost.")
	case rule == config.Nobody && m.goAuth:
		m.im.note(path+".anonymous", "go-auth.so refuses clients without a username, regardless of allow_anonymous.")
	case rule == config.Nobody:
		m.im.note(path+".anonymous", "Mosquitto 2 refuses all clients unless allow_anonymous or an authentication method is configured.")
	}
}
