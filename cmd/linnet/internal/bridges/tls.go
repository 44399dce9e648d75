package bridges

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// encryption reads certificates for connections that are encrypted, and returns nil for others.
func encryption(e *config.BridgeEncryption, log *slog.Logger) (*tls.Config, error) {
	if !e.Encrypted {
		return nil, nil //nolint:nilnil // nil means no encryption
	}
	return certificates(&e.TLS, log)
}

// certificates builds the TLS configuration for a bridge's connections.
func certificates(t *config.BridgeTLS, log *slog.Logger) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if t.MinimumVersion == "1.3" {
		c.MinVersion = tls.VersionTLS13
	}
	if t.ALPN != "" {
		c.NextProtos = []string{t.ALPN}
	}
	if t.CAFile != "" {
		var err error
		if c.RootCAs, err = pemfile.PoolIn(t.CAFile); err != nil {
			return nil, fmt.Errorf("tls.ca_file: %w", err)
		}
	}
	if t.CertFile != "" {
		pair, err := pemfile.Pair(t.CertFile, t.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("tls: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	c.InsecureSkipVerify = t.Verify != "host"
	if t.Verify == "none" {
		log.Warn("target certificate is not verified; the connection is open to man-in-the-middle attacks")
	}
	if t.Verify == "authority" {
		c.VerifyConnection = func(state tls.ConnectionState) error { return verifyAuthority(state, c.RootCAs) }
	}
	return c, nil
}

// verifyAuthority verifies the certificate chain, but not the host name.
func verifyAuthority(state tls.ConnectionState, roots *x509.CertPool) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the target presented no certificate")
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: pemfile.Pool(state.PeerCertificates[1:])})
	return err
}
