package mqtt

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A tenant is a namespace (namespace.go) with its own ClientIDs and quotas. Its data is stored like any other, under
// full names, so the only new record is that of its settings.
//
//	tenant.go            one tenant
//	tenant_registry.go   creating, storing and deleting tenants
//	tenant_resources.go  the list of everything that is held for a tenant
//	tenant_quota.go      the quotas that apply to a PUBLISH
//	tenant_sessions.go   the quotas that apply to sessions
//	tenant_queues.go     the usage of their queues
//	tenant_memory.go     which tenants are refused when memory is short

// Tenant is a group of clients with their own topics, ClientIDs and quotas. See [Server.Tenants].
type Tenant struct {
	name  string
	id    string
	ns    Namespace
	state atomic.Pointer[tenantState]

	messages, bytes                         atomic.Int64 // published since the server started
	connections, subscriptions, queuedBytes atomic.Int64
	queued                                  atomic.Int64 // messages in its queues
	hookMemory, reservedMemory              atomic.Int64
	refused                                 [quotaKinds]atomic.Int64
	warnedAt                                [quotaKinds]atomic.Int64

	counting   sync.Once    // see countStored
	attaching  sync.Mutex   // held while a client attaches to a session; taken before registryShard.mu
	publishing sync.RWMutex // read-locked by Publish, so that Delete can wait for it

	mu       sync.Mutex // a leaf
	sessions map[*session]struct{}
	rates    tenantRates
}

// tenantRecord is the stored form of a tenant.
type tenantRecord struct {
	TenantSettings
	CreatedAt time.Time `json:"created_at"`
	Deleting  bool      `json:"deleting,omitempty"`
}

// tenantState is a tenant's record and the resulting limits. It is immutable.
type tenantState struct {
	tenantRecord
	limits TenantQuota // 0 means unlimited
}

// TenantSettings is what can be changed about a tenant.
type TenantSettings struct {
	// Suspended disconnects and rejects the tenant's clients. Its data stays.
	Suspended bool        `json:"suspended"`
	Quota     TenantQuota `json:"quota"`
}

// TenantInfo is a snapshot of a tenant.
type TenantInfo struct {
	Name      string
	CreatedAt time.Time
	// Deleting reports whether Delete is in progress or was interrupted.
	Deleting bool
	// Restricted reports whether it is refused memory, because the budget is nearly exhausted.
	Restricted bool
	TenantSettings
	// Limits is the quota with the defaults filled in; 0 means unlimited.
	Limits TenantQuota
	Usage  TenantUsage
	// Refused counts how often each quota was exceeded since the server started, by its name in JSON.
	Refused map[string]int64
}

// TenantUsage is what a tenant uses of its [TenantQuota]. After a restart, QueuedBytes and HistoryBytes are counted in
// the background, and at the latest when a quota or [Tenant.Resources] needs them.
type TenantUsage struct {
	Connections   int64 `json:"connections"`
	Sessions      int64 `json:"sessions"`
	Subscriptions int64 `json:"subscriptions"`
	QueuedBytes   int64 `json:"queued_bytes"`
	RetainedBytes int64 `json:"retained_bytes"`
	HistoryBytes  int64 `json:"history_bytes"`
	DelayedBytes  int64 `json:"delayed_bytes"`
	// Messages and Bytes count what the server has accepted from the tenant since it started.
	Messages int64 `json:"messages"`
	Bytes    int64 `json:"bytes"`
}

const maximumTenantName = 64

// ValidTenantName returns an error unless name has 1 to 64 ASCII letters, digits, dots, hyphens and underscores, and
// begins with a letter or digit. Names are case-sensitive.
func ValidTenantName(name string) error {
	valid := name != "" && len(name) <= maximumTenantName
	for i := 0; valid && i < len(name); i++ {
		c := name[i]
		valid = 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || i > 0 && strings.IndexByte("._-", c) >= 0
	}
	if !valid {
		return fmt.Errorf("%.80q is not a valid tenant name; use 1 to %d ASCII letters, digits, dots, hyphens and underscores, starting with a letter or digit",
			name, maximumTenantName)
	}
	if name == sparkplugNamespace[:len(sparkplugNamespace)-1] {
		return errors.New("the tenant name " + name + " is reserved for Sparkplug")
	}
	return nil
}

