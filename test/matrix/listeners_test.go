package matrix

import (
	"crypto/rand"
	"crypto/tls"
	"strings"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/testcert"
)

const (
	cellListener = "cells"
	usernameAsID = "username_as_client_id: true"
	requireUser  = "require_user and user deleted"
)

// hasOwnListener reports whether the cell's user connects over TLS instead of TCP, so that root is not restricted.
func (c *control) hasOwnListener(user string) bool {
	return (c.listener != "" || c.certificates) && user != root
}

// withListeners applies the control to the listeners of the cells' users. The ACL file allows their topics, so only
// the listener can refuse them.
func (c *control) withListeners(text string) string {
	const certificate = "tls: {cert_file: DIR/local.pem, key_file: DIR/local.key"
	text = strings.Replace(text, "  - {protocol: quic", "  - {protocol: tls, id: "+cellListener+`, address: "127.0.0.1:0", `+certificate+"}}\n  - {protocol: quic", 1)
	if authority := "client_ca_file: DIR/local.pem"; c.certificates {
		if strings.HasPrefix(c.name, revokedCertificate) || strings.HasPrefix(c.name, factoryCertificate) {
			authority = "internal_ca: true"
		}
		if strings.Contains(c.name, readmittedByTenant) {
			text = strings.ReplaceAll(text, certificate, "backends: [password_file], password_file: DIR/nobody, "+certificate)
		}
		return strings.NewReplacer("user_database: true", "user_database: true, acl_file: DIR/acl",
			certificate, certificate+", "+authority+", verify_client: required, identity: common_name, require_user: true").Replace(text)
	}
	for _, protocol := range []string{"protocol: tls", "protocol: quic", "protocol: wss", "protocol: coap"} {
		text = strings.Replace(text, protocol, protocol+", "+c.listener, 1)
	}
	return strings.Replace(text, "acl_file: DIR/acl", "acl_file: DIR/acl, user_database: true", 1)
}

// useOwnListener adapts a connection to the listeners of withListeners.
func (c *cell) useOwnListener(o *client.Options) {
	b := c.b
	if c.receiver != nil {
		o.OnMessage = func(*packets.Publish) {} // a writer may get its own message through the automatic subscription
	}
	if o.TLS == nil {
		o.URL = b.urls["mqtts"]
	}
	o.TLS = &tls.Config{RootCAs: testcert.Local().Pool(), MinVersion: tls.VersionTLS13}
	if issued, ok := b.certificates[o.Username]; ok {
		o.Password, o.TLS.Certificates = nil, []tls.Certificate{issued}
	} else if b.ctl.certificates {
		o.Password, o.TLS.Certificates = nil, []tls.Certificate{testcert.Local().Issue(testcert.ForHosts(o.Username)).TLS()}
	}
	if strings.Contains(b.ctl.listener, usernameAsID) {
		o.ClientID = rand.Text() // sessions and automatic subscriptions must go by the username
	}
}
