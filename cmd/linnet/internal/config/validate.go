package config

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// Validate reports, as Problems, all settings that cannot work together.
func (c *Config) Validate() error {
	v := &validation{c: c}
	c.keys().walkInto("", func(list string) bool { return exceptRules(list) || c.text == nil }, v.scalar) // no flag sets a rule
	if !slices.ContainsFunc(c.Listeners, func(l Listener) bool { return l.ForClients() }) {
		v.add("listeners", "no client listener is configured; add one with the protocol tcp, tls, ws, wss or unix, or specify a port")
	}
	if c.DataDir == "" {
		v.add("data_dir", "a directory is required")
	}
	if (c.Log.Output == "file" || c.Log.Output == "both") && c.Log.File == "" {
		v.add("log.output", "%s requires log.file", c.Log.Output)
	}
	if (c.Log.Output == "stderr" || c.Log.Output == "off") && c.Log.File != "" {
		v.add("log.file", "has no effect if log.output is %s; set log.output to file or both, or remove log.file", c.Log.Output)
	}
	v.admin()
	v.challengeAddresses()
	v.databases()
	v.ldap()
	v.backups()
	v.tenants()
	v.order()
	v.dynamicSecurity()
	v.emqx()
	for i := range c.Webhooks {
		if c.Webhooks[i].URL == "" {
			v.add(Element("webhooks", i)+".url", "url is required, for example https://example.com/mqtt")
		}
	}
	v.payloads()
	v.alarms()
	v.destinations()
	v.bridges()
	v.rules()
	v.sources()
	v.tables()
	v.messageHistories()
	v.consumerGroups()
	v.cluster()
	v.store(&c.Store)
	v.rates("limits", c.Limits.Connects, c.Limits.Messages, c.Limits.Bytes)
	if n := len(c.Metrics.Topics); n > mqtt.MaximumWatches {
		v.add("metrics.topics", "%d filters are listed; the maximum is %d", n, mqtt.MaximumWatches)
	}
	if n := c.Notices; !n.Enabled && n != (Notices{}) {
		v.add("notices", "has no effect unless enabled is true")
	}
	ids := map[string]int{}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		if first, twice := ids[l.ID]; twice {
			v.add(Element("listeners", i)+".id", "the name %s is already used by %s; choose another name", l.ID, Element("listeners", first))
		}
		ids[l.ID] = i
		if j := slices.IndexFunc(c.Listeners[:i], l.collides); j >= 0 {
			v.add(Element("listeners", i)+".address", "%s conflicts with %s (%s); choose another port", l.Address, Element("listeners", j), c.Listeners[j].Address)
		}
		if l.ID == TryID {
			v.add(Element("listeners", i)+".id", "the name %s is reserved for the dashboard's listener; choose another name", TryID)
		}
		if l.ID == AdminID && c.Admin.Address != "" {
			v.add(Element("listeners", i)+".id", "the name %s is reserved for the management API's listener; choose another name", AdminID)
		}
		v.listener(Element("listeners", i), l)
	}
	return v.problems.Err()
}

// validation gathers problems of one configuration.
type validation struct {
	c        *Config
	problems Problems
}

// scalar checks that a value is allowed: flags and other brokers' files do not
// go through the decoder.
func (v *validation) scalar(path string, k *Key) {
	if s, ok := k.Value.(*Scalar); ok && s.typeName != "secret" && s.read(s.revealed()) != nil {
		v.add(path, "%q is not valid; use %s", s.write(), s.want)
	}
}

// add records a problem at the position of the key, or of the nearest enclosing key that was given.
func (v *validation) add(path, format string, args ...any) {
	v.problems.Add(v.c.positionOf(path), path, format, args...)
}

// Locate records where in another broker's file the value of a key came from.
func (c *Config) Locate(path string, at Place) { c.positions[path] = at }

// positionOf is where a key was given, or the nearest one around it.
func (c *Config) positionOf(path string) Place {
	at, known := c.positions[path]
	for up := path; !known && up != ""; {
		up = parent(up)
		at, known = c.positions[up]
	}
	return at
}

