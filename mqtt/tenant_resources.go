package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// TenantResource is something that the server, a hook or the program holds for tenants, such as sessions or API keys.
// Each function is optional, may be called from any goroutine, and must not create, change or delete a tenant.
type TenantResource struct {
	// Name is the key in the result of [Tenant.Resources], such as api_keys. Resources may share one.
	Name string
	// InUse describes what a new tenant with this name would gain access to, such as "retained messages", or returns "".
	InUse func(ctx context.Context, name string) (what string, err error)
	// Usage returns how much is held for a tenant.
	Usage func(ctx context.Context, t *Tenant) (int64, error)
	// Delete removes what is held for a tenant whose sessions have ended. After an error, [Tenants.Delete] fails and
	// can be repeated.
	Delete func(ctx context.Context, t *Tenant) error
	// Reconcile is called once: by Serve when the tenants are loaded, or by Register after that. The store may have been
	// restored from a backup, so data can refer to a [Tenant.ID] that does not exist. An error is logged.
	Reconcile func(ctx context.Context) error
}

// Register adds a resource until unregister is called. If ts is nil, it does nothing.
func (ts *Tenants) Register(r TenantResource) (unregister func()) {
	if ts == nil {
		return func() {}
	}
	ts.mu.Lock()
	ts.resources = append(slices.Clip(ts.resources), &r)
	started := ts.started
	ts.mu.Unlock()
	if started {
		ts.reconcile(&r)
	}
	return func() {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		ts.resources = slices.DeleteFunc(slices.Clone(ts.resources), func(other *TenantResource) bool { return other == &r })
	}
}

// OnDelete registers a function that deletes the program's own data about a tenant. Delete calls it after the
// tenant's clients are gone, and fails if it fails. See also Register.
func (ts *Tenants) OnDelete(f func(ctx context.Context, name string) error) {
	ts.Register(TenantResource{Delete: func(ctx context.Context, t *Tenant) error { return f(ctx, t.name) }})
}

func (ts *Tenants) registered() []*TenantResource {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.resources
}

// start reconciles the resources with the stored tenants; ts may be nil.
func (ts *Tenants) start() {
	if ts == nil {
		return
	}
	ts.mu.Lock()
	ts.started = true
	all := ts.resources
	ts.mu.Unlock()
	for _, r := range all {
		ts.reconcile(r)
	}
}

func (ts *Tenants) reconcile(r *TenantResource) {
	if r.Reconcile == nil {
		return
	}
	if err := r.Reconcile(context.Background()); err != nil {
		ts.server.log.Warn("cannot reconcile data with the stored tenants", "resource", r.Name, "err", err)
	}
}

// checkUnused returns an error if a new tenant would gain access to something.
func (ts *Tenants) checkUnused(ctx context.Context, name string) (failed error) {
	var found []string
	for _, r := range ts.registered() {
		if r.InUse == nil {
			continue
		}
		what, err := r.InUse(ctx, name)
		if failed = errors.Join(failed, err); what != "" {
			found = append(found, what)
		}
	}
	if found == nil {
		return failed
	}
	return fmt.Errorf("%w: %s/ has %s", ErrTopicsInUse, name, strings.Join(found, ", "))
}

// Resources returns the usage of every [TenantResource], by name. Unlike Info, it may read the store. After an error,
// the result lacks the resources that have failed.
func (t *Tenant) Resources(ctx context.Context) (all map[string]int64, failed error) {
	t.countStored()
	all = make(map[string]int64)
	for _, r := range t.ns.server.tenants.registered() {
		if r.Usage == nil {
			continue
		}
		if n, err := r.Usage(ctx, t); err != nil {
			failed = errors.Join(failed, fmt.Errorf("count %s of tenant %s: %w", r.Name, t.name, err))
		} else {
			all[r.Name] += n
		}
	}
	return all, failed
}

