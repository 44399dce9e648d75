// Package acme obtains and renews the listeners' certificates from a CA, by the ACME protocol (RFC 8555).
//
// The configuration determines which certificates are managed: the first listener that asks for one acquires it,
// and it is released when a reload removes the last. A standalone broker or a cluster's leader orders them
// (renew.go, order.go) and stores them (state.go). Other nodes ask the leader for the certificates and the
// pending challenges (follow.go), so that every node serves clients and answers the CA (challenges.go). The
// certificates from the broker's own CA reach the other nodes in the same way.
package acme

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
)

// tickInterval is the time between checks of what is due. Polling the wall clock keeps renewals on time after
// the clock was set or the host was suspended.
const tickInterval = time.Second

// Request is a certificate that the configuration asks for. Requests with the same CA, domains and key type
// share one certificate.
type Request struct {
	config.ACME
	id string
}

// NewRequest returns the request for an enabled acme section.
func NewRequest(settings *config.ACME) *Request {
	full := settings.WithDefaults()
	return &Request{full, strings.Join(append([]string{full.DirectoryURL, full.KeyType}, slices.Sorted(slices.Values(full.Domains))...), " ")}
}

// names returns the domains, for messages and labels.
func (r *Request) names() string { return strings.Join(r.Domains, ",") }

// requestsOf returns one request for each certificate, with the settings of the first section that asks for it.
func requestsOf(cfg *config.Config) (all []*Request) {
	for _, s := range cfg.ACMESections() {
		if r := NewRequest(&s.ACME); !includes(all, r.id) {
			all = append(all, r)
		}
	}
	return all
}

func includes(all []*Request, id string) bool {
	return slices.ContainsFunc(all, func(r *Request) bool { return r.id == id })
}

// Manager holds the ACME certificates of a process, across restarts of the broker and changes of leadership.
// The zero value is ready to use. It runs nothing unless a certificate is requested.
type Manager struct {
	current    atomic.Pointer[view]
	leading    atomic.Bool
	follower   atomic.Pointer[follower] // nil unless another node orders
	reloaded   atomic.Bool              // failed orders should be retried now
	internal   atomic.Pointer[authority.Served]
	challenges challenges
	status     status

	mu     sync.Mutex            // serializes starting and stopping; handshakes never take it
	role   func(context.Context) // orders or follows; nil between the two
	cancel context.CancelFunc    // nil if nothing runs
	wg     sync.WaitGroup
}

// view is what the manager serves. It is never changed, only replaced.
type view struct {
	log       *slog.Logger
	dir       string // the data directory; "" on an edge node
	requests  []*Request
	internal  bool             // a listener uses the broker's own CA
	since     time.Time        // when the requests were set
	temporary *tls.Certificate // see Manager.Temporary
	state     state
}

func (m *Manager) view() *view {
	if v := m.current.Load(); v != nil {
		return v
	}
	return &view{log: slog.New(slog.DiscardHandler)}
}

// Open loads the stored certificates for a configuration. Call it before Lead or Follow. After an error the
// manager can still follow.
func (m *Manager) Open(cfg *config.Config, log *slog.Logger) error {
	v := *m.view()
	v.log, v.dir, v.requests, v.since = log, cfg.DataDir, requestsOf(cfg), time.Now()
	if v.internal = cfg.UsesInternalCA(); cfg.Cluster.IsEdge() {
		v.dir = ""
	}
	err := v.load()
	m.publish(&v, nil)
	m.reloaded.Store(true)
	return err
}

// load reads the state file, if it is needed.
func (v *view) load() (err error) {
	if len(v.requests) == 0 {
		return nil
	}
	if v.temporary == nil {
		v.temporary, err = selfSigned()
	}
	if err == nil && v.dir != "" {
		v.state, err = readState(statePath(v.dir))
	}
	return err
}

