// Package members joins the program's broker with others that share the load. Package mqtt carries the
// messages between them. Here are the port and who gets in, dialling, clients that are handed on, what
// members report to each other, and which of them fetches what comes in.
package members

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest"
)

// Set is this member among the others, for the life of one server. It is the server's listener for them.
// In a cluster only the machine that leads has one, so the others find that machine by trying all.
// The methods of a nil Set are those of a broker that is alone.
type Set struct {
	*listeners.TCP

	name    string
	address string      // of this machine
	tls     *tls.Config // nil: all are on loopback addresses
	list    atomic.Pointer[[]*other]
	server  *mqtt.Server
	log     *slog.Logger
	program Program
	lists   func() map[string]string // see listsOf; nil without a management API
	api     *rest.Handler            // nil: it is off
	ctx     context.Context          // ends with Close
	end     context.CancelFunc
	tasks   sync.WaitGroup // Serve waits for them
	refused retry.State    // connections that were not let in
	intake  intake

	interval time.Duration // between two reports
	patience time.Duration // until a member that is silent counts as away

	changing sync.Mutex // held while list is replaced, or tasks begin
	serving  bool

	mu        sync.Mutex
	own       report
	refreshed chan struct{} // closed, and replaced, when own is
}

// Program is what a Set needs of the rest of the program.
type Program struct {
	// Config returns the configuration in force.
	Config func() *config.Config
	// FollowIntake starts or stops what only one member fetches, as HasIntake says.
	FollowIntake func() error
}

// New returns the Set of a configuration, nil if it has no members.
func New(cfg *config.Config, log *slog.Logger) (*Set, error) {
	m := &cfg.Members
	if m.Name == "" {
		return nil, nil
	}
	identity, err := Identity(m)
	if err != nil {
		return nil, fmt.Errorf("members: %w", err)
	}
	s := &Set{
		TCP: newPort(m, identity), name: m.Name, address: m.OwnAddress(), tls: identity, log: log,
		refreshed: make(chan struct{}), interval: time.Second, patience: 10 * time.Second,
	}
	s.ctx, s.end = context.WithCancel(context.Background())
	s.list.Store(new([]*other))
	s.list.Store(s.listOf(m))
	return s, nil
}

// Options returns mqtt.Options.Members for the server of the Set.
func (s *Set) Options(cfg *config.Config) *mqtt.MembersOptions {
	if s == nil {
		return nil
	}
	m := &cfg.Members
	o := &mqtt.MembersOptions{Name: s.name, MaximumMessages: m.MaximumMessages, MaximumBytes: m.MaximumBytes, HandOn: s.handOn, RefuseWhileAway: m.RefuseWhileAway}
	for _, other := range s.others() {
		o.Others = append(o.Others, other.name)
	}
	return o
}

// Identity reads this machine's certificate and the authority of all members; nil if there are none.
func Identity(m *config.Members) (*tls.Config, error) {
	if !m.HasCertificates() {
		return nil, nil
	}
	conf, err := cluster.Identity(m.CertFile, m.KeyFile, m.CAFile)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(m.OwnAddress()) // the configuration is valid
	if own, err := conf.GetCertificate(nil); err == nil && own.Leaf != nil && own.Leaf.VerifyHostname(host) != nil {
		return nil, fmt.Errorf("the certificate in %s does not name %s, the host of this machine: make one with \"linnet certs --machine %[2]s\"", m.CertFile, host)
	}
	return conf, nil
}

// Attach opens the port, on a server that was made with Options and does not serve yet.
func (s *Set) Attach(srv *mqtt.Server, p Program) error {
	if s == nil {
		return nil
	}
	s.server, s.program = srv, p
	return srv.AddListener(s)
}

// Serve implements mqtt.Listener: it keeps up the connections with the other members until Close.
func (s *Set) Serve(func(net.Conn) error) error {
	s.changing.Lock()
	s.serving = true
	for _, o := range s.others() {
		s.startLocked(o)
	}
	s.tasks.Go(s.watch)
	s.changing.Unlock()

	err := s.TCP.Serve(s.accept)

	s.changing.Lock()
	s.serving = false
	s.changing.Unlock()
	s.tasks.Wait()
	return err
}

// Close implements mqtt.Listener. Links stay until the server ends them.
func (s *Set) Close(ctx context.Context) error {
	s.end()
	return s.TCP.Close(ctx)
}

// closeWith closes a connection when ctx ends, unless stop is called before.
func closeWith(ctx context.Context, conn io.Closer) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.Close() })
}

var _ mqtt.Listener = (*Set)(nil)
