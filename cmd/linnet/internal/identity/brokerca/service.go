// Package brokerca operates the broker's own CA: it renews the listeners' certificates, issues and revokes those of devices, and
// raises an alarm before one of them expires.
//
// A device certificate logs in as its user exactly as long as the user's record lists it. It is listed before it is returned,
// and a revocation returns once the user's clients have been checked. The package promises:
//
//  1. No wrong client is admitted. Where a proxy forwards only the name, that name is refused while any of its unexpired
//     certificates is not listed, and after a deletion until its user has the login method any. A tenant reaches only its
//     own users and certificates.
//  2. Nothing happens unasked. Only a readmission lists a certificate again, or the restore of a backup that lists it.
//  3. Others are served meanwhile. No login waits for a write, and an expired CA does not stop the broker.
//  4. The owner can undo a mistake from the broker alone: every unexpired certificate of the CA can be readmitted.
//  5. The owner is told. An alarm precedes an expiry, and follows the loss of a CA. A device that is locked out by accident is
//     named until it can log in again, or until its certificate is revoked or its user disabled.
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
	"github.com/linnetmq/linnet/mqtt"
)

// checkInterval is the time between checks of the server certificates. The host's addresses can change at any time.
const checkInterval = time.Minute

// finalSaveTimeout bounds the delay of a shutdown by a store that is down.
const finalSaveTimeout = time.Second

// Service operates a CA. Set the exported fields, and call AddTo, Prepare and its result before anything else.
type Service struct {
	CA *authority.CA
	// Listeners passes the server certificates to the listeners of all nodes.
	Listeners *acme.Manager
	// Users returns the user database, or nil if it is not enabled.
	Users func() *userdb.DB
	// Accepting returns the listeners that would complete a handshake with a client certificate.
	Accepting func(*x509.Certificate) []string
	// IsShadowed reports whether another backend decides on a user's password before the user database does.
	IsShadowed func(username string) bool
	// AcceptsDate reports whether a user's certificate from a date is recent enough to log in.
	AcceptsDate func(*userdb.User, time.Time) bool
	// DataDir has the record of the CAs that the broker has had.
	DataDir string
	Log     *slog.Logger

	tenants       *mqtt.Tenants // nil if they are disabled
	logins        *loginLog
	known         knownCAs
	tenantSigning sync.Mutex // confined logins generate and sign one key at a time

	mu     sync.Mutex // serializes changes of config and of the server certificates
	config atomic.Pointer[config.Config]

	handshakeFailed chan struct{} // capacity 1, since one check covers all earlier failures

	monitor                     monitor
	issued, revoked, readmitted atomic.Uint64
}

// AddTo makes the service observe the logins of a server.
func (s *Service) AddTo(server *mqtt.Server) error {
	s.tenants, s.logins = server.Tenants(), newLoginLog(server.Notebook(loginsNotebook))
	s.monitor.wanted = make(chan struct{}, 1)
	s.handshakeFailed = make(chan struct{}, 1)
	return server.AddHook(loginObserver{s}, nil)
}

// Prepare issues the server certificates that a configuration needs, and apply puts them into effect.
func (s *Service) Prepare(cfg *config.Config) (apply func(), err error) {
	served, err := s.CA.Serve(context.Background(), cfg, s.Listeners.Internal())
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.config.Store(cfg)
		s.Listeners.SetInternal(served)
		s.compareCAs()
	}, err
}

// Run renews the server certificates and watches those of devices, until stop is called.
func (s *Service) Run() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		compareHosts := func() { _ = s.CA.CompareDefaultHosts(ctx, s.config.Load()) } // the store has its own alarm
		compareHosts()
		for retry.Wait(ctx.Done(), checkInterval) {
			if err := s.renew(ctx); err != nil {
				s.Log.Error("cannot renew the server certificates", "err", err)
			}
			compareHosts()
			s.logins.save(ctx)
		}
		final, cancel := context.WithTimeout(context.Background(), finalSaveTimeout)
		defer cancel()
		s.logins.save(final)
	})
	wg.Go(func() { s.renewAfterFailures(ctx) })
	wg.Go(func() { s.watch(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// renewAfterFailures checks the server certificates after a failed handshake, at most once a second. The client may have
// used an address that is newer than the certificate, as when the broker starts before DHCP has finished.
func (s *Service) renewAfterFailures(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.handshakeFailed:
			_ = s.renew(ctx) // the periodic check logs the error, so that clients cannot flood the log
			retry.Wait(ctx.Done(), time.Second)
		}
	}
}

func (s *Service) renew(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	served, err := s.CA.Serve(ctx, s.config.Load(), s.Listeners.Internal())
	if err != nil {
		return err
	}
	s.Listeners.SetInternal(served)
	return nil
}
