// Package sites lists the other brokers whose bridges connect to this one, and raises an alarm for each that stays offline.
//
// The promise: a client that has published its bridge state is listed until it is retired or its tenant is deleted, through
// restarts and failovers. It is shown as connected exactly while a client has its ID. It has an alarm exactly while it
// has been offline for a minute, unless this broker was down for that minute. TestHistories searches for violations.
package sites

import (
	"log/slog"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// The limits of the list. Each tenant has its own number of sites, so that it cannot crowd out the others.
const (
	maximumSites       = 10_000
	maximumTenantSites = 1000
	maximumName        = 512 // bytes in a client ID or username
)

// List is the hook that tracks the sites.
type List struct {
	server *mqtt.Server
	book   *mqtt.Notebook
	log    *slog.Logger
	wake   chan struct{} // capacity 1; signals unsaved changes

	saving sync.Mutex // held during a write, and taken before mu

	mu       sync.Mutex
	sites    map[string]*site // by full client ID
	counts   map[string]int   // by tenant ID
	unsaved  map[string]bool
	retired  map[string]time.Time // the sites that had an alarm, until its end has been reported
	unlisted int64                // connections of sites beyond the limits
	stopped  bool                 // the broker is shutting down, so disconnects say nothing about the sites
}

// site is an entry of the list. Its JSON is a storage format.
type site struct {
	apitypes.Site
	TenantID string `json:"tenant_id,omitempty"`

	client *mqtt.Client // nil while it is offline
}

// New returns the list that is in a server's store.
func New(server *mqtt.Server, log *slog.Logger) *List {
	l := &List{
		server: server, book: server.Notebook("sites"), log: log, wake: make(chan struct{}, 1),
		sites: map[string]*site{}, counts: map[string]int{}, unsaved: map[string]bool{}, retired: map[string]time.Time{},
	}
	l.load()
	return l
}

// ID returns the hook's ID.
func (*List) ID() string { return "sites" }

// unlistedKey marks a client that has been counted in List.unlisted.
type unlistedKey struct{}

// OnBridgeState adds a site, or records its report.
func (l *List) OnBridgeState(c *mqtt.Client, pk *packets.Publish) {
	if string(pk.Payload) != "1" { // the disconnect follows
		return
	}
	switch added, listed := l.record(c, parseReport(pk.Properties.User)); {
	case added:
		l.log.Info("new site", "client_id", c.ID(), "username", c.Username())
	case !listed && c.Value(unlistedKey{}) == nil:
		c.SetValue(unlistedKey{}, true)
		l.countUnlisted(c)
	}
}

func (l *List) record(c *mqtt.Client, report *apitypes.SiteReport) (added, listed bool) {
	tenantID, limit := "", maximumSites
	tenant := c.Namespace().Tenant()
	if tenant != nil {
		tenantID, limit = tenant.ID(), maximumTenantSites
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.sites[c.ID()]
	if added = s == nil; added {
		if l.counts[tenantID] >= limit || len(c.ID()) > maximumName || tenant.Deleted() {
			return false, false
		}
		s = &site{ClientID: c.ID(), TenantID: tenantID}
		l.addLocked(s)
	}
	if s.client != c {
		s.connect(c)
	}
	s.Report = report
	l.changedLocked(s)
	return added, true
}

// countUnlisted logs with exponentially growing gaps.
func (l *List) countUnlisted(c *mqtt.Client) {
	l.mu.Lock()
	l.unlisted++
	n := l.unlisted
	l.mu.Unlock()
	if n&(n-1) == 0 {
		l.log.Warn("a site is not listed or monitored: there are too many, or its client ID is too long",
			"client_id", textfile.Excerpt(c.ID(), maximumName), "count", n, "cure", "remove former sites with linnet sites retire")
	}
}

// OnSessionEstablished notices a known site at once. A connection that a new cluster leader has resumed does not repeat its state.
func (l *List) OnSessionEstablished(c *mqtt.Client, _ *packets.Connect) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.sites[c.ID()]; s != nil {
		s.connect(c)
		l.changedLocked(s)
	}
}

// OnDisconnect records that a site is offline.
func (l *List) OnDisconnect(c *mqtt.Client, _ error, _ bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.sites[c.ID()]; s != nil && s.client == c && !l.stopped {
		s.client, s.Connected, s.Since = nil, false, time.Now()
		l.changedLocked(s)
	}
}

func (s *site) connect(c *mqtt.Client) {
	s.client, s.Connected, s.Since = c, true, time.Now()
	s.Username, s.Remote = textfile.Excerpt(c.Username(), maximumName), c.RemoteAddr()
}

// addLocked, removeLocked and changedLocked need l.mu.
func (l *List) addLocked(s *site) {
	l.sites[s.ClientID] = s
	l.counts[s.TenantID]++
	delete(l.retired, s.ClientID)
}

func (l *List) removeLocked(s *site) {
	if s.isMissing() {
		l.retired[s.ClientID] = time.Now()
	}
	delete(l.sites, s.ClientID)
	delete(l.unsaved, s.ClientID)
	if l.counts[s.TenantID]--; l.counts[s.TenantID] == 0 {
		delete(l.counts, s.TenantID)
	}
}

func (l *List) changedLocked(s *site) {
	l.unsaved[s.ClientID] = true
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// selected returns copies of the sites that match, in no order. match is called with l.mu held.
func (l *List) selected(match func(*site) bool) (all []site) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sites {
		if match(s) {
			all = append(all, *s)
		}
	}
	return all
}

var (
	_ mqtt.OnBridgeState        = (*List)(nil)
	_ mqtt.OnSessionEstablished = (*List)(nil)
	_ mqtt.OnDisconnect         = (*List)(nil)
)
