package manage

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/internal/outbound"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// tlsFlags specify how a command verifies the broker's HTTPS server, and its own client certificate.
type tlsFlags struct{ caFile, certFile, keyFile string }

func (t *tlsFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&t.caFile, "cacert", "", "PEM `file` with the CA certificates to trust for HTTPS (default: $LINNET_API_CACERT, or the system's CAs)")
	flags.StringVar(&t.certFile, "api-cert", "", "PEM `file` with a client certificate for HTTPS (default: $LINNET_API_CERT)")
	flags.StringVar(&t.keyFile, "api-cert-key", "", "PEM `file` with the client certificate's private key (default: $LINNET_API_CERT_KEY)")
}

// client returns an HTTP client, with TLS if secure is set. pinned may name a file that holds the path of the
// local broker's certificate. Only that certificate is then accepted, and no CA is needed.
func (t *tlsFlags) client(secure bool, pinned string) (*http.Client, error) {
	if !secure {
		return outbound.NewClient(nil, outbound.SecureRedirects), nil
	}
	c, err := t.config(pinned)
	if err != nil {
		return nil, err
	}
	return outbound.NewClient(outbound.NewTransport(c), outbound.SecureRedirects), nil
}

// config returns the TLS configuration; see client for pinned.
func (t *tlsFlags) config(pinned string) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	return c, errors.Join(t.loadCAs(c, pinned), t.loadClientCert(c))
}

// loadClientCert loads the certificate to present, if one is named.
func (t *tlsFlags) loadClientCert(c *tls.Config) error {
	cert, key := cmp.Or(t.certFile, os.Getenv("LINNET_API_CERT")), cmp.Or(t.keyFile, os.Getenv("LINNET_API_CERT_KEY"))
	if cert == "" && key == "" {
		return nil
	}
	if cert == "" || key == "" {
		return cli.Usagef("a client certificate requires both --api-cert and --api-cert-key")
	}
	pair, err := pemfile.Pair(cert, key)
	if err != nil {
		return fmt.Errorf("client certificate: %w", err)
	}
	c.Certificates = []tls.Certificate{pair}
	return nil
}

// loadCAs configures whom to trust: the CAs in a file, or else the pinned certificate, or else the system's
// CAs.
func (t *tlsFlags) loadCAs(c *tls.Config, pinned string) error {
	if file := cmp.Or(t.caFile, os.Getenv("LINNET_API_CACERT")); file != "" {
		authorities, err := pemfile.Authorities(file)
		c.RootCAs = pemfile.Pool(authorities)
		return err
	}
	name, err := os.ReadFile(pinned)
	if err != nil {
		return nil //nolint:nilerr // nothing is pinned, so the system's authorities decide
	}
	known := pemfile.Certificates(strings.TrimSpace(string(name)))
	if len(known) == 0 {
		return nil
	}
	// The name in the certificate is meant for remote clients, and pinning proves more than a signature.
	c.InsecureSkipVerify = true //nolint:gosec // replaced by VerifyConnection
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if slices.ContainsFunc(known, s.PeerCertificates[0].Equal) {
			return nil
		}
		return fmt.Errorf("the server's certificate does not match the broker's; pass its CA with --cacert")
	}
	return nil
}
