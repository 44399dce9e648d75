package mqtt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/publishermark"
	"github.com/linnetmq/linnet/mqtt/internal/usage"
	"github.com/linnetmq/linnet/packets"
)

const (
	tenantsNotebook = "$tenants"
	maximumTenants  = 100_000
)

// The errors of [Tenants].
var (
	ErrNoTenant       = errors.New("no such tenant")
	ErrTenantExists   = errors.New("the tenant already exists")
	ErrTopicsInUse    = errors.New("topics under this name are in use")
	ErrTooManyTenants = fmt.Errorf("the limit of %d tenants is reached", maximumTenants)
)

// Tenants holds the tenants of a server, in its Store if it has one. Stored tenants are loaded by Serve, or by the
// first access before that.
type Tenants struct {
	server   *Server
	notebook *Notebook

	changing    sync.Mutex // held while a record is written
	lastCreated time.Time  // guarded by changing
	deleting    sync.Mutex // held by Delete; taken before changing

	several  atomic.Bool // there is more than one tenant
	reserver atomic.Pointer[TopicReserver]

	mu        sync.RWMutex // a leaf
	byName    map[string]*Tenant
	deletedAt map[string]time.Time // by name; see DeletedSince
	defaults  TenantQuota
	resources []*TenantResource // replaced, never changed
	started   bool              // Serve has loaded the tenants
}

// Tenants returns the server's tenants, or nil without Options.Tenants.
func (s *Server) Tenants() *Tenants { return s.tenants }

func newTenants(s *Server) *Tenants {
	if !s.options.Tenants {
		return nil
	}
	return &Tenants{
		server: s, notebook: s.internalNotebook(tenantsNotebook), resources: s.tenantResources(),
		byName: make(map[string]*Tenant), deletedAt: make(map[string]time.Time),
	}
}

// load reads the stored tenants; ts may be nil.
func (ts *Tenants) load() (damaged error) {
	if ts == nil {
		return nil
	}
	err := ts.notebook.Range("", "", func(name string, value []byte) bool {
		var record tenantRecord
		if err := json.Unmarshal(value, &record); err != nil {
			damaged = fmt.Errorf("the record of tenant %q is damaged; restore a backup: %w", name, err)
			return false
		}
		if ts.apply(name, record); record.Deleting {
			ts.server.log.Warn("deleting a tenant was interrupted; delete it again", "tenant", name)
		}
		return true
	})
	return errors.Join(damaged, err, ts.loadDeletions())
}

// loadDeletions reads the deletions that the binary has recorded.
func (ts *Tenants) loadDeletions() error {
	return ts.server.internalNotebook(DeletedTenantsNotebook).Range("", "", func(name string, value []byte) bool {
		var record struct {
			At time.Time `json:"at"`
		}
		if ValidTenantName(name) == nil && json.Unmarshal(value, &record) == nil {
			ts.mu.Lock()
			defer ts.mu.Unlock()
			ts.deletedAt[strings.Clone(name)] = record.At.Add(time.Second) // it was rounded down
		}
		return true
	})
}

// DeletedSince reports whether data from the time at must not be published to a full topic, because the topic's tenant
// is deleted or newer than the data. A zero time means that the age is unknown.
// Only the binary remembers the names of deleted tenants across a restart.
func (ts *Tenants) DeletedSince(topic string, at time.Time) bool {
	ts.server.loadOrLog()
	name := usage.Level(topic)
	ts.mu.RLock()
	t, cutoff := ts.byName[name], ts.deletedAt[name]
	ts.mu.RUnlock()
	const precision = time.Millisecond // of the times of messages
	switch {
	case t.Deleted():
		return true
	case at.IsZero():
		return !cutoff.IsZero()
	case t != nil:
		cutoff, at = t.CreatedAt(), at.Add(precision)
	default:
		at = at.Add(-precision)
	}
	isClockSetBack := ts.server.clock.WallNow().Add(time.Second).Before(cutoff) //arch:ok a stored date
	return at.Before(cutoff) && !isClockSetBack
}

// reusedAt returns when the tenant of a topic was created, if an earlier tenant had its name. ts may be nil.
func (ts *Tenants) reusedAt(topic string) (at time.Time, isReused bool) {
	if ts == nil {
		return at, false
	}
	name := usage.Level(topic)
	ts.mu.RLock()
	t, deletedAt := ts.byName[name], ts.deletedAt[name]
	ts.mu.RUnlock()
	if t == nil || deletedAt.IsZero() {
		return at, false
	}
	return t.CreatedAt(), true
}

