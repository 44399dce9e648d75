package certificates

import (
	"crypto/tls"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
)

// fromACME returns the tlsconf.Options.GetCertificate of a listener.
func (c *Live) fromACME(listener string, r *acme.Request) func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		cert, err := c.acme.Certificate(r)
		if err != nil && listener == config.AdminID {
			return c.acme.Temporary()
		}
		return cert, err
	}
}

// expiresWithACME is like expires, but includes a certificate that the broker renews.
func (c *Live) expiresWithACME() time.Time {
	first := c.expires()
	if r := c.current.Load().request; r != nil {
		if cert, err := c.acme.Certificate(r); err == nil && (first.IsZero() || cert.Leaf.NotAfter.Before(first)) {
			return cert.Leaf.NotAfter
		}
	}
	if cert := c.acme.Internal().Listener(c.id); cert != nil && first.IsZero() {
		return cert.Leaf.NotAfter
	}
	return first
}