// deleteResources deletes in the order of registration, so the sessions end first.
func (t *Tenant) deleteResources(ctx context.Context) error {
	for _, r := range t.ns.server.tenants.registered() {
		if r.Delete == nil {
			continue
		}
		if err := r.Delete(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// tenantResources returns the server's own resources. They are in the same store as the tenants, so they need no
// reconciling.
func (s *Server) tenantResources() []*TenantResource {
	usage := func(f func(*Tenant) int64) func(context.Context, *Tenant) (int64, error) {
		return func(_ context.Context, t *Tenant) (int64, error) { return f(t), nil }
	}
	inUse := func(what string, f func(name string) bool) func(context.Context, string) (string, error) {
		return func(_ context.Context, name string) (string, error) {
			if f(name) {
				return what, nil
			}
			return "", nil
		}
	}
	return []*TenantResource{{
		Name:   "sessions",
		InUse:  inUse("subscriptions", func(name string) bool { return s.hasSubscribersBelow(name + "/") }),
		Usage:  usage((*Tenant).sessionCount),
		Delete: func(_ context.Context, t *Tenant) error { t.endSessions(); return nil },
	}, {
		Name:   "delayed_bytes",
		InUse:  inUse("delayed messages", func(name string) bool { return s.delayed.Usage(name) > 0 }),
		Usage:  usage(func(t *Tenant) int64 { return s.delayed.Usage(t.name) }),
		Delete: func(ctx context.Context, t *Tenant) error { return t.deleteDelayed(ctx) },
	}, {
		Name:   "retained_bytes",
		InUse:  inUse("retained messages", func(name string) bool { return s.retained.usageOf(name) > 0 }),
		Usage:  usage(func(t *Tenant) int64 { return s.retained.usageOf(t.name) }),
		Delete: func(ctx context.Context, t *Tenant) error { return t.deleteRetained(ctx) },
	}, {
		Name: "history_bytes",
		InUse: func(ctx context.Context, name string) (string, error) {
			if recorded, err := s.histories.Has(ctx, name+"/"); !recorded {
				return "", err
			}
			return "message history", nil
		},
		Usage: usage(func(t *Tenant) int64 { return s.histories.Usage(t.name) }),
		Delete: func(ctx context.Context, t *Tenant) error {
			_, err := s.histories.Delete(ctx, allTopicsOf(t.name))
			return err
		},
	}, {
		Name:  "memory_bytes",
		Usage: usage(func(t *Tenant) int64 { return t.heldMemory() + t.writeBuffers() }),
	}}
}

// allTopicsOf returns the filter for a tenant's topics. Unlike name/#, it does not match the name itself.
func allTopicsOf(name string) string { return name + "/+/#" }

// hasSubscribersBelow reports whether a client's filter begins with a prefix. The filters of rules and bridges
// do not count, since they may be configured together with a new tenant.
func (s *Server) hasSubscribersBelow(prefix string) (found bool) {
	s.index.Children(prefix, func(level string, _ int, more bool) bool {
		s.index.Values(prefix+level, func(_ uint64, sub *subscription) bool {
			found = sub.group != nil || sub.session != nil && sub.session.collector == nil
			return !found
		})
		found = found || more && s.hasSubscribersBelow(prefix+level+"/")
		return !found
	})
	return found
}

// endSessions deletes the sessions and Wills of a tenant that is being deleted, and waits until it publishes nothing.
func (t *Tenant) endSessions() {
	s, reason := t.ns.server, administrative(packets.ErrAdministrativeAction, "the tenant was deleted")
	t.publishing.Lock()
	defer t.publishing.Unlock()
	for _, sess := range t.allSessions() {
		if c := sess.current(); c != nil {
			c.withdrawWill() // also waits for the packets that are being handled
		}
		s.deleteSession(sess, reason)
	}
	for _, c := range s.pendingWills.overdue(instant(forever)) {
		if c.session.Load().tenant() == t {
			c.withdrawWill()
			s.deleteWill(c)
		}
	}
}

func (t *Tenant) deleteRetained(ctx context.Context) error {
	s := t.ns.server
	var changes storeChanges
	err := s.EachRetained(allTopicsOf(t.name), func(m RetainedMessage) bool {
		s.retained.clear(m.Topic, &changes)
		s.awaitPending()
		return ctx.Err() == nil
	})
	if err == nil && s.options.Store != nil {
		err = s.await(&changes, DurabilityOS)
	}
	return errors.Join(err, ctx.Err())
}

// deleteDelayed repeats until no message is left, since one that is being stored or published cannot be deleted.
func (t *Tenant) deleteDelayed(ctx context.Context) error {
	s := t.ns.server
	for range 100 {
		if s.delayed.Usage(t.name) == 0 {
			return nil
		}
		if _, err := s.delayed.Delete(ctx, t.DelayedIDs()); err != nil {
			return err
		}
		if s.delayed.Usage(t.name) > 0 && !s.wait(100*time.Millisecond) {
			return ErrServerClosed
		}
	}
	return errors.New("its delayed messages are still in use; try again")
}