// apply creates or changes a tenant in memory.
func (ts *Tenants) apply(name string, record tenantRecord) *Tenant {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.byName[name]
	if t == nil {
		t = &Tenant{name: strings.Clone(name), id: tenantID(name, record.CreatedAt), sessions: make(map[*session]struct{})}
		t.ns = Namespace{server: ts.server, tenant: t, prefix: name + "/"}
		ts.byName[t.name] = t
		ts.several.Store(len(ts.byName) > 1)
	}
	t.state.Store(&tenantState{record, record.Quota.withDefaults(ts.defaults)})
	return t
}

// write stores a record. It does not give up when ctx ends, since memory and the store would then differ.
func (ts *Tenants) write(ctx context.Context, name string, record tenantRecord) error {
	value, err := json.Marshal(record)
	if err := errors.Join(err, record.Quota.validate(), ctx.Err()); err != nil {
		return err
	}
	return ts.notebook.Write(context.WithoutCancel(ctx), Note{Key: name, Value: value})
}

// Get returns a tenant, or nil if it does not exist.
func (ts *Tenants) Get(name string) *Tenant {
	ts.server.loadOrLog()
	return ts.find(name)
}

func (ts *Tenants) find(name string) *Tenant {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.byName[name]
}

// competes reports whether there are other tenants to reserve a part of the server's limits for; t may be nil.
func (t *Tenant) competes() bool { return t != nil && t.ns.server.tenants.several.Load() }

func (s *Server) attachTopicReserver(hook any) {
	if h, ok := hook.(TopicReserver); ok && s.tenants != nil {
		s.tenants.reserver.Store(&h)
	}
}

// ofClient returns the tenant of a full ClientID, or nil; ts may be nil.
func (ts *Tenants) ofClient(clientID string) *Tenant {
	if ts == nil {
		return nil
	}
	name, _ := SplitClientID(clientID)
	return ts.find(name)
}

// OfTopic returns the tenant that a full topic belongs to, or nil; ts may be nil.
func (ts *Tenants) OfTopic(topic string) *Tenant {
	if ts != nil {
		ts.server.loadOrLog()
	}
	return ts.ofTopic(topic)
}

func (ts *Tenants) ofTopic(topic string) *Tenant {
	if ts == nil {
		return nil
	}
	return ts.find(usage.Level(topic))
}

// chargedID returns the ID of the tenant whose share of a common limit a message uses, or "". That is the tenant of its
// topic, or else the tenant of the message that a rule has made it from.
func (ts *Tenants) chargedID(topic, origin string, user func() []packets.UserProperty) string {
	if t := ts.ofTopic(topic); t != nil || ts == nil || !publishermark.IsRule(origin) {
		return t.ID()
	}
	return publishermark.FindTenant(user())
}

// All returns the tenants, sorted by name.
func (ts *Tenants) All() []*Tenant {
	ts.server.loadOrLog()
	return ts.sorted()
}

func (ts *Tenants) sorted() []*Tenant {
	ts.mu.RLock()
	all := slices.Collect(maps.Values(ts.byName))
	ts.mu.RUnlock()
	slices.SortFunc(all, func(a, b *Tenant) int { return strings.Compare(a.name, b.name) })
	return all
}

// DefaultQuota returns what SetDefaultQuota has set.
func (ts *Tenants) DefaultQuota() TenantQuota {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.defaults
}

// SetDefaultQuota sets the limits for tenants that have none of their own; 0 means unlimited. It is not stored.
func (ts *Tenants) SetDefaultQuota(q TenantQuota) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.defaults = q
	for _, t := range ts.byName {
		record := t.state.Load().tenantRecord
		t.state.Store(&tenantState{record, record.Quota.withDefaults(q)})
	}
}