// KeyError adds to an error the key whose value is the cause, and where it was given. If the cause is a
// missing file, the position is that of the file's name.
func (c *Config) KeyError(key string, err error) error {
	at := c.positionOf(c.missingFileUnder(key, err))
	return Problem{At: at.String(), Key: key, Text: fmt.Sprint(err), place: at, cause: err}
}

func (v *validation) store(s *Store) {
	switch {
	case s.Engine == Redis && !s.RedisURL.Given():
		v.add("store.redis_url", "the redis engine requires redis_url or redis_url_file, for example redis://host:6379")
	case s.Engine != Redis && s.RedisURL.Given():
		v.add("store.redis_url", "applies only to the redis engine, not to %s; remove it", s.Engine)
	}
	if s.Engine == None && s.MosquittoDB != "" {
		v.add("store.mosquitto_db", "importing requires a store; use an engine other than none")
	}
	for i, t := range s.Topics {
		if t.Filter == "" {
			v.add(Element("store.topics", i)+".filter", "a topic filter is required, for example sensors/#")
		}
	}
}

// rates validates the rates of the limits, or of a listener.
func (v *validation) rates(path string, connects, messages, bytes Rate) {
	for _, r := range []struct {
		key  string
		rate Rate
	}{{"connect_rate", connects}, {"message_rate", messages}, {"byte_rate", bytes}} {
		if r.rate.PerSecond == 0 && r.rate.Burst != 0 {
			v.add(path+"."+r.key+".burst", "has no effect unless per_second is set")
		}
	}
}

func (v *validation) listener(path string, l *Listener) {
	v.address(path+".address", l)
	v.certificates(path+".tls", l)
	v.listenerTenants(path, l)
	v.listenerLogins(path, l)
	if !l.IsWebSocket() {
		v.rejectInapplicable(path+".path", l.Path != "", l, "ws and wss")
		v.rejectInapplicable(path+".origins", len(l.Origins) > 0, l, "ws and wss")
		v.rejectInapplicable(path+".compression", l.Compression, l, "ws and wss")
	}
	v.rejectInapplicable(path+".proxy_protocol", l.ProxyProtocol && l.OverUDP(), l, "TCP-based protocols")
	if l.Protocol == CoAPs && l.TLS.MinimumVersion == "1.3" {
		v.add(path+".tls.minimum_version", "coaps supports only DTLS 1.2; remove this setting")
	}
	v.rejectInapplicable(path+".tls.old_devices", l.TLS.OldDevices && l.OverUDP(), l, "tls and wss")
	v.rejectInapplicable(path+".tls.maximum_record_size", l.TLS.RecordSize != 0 && l.Protocol != TLS && l.Protocol != WebSockets, l, "tls and wss")
	v.rejectInapplicable(path+".tls.alpn", len(l.TLS.ALPN) > 0 && l.Protocol != TLS, l, "tls")
	v.rejectInapplicable(path+".address_family", l.AddressFamily != "" && (l.Protocol == Unix || l.OverUDP()), l, "protocols over TCP")
	v.rejectInapplicable(path+".unix_mode", l.UnixMode != "" && l.Protocol != Unix, l, "unix")
	v.rejectInapplicable(path+".anonymous", l.Anonymous != "" && !l.ForClients(), l, "client protocols")
	v.rejectInapplicable(path+".ignore_users", l.IgnoreUsers && !l.ForClients(), l, "client protocols")
	if l.IgnoreUsers && l.PasswordFile != "" {
		v.add(path+".ignore_users", "the users in password_file would be unable to log in; remove ignore_users or password_file")
	}
	v.rejectInapplicable(path+".password_file", l.PasswordFile != "" && !l.ForClients(), l, "client protocols")
	v.rejectInapplicable(path+".acl_file", l.ACLFile != "" && !l.ForClients(), l, "client protocols")
	v.rejectInapplicable(path+".client_ids", l.ClientIDs != "" && !l.ForClients(), l, "client protocols")
	if l.IgnoreUsers && strings.Contains(v.c.ClientIDsAt(l), "%u") {
		v.add(path+".ignore_users", "client_ids would refuse every client, because usernames are ignored on this listener; set client_ids on the listener, for example to *")
	}
	v.rejectInapplicable(path+".durability", l.Durability != "" && !l.ForClients(), l, "client protocols")
	v.rates(path, l.Connects, l.Messages, l.Bytes)
	for key, rate := range map[string]Rate{"connect_rate": l.Connects, "message_rate": l.Messages, "byte_rate": l.Bytes} {
		v.rejectInapplicable(path+"."+key, rate != (Rate{}) && !l.ForClients(), l, "client protocols")
	}
	v.rejectInapplicable(path+".maximum_packet_size", l.PacketSize != 0 && !l.ForClients(), l, "client protocols")
	if l.PacketSize > v.c.Capabilities.MaximumPacketSize {
		v.add(path+".maximum_packet_size", "must not exceed capabilities.maximum_packet_size; raise that setting too")
	}
	v.rejectInapplicable(path+".protocol_versions", len(l.Versions) > 0 && !l.ForClients(), l, "client protocols")
	v.rejectInapplicable(path+".maximum_qos", l.MaximumQoS != 2 && !l.ForClients(), l, "client protocols")
	v.rejectInapplicable(path+".maximum_connections", l.Connections != 0 && !l.ForClients(), l, "client protocols")
	if len(l.ProxyTrusted) > 0 && !l.ProxyProtocol && !l.IsWebSocket() {
		v.add(path+".proxy_trusted", "has no effect unless proxy_protocol is true or the protocol is ws or wss")
	}
}

