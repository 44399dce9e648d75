package matrix

import (
	"net"
	"strings"

	"github.com/linnetmq/linnet/internal/client"
	"github.com/linnetmq/linnet/test/testport"
)

// behindProxy ends the name of a control whose users connect through a proxy that terminates TLS.
const behindProxy = " behind a proxy"

// withProxiedListener adds the listener for that proxy.
func (b *broker) withProxiedListener(text string) string {
	b.proxied = testport.Address(b.t)
	return strings.Replace(text, "  - {protocol: quic", `  - {id: proxied, address: "`+b.proxied+`", proxy_protocol: true, proxy_trusted: [127.0.0.1/32], `+
		"tls: {identity: common_name}}\n  - {protocol: quic", 1)
}

// dialOrProxy connects as the proxy if the control has one. It then sends a PROXY header of version 2, with the common name
// of a verified certificate.
func (c *cell) dialOrProxy(o client.Options) (*client.Client, error) {
	if c.b.proxied == "" || o.URL != c.b.urls["mqtts"] {
		return client.Dial(c.context(), o)
	}
	conn, err := new(net.Dialer).DialContext(c.context(), "tcp", c.b.proxied)
	if err != nil {
		return nil, err
	}
	withLength := func(s string) string { return string([]byte{0, byte(len(s))}) + s }
	const start, addresses = "\r\n\r\n\x00\r\nQUIT\n\x21\x11", "\x7f\x00\x00\x01\x7f\x00\x00\x01\x10\x00\x10\x01"
	_, _ = conn.Write([]byte(start + withLength(addresses+"\x20"+withLength("\x07\x00\x00\x00\x00\x22"+withLength(o.Username))))) // Connect fails too
	return client.Connect(c.context(), conn, o)
}