// Create adds a tenant. If there are retained, recorded or delayed messages or subscriptions below its name, or a
// [TenantResource] is in use, the tenant would gain access to them. The error then matches ErrTopicsInUse, unless adopt is set.
func (ts *Tenants) Create(ctx context.Context, name string, settings TenantSettings, adopt bool) (*Tenant, error) {
	if err := errors.Join(ValidTenantName(name), ts.server.prepare()); err != nil {
		return nil, err
	}
	ts.changing.Lock()
	defer ts.changing.Unlock()
	record := tenantRecord{TenantSettings: settings, CreatedAt: ts.creationTime()}
	err := ts.checkNew(name)
	if err == nil && !adopt {
		err = ts.checkUnused(ctx, name)
	}
	if err == nil {
		err = ts.write(ctx, name, record)
	}
	if err != nil {
		return nil, fmt.Errorf("create tenant %s: %w", name, err)
	}
	ts.server.log.Info("tenant created", "tenant", name)
	return ts.apply(name, record), nil
}

// creationTime returns the current time, but never the same one twice, even if the clock is coarse. ts.changing is held.
func (ts *Tenants) creationTime() time.Time {
	now := ts.server.clock.WallNow().Round(0) //arch:ok a stored date
	if behind := ts.lastCreated.Sub(now); behind >= 0 && behind < time.Millisecond {
		now = ts.lastCreated.Add(1)
	}
	ts.lastCreated = now
	return now
}

func (ts *Tenants) checkNew(name string) error {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	switch {
	case ts.byName[name] != nil:
		return ErrTenantExists
	case len(ts.byName) >= maximumTenants:
		return ErrTooManyTenants
	}
	return nil
}

// Update changes the settings of a tenant. change must not call the methods of Tenants.
func (ts *Tenants) Update(ctx context.Context, name string, change func(*TenantSettings)) error {
	t, err := ts.update(ctx, name, func(record *tenantRecord) { change(&record.TenantSettings) })
	if err != nil {
		return fmt.Errorf("change tenant %.100s: %w", name, err)
	}
	suspended := t.state.Load().Suspended
	ts.server.log.Info("tenant changed", "tenant", name, "suspended", suspended)
	for _, sess := range t.allSessions() {
		if c := sess.current(); c != nil && suspended {
			c.stop(administrative(packets.ErrAdministrativeAction, "the tenant is suspended"))
		}
	}
	return nil
}

func (ts *Tenants) update(ctx context.Context, name string, change func(*tenantRecord)) (*Tenant, error) {
	if err := ts.server.prepare(); err != nil {
		return nil, err
	}
	ts.changing.Lock()
	defer ts.changing.Unlock()
	t := ts.find(name)
	if t == nil {
		return nil, ErrNoTenant
	}
	record := t.state.Load().tenantRecord
	change(&record)
	// A full store accepts only deletions, and deleting a tenant is a way to free it.
	if err := ts.write(ctx, name, record); err != nil && (!record.Deleting || !errors.Is(err, ErrStoreFull)) {
		return nil, err
	}
	return ts.apply(name, record), nil
}

// Delete removes a tenant with its sessions, its messages and every [TenantResource]. Its Wills are not
// published. After an error or a crash, the tenant's clients stay locked out until Delete is called again. Hooks must
// not call it.
func (ts *Tenants) Delete(ctx context.Context, name string) error {
	ts.deleting.Lock()
	defer ts.deleting.Unlock()
	t, err := ts.update(ctx, name, func(record *tenantRecord) { record.Deleting = true })
	if err == nil {
		err = t.deleteResources(ctx)
	}
	if err == nil {
		err = ts.remove(ctx, name)
	}
	if err != nil {
		return fmt.Errorf("delete tenant %.100s: %w", name, err)
	}
	ts.server.log.Info("tenant deleted", "tenant", name)
	return nil
}

// remove deletes the record.
func (ts *Tenants) remove(ctx context.Context, name string) error {
	ts.changing.Lock()
	defer ts.changing.Unlock()
	if err := ts.notebook.Write(context.WithoutCancel(ctx), Note{Key: name}); err != nil {
		return err
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	delete(ts.byName, name)
	ts.deletedAt[strings.Clone(name)] = ts.server.clock.WallNow().Round(0) //arch:ok compared with stored dates
	ts.several.Store(len(ts.byName) > 1)
	return nil
}

// DeletedTenantsNotebook is where the binary records, by name, when a tenant was last deleted. Each record is JSON with
// the field "at", in whole seconds.
const DeletedTenantsNotebook = "deleted-tenants"

// TopicReserver is a hook that closes some topics to all tenants.
type TopicReserver interface {
	// IsReserved reports whether tenants may not publish to a local topic.
	IsReserved(topic string) bool
}
