package authority

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/pemfile"
)

// A server certificate is replaced after a month, which needs nothing but the broker. It is valid for a year before and after its
// issue, because the clocks of devices are often wrong. Apple allows 825 days: https://support.apple.com/103769
const (
	serverRenewal  = 30 * 24 * time.Hour
	serverValidity = 365 * 24 * time.Hour
)

// Served is what listeners need from the broker's CA. It is never changed. The leader of a cluster sends it to the other nodes as
// JSON, which has the listeners' private keys, but not the CA's.
type Served struct {
	Root      *x509.Certificate
	Roots     *x509.CertPool // has only Root
	listeners map[string]*tls.Certificate
	byAddress map[string]*tls.Certificate // the same with AddAddressNames
}

// Listener returns the server certificate of a listener, or nil. s may be nil.
func (s *Served) Listener(id string) *tls.Certificate {
	if s == nil {
		return nil
	}
	return s.listeners[id]
}

// ListenerFor returns the certificate for a client that has sent a server name, or nil. RFC 6066 forbids an address there, so
// only a library that treats addresses as DNS names sends one. s may be nil.
func (s *Served) ListenerFor(id, serverName string) *tls.Certificate {
	if s != nil && s.byAddress[id] != nil && net.ParseIP(serverName) != nil {
		return s.byAddress[id]
	}
	return s.Listener(id)
}

// Serve returns the certificates for a configuration, or nil if it needs none. It keeps those of previous that are not due, and returns
// previous itself if that is all of them. previous may be nil.
func (ca *CA) Serve(ctx context.Context, cfg *config.Config, previous *Served) (*Served, error) {
	if !cfg.UsesInternalCA() {
		return nil, nil
	}
	root, _, err := ca.ensure(ctx)
	if err != nil {
		return nil, err
	}
	if previous != nil && !previous.Root.Equal(root) {
		previous = nil
	}
	next, changed := newServed(root), previous == nil
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if !l.TLS.IsInternal() {
			continue
		}
		hosts := ListenerHosts(l)
		template, cert := HostTemplate(hosts, x509.ExtKeyUsageServerAuth), previous.Listener(l.ID)
		if cert != nil && previous.byAddress[l.ID] != nil && !isDue(cert.Leaf, template) {
			next.listeners[l.ID], next.byAddress[l.ID] = cert, previous.byAddress[l.ID]
			continue
		}
		if next.listeners[l.ID], err = ca.issueServer(ctx, template); err != nil {
			return nil, err
		}
		template = HostTemplate(hosts, x509.ExtKeyUsageServerAuth)
		AddAddressNames(template, root)
		if next.byAddress[l.ID], err = ca.issueServer(ctx, template); err != nil {
			return nil, err
		}
		ca.log.Info("issued a server certificate", "hosts", pemfile.Hosts(template), "not_after", next.listeners[l.ID].Leaf.NotAfter)
		warnWithoutAddresses(ca.log, l)
		changed = true
	}
	if !changed && len(next.listeners) == len(previous.listeners) {
		return previous, nil
	}
	return next, nil
}

// ListenerHosts returns the names and addresses that the broker's CA puts into a listener's certificate.
func ListenerHosts(l *config.Listener) []string {
	if len(l.TLS.Hosts) > 0 {
		return l.TLS.Hosts
	}
	return LocalHostNames(LocalHostName())
}

func newServed(root *x509.Certificate) *Served {
	return &Served{Root: root, Roots: pemfile.Pool([]*x509.Certificate{root}), listeners: map[string]*tls.Certificate{}, byAddress: map[string]*tls.Certificate{}}
}

// isDue reports whether a server certificate is old, has other hosts than it should, or dates from before the clock was set back.
func isDue(cert, wanted *x509.Certificate) bool {
	age := time.Since(cert.NotBefore) - serverValidity
	return age < 0 || age > serverRenewal || !slices.Equal(pemfile.Hosts(cert), pemfile.Hosts(wanted))
}

func (ca *CA) issueServer(ctx context.Context, template *x509.Certificate) (*tls.Certificate, error) {
	key, err := NewKey(false)
	if err != nil {
		return nil, err
	}
	template.NotBefore = time.Now().Add(-serverValidity)
	leaf, err := ca.issue(ctx, template, key.Public(), time.Now().Add(serverValidity))
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key, Leaf: leaf}, nil
}

type servedJSON struct {
	Root      []byte              `json:"root"`      // DER
	Listeners map[string]pairJSON `json:"listeners"` // by ID
	ByAddress map[string]pairJSON `json:"by_address"`
}

type pairJSON struct {
	Certificate string `json:"certificate"` // PEM
	Key         string `json:"key"`
}

// MarshalJSON encodes the certificates with their private keys.
func (s *Served) MarshalJSON() ([]byte, error) {
	out := servedJSON{s.Root.Raw, map[string]pairJSON{}, map[string]pairJSON{}}
	if err := errors.Join(encodePairs(out.Listeners, s.listeners), encodePairs(out.ByAddress, s.byAddress)); err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

func encodePairs(to map[string]pairJSON, from map[string]*tls.Certificate) error {
	for id, cert := range from {
		key, err := KeyPEM(cert.PrivateKey)
		if err != nil {
			return err
		}
		to[id] = pairJSON{PEM(cert.Leaf), key}
	}
	return nil
}

// UnmarshalJSON decodes the result of MarshalJSON.
func (s *Served) UnmarshalJSON(text []byte) error {
	var in servedJSON
	err := json.Unmarshal(text, &in)
	root, errRoot := x509.ParseCertificate(in.Root)
	if err := errors.Join(err, errRoot); err != nil {
		return err
	}
	*s = *newServed(root)
	return errors.Join(decodePairs(s.listeners, in.Listeners), decodePairs(s.byAddress, in.ByAddress))
}

func decodePairs(to map[string]*tls.Certificate, from map[string]pairJSON) error {
	for id, p := range from {
		pair, err := pemfile.PairIn(p.Certificate, p.Key)
		if err != nil {
			return err
		}
		to[id] = &pair
	}
	return nil
}
