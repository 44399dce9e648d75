// Package certificates manages the listeners' certificates: reloading them from their
// files, expiry and revocation. It also implements "linnet certs", a small CA.
package certificates

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/listeners/tlsconf"
)

// Live holds a listener's certificates, which track their files; a reload
// replaces them. A connection keeps the ones it started with.
type Live struct {
	current atomic.Pointer[source]
	tickets *tlsconf.Tickets // nil: their keys are in memory
}

// source is a Source with its configuration, which is too large to be made for each handshake.
type source struct {
	*tlsconf.Source
	config *tls.Config
}

func (c *Live) use(s *tlsconf.Source) { c.current.Store(&source{s, s.Config()}) }

// New loads the certificates of a listener; see Load.
func New(l *config.Listener, changed func(), log *slog.Logger) (*Live, error) {
	return NewWithTickets(l, nil, changed, log)
}

// NewWithTickets is New for a listener whose session tickets have these keys.
func NewWithTickets(l *config.Listener, tickets *tlsconf.Tickets, changed func(), log *slog.Logger) (*Live, error) {
	loaded, err := load(l, tickets, changed, log)
	if err != nil {
		return nil, err
	}
	c := &Live{tickets: tickets}
	c.use(loaded)
	return c, nil
}

// Config is what a listener needs: it asks for the current certificates at every
// handshake.
func (c *Live) Config() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, // the current one may ask for more
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			return c.current.Load().config.GetConfigForClient(hello)
		},
	}
}

// Load reads a listener's certificates and, if client certificates are requested, its CAs. changed is called
// when new CA or CRL files take effect. For WebSocket listeners the ALPN protocol is HTTP.
func Load(l *config.Listener, changed func(), log *slog.Logger) (*tlsconf.Source, error) {
	return load(l, nil, changed, log)
}

func load(l *config.Listener, tickets *tlsconf.Tickets, changed func(), log *slog.Logger) (*tlsconf.Source, error) {
	o := tlsconf.Options{
		Tickets:      tickets,
		Certificates: []tlsconf.Pair{{CertFile: l.TLS.CertFile, KeyFile: l.TLS.KeyFile}},
		ChainFile:    l.TLS.ChainFile,
		ALPN:         []string{"mqtt"},
		Logger:       log.With("listener", l.ID),
	}
	if l.Protocol != config.TLS && l.Protocol != config.QUIC {
		o.ALPN = []string{"http/1.1"}
	}
	if len(l.TLS.ALPN) > 0 {
		o.ALPN = l.TLS.ALPN
	}
	if l.TLS.MinimumVersion == "1.3" {
		o.MinVersion = tls.VersionTLS13
	}
	o.OldDevices = l.TLS.OldDevices
	for _, other := range l.TLS.Others {
		o.Certificates = append(o.Certificates, tlsconf.Pair(other))
	}
	if l.TLS.VerifyClient != "" {
		o.ClientAuth, o.ClientCAFile, o.CRLFile = tlsconf.RequireClientCert, l.TLS.CAFile, l.TLS.CRLFile
		o.OnReload = changed
	}
	if l.TLS.VerifyClient == config.Optional {
		o.ClientAuth = tlsconf.OptionalClientCert
	}
	return tlsconf.New(o)
}

// Set holds the certificates of all listeners that have any, by listener ID.
type Set map[string]*Live

// Clients rechecks the clients that have presented a certificate.
type Clients interface {
	// Recheck checks again whether their certificates are valid; RecheckSoon does so shortly.
	Recheck()
	RecheckSoon()
}

// Prepare loads the certificates again for the next configuration, whether their names
// changed or not.
func (s Set) Prepare(next *config.Config, clients Clients, log *slog.Logger) (apply func(), err error) {
	if len(s) == 0 {
		return func() {}, nil
	}
	loaded := map[*Live]*tlsconf.Source{}
	var errs []error
	for _, l := range append(slices.Clone(next.Listeners), next.Admin.Listener()) {
		certs := s[l.ID]
		if certs == nil {
			continue
		}
		c, err := load(&l, certs.tickets, clients.RecheckSoon, log)
		if err == nil && certs.current.Load().Outdated() == nil {
			err = c.Outdated() // do not replace a valid CRL with an expired one
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("listener %s: %w", l.ID, err))
			continue
		}
		loaded[certs] = c
	}
	return func() {
		for certs, c := range loaded {
			certs.use(c)
		}
		clients.Recheck()
	}, errors.Join(errs...)
}
