// Package brokerca operates the broker's own CA: it renews the listeners' certificates, issues and revokes those of devices, and
// raises an alarm before one of them expires.
//
// A device certificate logs in as its user exactly as long as the user's record lists it. It is listed before it is returned,
// and a revocation returns once the user's clients have been checked. Nothing lists it again, except a restore of an older backup.
// Where a proxy forwards only the name, that name is refused while any of its unexpired certificates is not listed.
package brokerca

import (
	"context"
	"crypto/x509"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/acme"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/internal/retry"
)

// checkInterval is the time between checks of the server certificates. The host's addresses can change at any time.
const checkInterval = time.Minute

// Service operates a CA. Set the exported fields, and call Prepare and its result before anything else.
type Service struct {
	CA *authority.CA
	// Listeners passes the server certificates to the listeners of all nodes.
	Listeners *acme.Manager
	// Users returns the user database, or nil if it is not enabled.
	Users func() *userdb.DB
	// Accepting returns the listeners that would complete a handshake with a client certificate.
	Accepting func(*x509.Certificate) []string
	Log       *slog.Logger

	mu     sync.Mutex // serializes changes of config and of the server certificates
	config atomic.Pointer[config.Config]

	expiry          expiryMonitor
	issued, revoked atomic.Uint64
}

// Prepare issues the server certificates that a configuration needs, and apply puts them into effect.
func (s *Service) Prepare(cfg *config.Config) (apply func(), err error) {
	served, err := s.CA.Serve(context.Background(), cfg, s.Listeners.Internal())
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.config.Store(cfg)
		s.Listeners.SetInternal(served)
	}, err
}

// Run renews the server certificates and watches those of devices, until stop is called.
func (s *Service) Run() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for s.scanIfDue(ctx); retry.Wait(ctx.Done(), checkInterval); s.scanIfDue(ctx) {
			s.renew(ctx)
		}
	})
	return func() {
		cancel()
		wg.Wait()
	}
}

func (s *Service) renew(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	served, err := s.CA.Serve(ctx, s.config.Load(), s.Listeners.Internal())
	if err != nil {
		s.Log.Error("cannot renew the server certificates", "err", err)
		return
	}
	s.Listeners.SetInternal(served)
}
