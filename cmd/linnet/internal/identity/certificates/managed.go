package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/internal/pemfile"
	"github.com/linnetmq/linnet/listeners/tlsconf"
)

var errNotProvided = errors.New("the leader has not provided the certificates from the broker's CA yet; use the same tls settings on all nodes")

// useManaged makes a listener serve its pasted certificate, or the one from the broker's CA.
func (c *Live) useManaged(l *config.Listener, o *tlsconf.Options, s *source) error {
	switch {
	case l.TLS.IsPasted():
		pair, err := pemfile.PairIn(l.TLS.CertPEM, l.TLS.KeyPEM.Inline())
		if err != nil {
			return fmt.Errorf("load cert_pem with key_pem: %w", err)
		}
		s.pasted = &tlsconf.Expiry{File: "cert_pem", NotAfter: pair.Leaf.NotAfter}
		o.Certificates, o.GetCertificate = nil, func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &pair, nil }
	case l.TLS.IsInternal():
		o.Certificates, o.GetCertificate = nil, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			if cert := c.acme.Internal().ListenerFor(c.id, hello.ServerName); cert != nil {
				return cert, nil
			}
			return nil, errNotProvided
		}
	}
	return nil
}

// expiries includes that of a pasted certificate.
func (s *source) expiries() []tlsconf.Expiry {
	if s.pasted != nil {
		return append(s.Expiries(), *s.pasted)
	}
	return s.Expiries()
}

// configFor returns the configuration for a handshake.
func (s *source) configFor(hello *tls.ClientHelloInfo, internal *authority.Served) (*tls.Config, error) {
	c, err := s.config.GetConfigForClient(hello)
	if err != nil || s.devices == "" {
		return c, err
	}
	if internal == nil {
		return nil, errNotProvided
	}
	c = c.Clone()
	c.ClientCAs, c.ClientAuth, c.SessionTicketsDisabled = internal.Roots, tls.VerifyClientCertIfGiven, true
	if s.devices == config.Required {
		c.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return c, nil
}

// recheck is like Source.Recheck, and also knows the broker's CA. Whether that has revoked a certificate is part of the login.
func (s *source) recheck(state *tls.ConnectionState, internal *authority.Served) error {
	switch chains := state.VerifiedChains; {
	case s.devices == "":
		return s.Recheck(state)
	case len(chains) == 0 && s.devices == config.Required:
		return errors.New("the client presented no certificate, and one is now required")
	case len(chains) > 0 && (internal == nil || !slices.ContainsFunc(slices.Concat(chains...), internal.Root.Equal)):
		return fmt.Errorf("the CA of %q is no longer trusted", chains[0][0].Subject)
	}
	return nil
}

// Accepting returns the listeners that would complete a handshake with a client certificate. It first reads their files again.
func (s *Set) Accepting(cert *x509.Certificate) (listeners []string) {
	for id, live := range s.all() {
		src, internal := live.current.Load(), live.acme.Internal()
		_ = src.Reload() // the previous files then stay in effect, and decide
		c, err := src.configFor(new(tls.ClientHelloInfo), internal)
		if err != nil || c.ClientCAs == nil {
			continue
		}
		chains, err := cert.Verify(x509.VerifyOptions{Roots: c.ClientCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
		if err == nil && src.recheck(&tls.ConnectionState{VerifiedChains: chains}, internal) == nil {
			listeners = append(listeners, id)
		}
	}
	slices.Sort(listeners)
	return listeners
}