// Prepare checks the configuration of a reload. apply acquires and releases certificates as it requires, and
// retries failed orders.
func (m *Manager) Prepare(next *config.Config) (apply func(), err error) {
	v := *m.view()
	before, wasInternal := v.requests, v.internal
	v.requests, v.internal, v.since = requestsOf(next), next.UsesInternalCA(), time.Now()
	if reflect.DeepEqual(before, v.requests) && wasInternal == v.internal {
		return func() { m.reloaded.Store(true) }, nil
	}
	if len(before) == 0 {
		err = v.load()
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.stopLocked()
		if len(before) > 0 {
			v.state = m.view().state // an order may have completed since Prepare
		}
		m.publish(&v, nil)
		m.reloaded.Store(true)
		m.startLocked()
	}, err
}

// Lead orders and renews the certificates until stop is called. replicate copies the state file to the other
// nodes of a cluster.
func (m *Manager) Lead(replicate func() error) (stop func()) {
	m.leading.Store(true)
	m.setRole((&renewer{m: m, replicate: replicate}).run)
	return func() {
		m.setRole(nil)
		m.leading.Store(false)
	}
}

func (m *Manager) setRole(role func(context.Context)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopLocked()
	m.role = role
	m.startLocked()
}

func (m *Manager) startLocked() {
	role, requests := m.role, m.view().requests
	m.status.retain(requests)
	followsInternal := m.view().internal && m.follower.Load() != nil
	if role == nil || len(requests) == 0 && !followsInternal {
		return
	}
	var ctx context.Context
	ctx, m.cancel = context.WithCancel(context.Background())
	for _, address := range httpAddresses(requests) {
		l := m.listenHTTP(address) // before the first order
		m.wg.Go(func() { m.serveHTTP(ctx, address, l) })
	}
	m.wg.Go(func() { role(ctx) })
}

func (m *Manager) stopLocked() {
	if m.cancel != nil {
		m.cancel()
		m.wg.Wait()
		m.cancel = nil
	}
}

// Certificate returns the certificate to serve for a request, or an error if none has been issued yet.
func (m *Manager) Certificate(r *Request) (*tls.Certificate, error) {
	if e := m.view().serving(r); e != nil {
		return &e.Current.pair, nil
	}
	if m.follower.Load() != nil {
		return nil, fmt.Errorf("the leader has not provided an ACME certificate for %s yet; see linnet alarms, and use the same acme settings on all nodes", r.names())
	}
	return nil, fmt.Errorf("the ACME certificate for %s has not been issued yet; see linnet alarms", r.names())
}

// Internal returns the certificates from the broker's own CA, or nil if there are none yet.
func (m *Manager) Internal() *authority.Served { return m.internal.Load() }

// SetInternal replaces them. Only the node that leads calls it.
func (m *Manager) SetInternal(s *authority.Served) { m.internal.Store(s) }

// Temporary returns a self-signed certificate that local commands trust. The management API uses it until its
// own is issued, so that the operator can find out why an order fails.
func (m *Manager) Temporary() (*tls.Certificate, error) {
	if c := m.view().temporary; c != nil {
		return c, nil
	}
	return nil, errors.New("ACME has not started yet")
}

// serving returns the entry for a request. Until that is issued it returns the newest one that shares a domain
// with it, so that a change of the settings causes no outage. It returns nil if there is neither.
func (v *view) serving(r *Request) (found *entry) {
	if e := v.state.Certificates[r.id]; e != nil {
		return e
	}
	for id, e := range v.state.Certificates {
		leaf := e.Current.pair.Leaf
		if !strings.EqualFold(leaf.PublicKeyAlgorithm.String(), r.KeyType) && includes(v.requests, id) {
			continue // it is meant for other devices
		}
		shared := slices.ContainsFunc(r.Domains, func(d string) bool { return leaf.VerifyHostname(d) == nil })
		if shared && (found == nil || e.Current.Obtained.After(found.Current.Obtained)) {
			found = e
		}
	}
	return found
}