// rejectInapplicable refuses a key that has no effect with the listener's protocol.
func (v *validation) rejectInapplicable(path string, given bool, l *Listener, protocols string) {
	if given {
		v.add(path, "has no effect with the protocol %s, only with %s; remove it", l.Protocol, protocols)
	}
}

func (v *validation) address(path string, l *Listener) {
	if l.Protocol == Unix {
		if l.Address == "" {
			v.add(path, "the path of the socket is required")
		}
		return
	}
	_, port, err := net.SplitHostPort(l.Address)
	if err != nil {
		v.add(path, "%q is not valid; use host:port, or :port for all interfaces%s", l.Address, variableHint(v.c.positionOf(path), path, l.Address))
		return
	}
	if err := ValidPort(port); err != nil {
		v.add(path, "%v%s", err, variableHint(v.c.positionOf(path), path, l.Address))
	}
}

func (v *validation) certificates(path string, l *Listener) {
	c := &l.TLS
	v.acme(path, c)
	if l.Secure() {
		v.managedCertificates(path, l)
	}
	switch {
	case l.HasProxyIdentity():
		v.proxyIdentity(path, l)
	case l.Protocol == CoAP && c.Given():
		v.add(path, "TLS settings have no effect with the protocol coap; use coaps, or remove them")
	case !l.Secure() && c.Given():
		v.add(path, "TLS settings have no effect with the protocol %s; use tls or wss, or remove them", l.Protocol)
	case !l.Secure():
	case c.CertFile == "" && c.UsesFiles():
		v.add(path+".cert_file", "TLS requires a certificate file")
	case c.KeyFile == "" && c.UsesFiles():
		v.add(path+".key_file", "TLS requires a private key file")
	case c.VerifyClient != "" && c.CAFile == "" && !c.InternalCA:
		v.add(path+".client_ca_file", "verify_client requires a CA file to verify client certificates")
	case c.VerifyClient == "" && c.CRLFile != "":
		v.add(path+".crl_file", "has no effect unless verify_client is set")
	case c.VerifyClient == "" && c.CAFile != "":
		v.add(path+".client_ca_file", "has no effect unless verify_client is set")
	case c.Identity == "" && c.IgnoreUsername:
		v.add(path+".ignore_username", "has no effect unless identity is set")
	case c.VerifyClient == "" && c.Identity != "":
		v.add(path+".identity", "has no effect unless verify_client is set")
	}
	for i, pair := range c.Others {
		if pair.CertFile == "" || pair.KeyFile == "" {
			v.add(Element(path+".certificates", i), "cert_file and key_file must be set together")
		}
	}
	v.rejectInapplicable(path+".identity", c.Identity != "" && !l.ForClients(), l, "client protocols")
}
