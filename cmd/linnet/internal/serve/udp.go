package serve

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/listeners/coap"
	"github.com/linnetmq/linnet/listeners/quic"
	"github.com/linnetmq/linnet/mqtt"
)

// newQUIC creates a QUIC listener. It uses the private key as the stateless reset secret, since the key is
// both secret and stable across restarts.
func newQUIC(l *config.Listener, c *listeners.Config) (mqtt.Listener, error) {
	key, err := privateKeyOf(l, c.TLSConfig)
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.ID, err)
	}
	return quic.New(l.ID, l.Address, quic.Options{
		TLSConfig: c.TLSConfig, HandshakeTimeout: c.HandshakeTimeout, ArrivingPerAddress: c.ArrivingPerAddress, Relayed: c.Relayed, Secret: key,
	}), nil
}

// privateKeyOf returns a listener's private key, or nil if its ACME certificate has not been issued yet.
func privateKeyOf(l *config.Listener, c *tls.Config) ([]byte, error) {
	if l.TLS.UsesFiles() {
		return os.ReadFile(l.TLS.KeyFile)
	}
	var hello tls.ClientHelloInfo
	current, err := c.GetConfigForClient(&hello)
	if err != nil {
		return nil, err
	}
	if cert, err := current.GetCertificate(&hello); err == nil {
		return x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	}
	return nil, nil
}

func newCoAP(srv *mqtt.Server, l *config.Listener, c *listeners.Config) mqtt.Listener {
	return coap.New(l.ID, l.Address, srv, coap.Options{
		TLSConfig: c.TLSConfig, HandshakeTimeout: c.HandshakeTimeout, ArrivingPerAddress: c.ArrivingPerAddress, Relayed: c.Relayed,
	})
}
