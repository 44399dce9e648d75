package access

import (
	"fmt"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/packets"
)

// hasDeviceCertificate reports whether the client has presented a certificate from the broker's CA.
func (p *principal) hasDeviceCertificate() bool {
	return p.request.Certificate != nil && authority.IsFromBroker(p.request.Certificate)
}

// checkDeviceCertificate refuses a certificate from the broker's CA unless the client's own user lists it. That holds for
// every listener, however it has come to trust the CA.
func checkDeviceCertificate(p *principal) error {
	if !p.hasDeviceCertificate() {
		return nil
	}
	cert := p.request.Certificate
	switch owner, serial := cert.Subject.CommonName, authority.SerialText(cert.SerialNumber); {
	case owner != p.Name:
		return refuse("the certificate was issued to user %.200q, but the username is %.200q", owner, p.Name)
	case !p.user.Exists:
		return refuse("the certificate is no longer valid, because the user database has no user %.200q", owner)
	case !p.user.HasCertificate(serial):
		return refuse("certificate %s was revoked; issue another with linnet certs add", serial)
	}
	return nil
}

// checkProxiedName refuses a name that a proxy has taken from a certificate, if that may be a revoked one from the broker's CA.
func (a *policy) checkProxiedName(p *principal) error {
	cert := p.request.Certificate
	if isOnlyName := cert != nil && cert.Raw == nil; !isOnlyName || a.userDB == nil {
		return nil
	}
	switch until, err := a.userDB.RevokedUntil(cert.Subject.CommonName); {
	case err != nil:
		return fmt.Errorf("%w: %w", packets.ErrServerUnavailable, err)
	case !time.Now().After(until):
		return refuse("a certificate of %.200q that expires on %s was revoked, and the proxy does not say which one this is; pass TLS through to the broker, or use another name",
			cert.Subject.CommonName, until.Format(time.DateOnly))
	}
	return nil
}

// verifiesClients reports whether a client could present a certificate from the broker's CA.
func (a *policy) verifiesClients() bool {
	for i := range a.config.Listeners {
		if a.config.Listeners[i].TLS.VerifyClient != "" {
			return true
		}
	}
	return false
}

// hasForeignIdentities reports whether some listener takes usernames from the certificates of another CA.
func (a *policy) hasForeignIdentities() bool {
	return a.anyListener(func(l *config.Listener) bool { return l.TLS.HasForeignIdentities() })
}
