package certificates

import (
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/auth/tlsid"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/mqtt"
)

// revocations is the hook that ends connections whose certificate is no longer
// valid, at a reload and soon after the files have changed.
type revocations struct {
	tlsid.Rechecker
	certs   *Set
	stop    chan struct{}
	watcher sync.WaitGroup
}

// AddRevocations adds the hook to a server that has its listeners for clients, if
// any has TLS and it has not been added yet.
func (s *Set) AddRevocations(srv *mqtt.Server) error {
	s.mu.Lock()
	needed := len(s.byID) > 0 && !s.hooked
	s.hooked = s.hooked || needed
	s.mu.Unlock()
	if !needed {
		return nil
	}
	r := &revocations{certs: s, stop: make(chan struct{})}
	r.Ask = r.certs.Recheck
	return srv.AddHook(r, nil)
}

// Recheck returns an error if a listener would not accept a client with this TLS state now.
func (s *Set) Recheck(listener string, state *tls.ConnectionState) error {
	if c := s.all()[listener]; c != nil {
		return c.current.Load().recheck(state, c.acme.Internal())
	}
	return nil
}

// CheckDates returns an error if a handshake with this client certificate would fail now, because it, one of its CAs or a
// revocation list has expired. Recheck ignores that, since it does not end a connection.
func (s *Set) CheckDates(listener string, state *tls.ConnectionState, now time.Time) error {
	for _, chain := range state.VerifiedChains {
		for _, cert := range chain {
			if now.After(cert.NotAfter) {
				return fmt.Errorf("the certificate of %q has expired", cert.Subject)
			}
		}
	}
	if c := s.all()[listener]; c != nil && len(state.VerifiedChains) > 0 {
		return c.current.Load().Outdated()
	}
	return nil
}

var (
	_ mqtt.Attacher = (*revocations)(nil)
	_ mqtt.Stopper  = (*revocations)(nil)
)

// Attach starts watching the files.
func (r *revocations) Attach(*mqtt.Server) { r.watcher.Go(r.watch) }

// Stop stops watching the files.
func (r *revocations) Stop() error {
	close(r.stop)
	r.watcher.Wait()
	return nil
}

// watch checks the files even when no handshake does, until stop.
func (r *revocations) watch() {
	for retry.Tick(r.stop, time.Second) {
		for _, c := range r.certs.all() {
			c.current.Load().Look()
		}
	}
}

var _ mqtt.OnReadmit = (*revocations)(nil)