// Name returns the tenant's name, which is the first level of its topics.
func (t *Tenant) Name() string { return t.name }

// ID returns an opaque identifier that no other tenant gets, even under the same name. It is "" for a nil Tenant.
// Data that is stored outside the server's Store should refer to the ID, since a restore can free a name.
func (t *Tenant) ID() string {
	if t == nil {
		return ""
	}
	return t.id
}

// tenantID derives an ID from the creation time, which has nanoseconds and is unique. So the records of all releases
// have an ID, and keep it when an older node of a cluster rewrites them.
func tenantID(name string, createdAt time.Time) string {
	sum := sha256.Sum256([]byte(name + "/" + createdAt.UTC().Format(time.RFC3339Nano))) //arch:ok a stored date
	return hex.EncodeToString(sum[:16])
}

// CreatedAt returns when the tenant was created.
func (t *Tenant) CreatedAt() time.Time { return t.state.Load().CreatedAt }

// Namespace returns the namespace of the tenant's clients.
func (t *Tenant) Namespace() *Namespace { return &t.ns }

// Info returns the tenant's settings and usage.
func (t *Tenant) Info() TenantInfo {
	s, state := t.ns.server, t.state.Load()
	info := TenantInfo{
		Name: t.name, CreatedAt: state.CreatedAt, Deleting: state.Deleting, TenantSettings: state.TenantSettings, Limits: state.limits,
		Restricted: s.memory.tightFor(t),
		Usage: TenantUsage{
			Connections: t.connections.Load(), Sessions: t.sessionCount(), Subscriptions: t.subscriptions.Load(), QueuedBytes: t.queuedBytes.Load(),
			RetainedBytes: s.retained.usageOf(t.name), HistoryBytes: s.histories.Usage(t.name), DelayedBytes: s.delayed.Usage(t.name),
			Messages: t.messages.Load(), Bytes: t.bytes.Load(),
		},
		Refused: make(map[string]int64, quotaKinds),
	}
	for kind, name := range quotaNames {
		info.Refused[name] = t.refused[kind].Load()
	}
	return info
}

// Publish is [Server.PublishExternal] for a message from the tenant: it has local names, and the quotas apply.
func (t *Tenant) Publish(pk *packets.Publish) error { return t.publish(pk, false) }

// PublishWait is like Publish, but waits for the tenant's rates instead of failing, until ctx ends.
func (t *Tenant) PublishWait(ctx context.Context, pk *packets.Publish) error {
	const pause = 100 * time.Millisecond // much shorter than a burst, so that all of the rate is used
	s := t.ns.server
	for t.checkActive() == nil {
		if _, ok := t.takeRates(t.limits(), s.clock.Now(), float64(chargedSize(pk))); ok {
			break
		}
		if !s.wait(pause) {
			return ErrServerClosed
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return t.publish(pk, true)
}

func (t *Tenant) publish(pk *packets.Publish, ratesTaken bool) error {
	s := t.ns.server
	if err := s.validateExternal(pk); err != nil {
		return err
	}
	t.prepareQuotas()
	t.publishing.RLock()
	defer t.publishing.RUnlock()
	err := t.checkActive()
	if err == nil && ratesTaken {
		t.countSent(1, chargedSize(pk))
	} else if err == nil {
		err = t.charge(s.clock.Now(), chargedSize(pk))
	}
	if err != nil {
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	c := s.NewClient(nil, s.inline.listener, t.ns.FullID(s.inline.clientID), true)
	c.ns = &t.ns
	err = s.InjectPacket(c, pk)
	if err != nil {
		t.countSent(-1, chargedSize(pk))
	}
	return err
}

// checkActive returns an error if the tenant is suspended or being deleted.
func (t *Tenant) checkActive() error {
	switch state := t.state.Load(); {
	case state.Deleting:
		return protocolErrorf(packets.ErrNotAuthorized, "tenant %s is being deleted", t.name)
	case state.Suspended:
		return protocolErrorf(packets.ErrNotAuthorized, "tenant %s is suspended", t.name)
	}
	return nil
}

// Deleted reports whether the tenant is deleted or being deleted; t may be nil.
func (t *Tenant) Deleted() bool { return t != nil && t.state.Load().Deleting }

func (t *Tenant) limits() *TenantQuota { return &t.state.Load().limits }
