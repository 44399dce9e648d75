package limits

import (
	"context"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// tenantID returns the ID of the tenant that now has a name, or "".
func (b *Bans) tenantID(name string) string {
	if s := b.server.Load(); s != nil && name != "" {
		return s.Tenants().Get(name).ID()
	}
	return ""
}

// attachTenants makes a tenant's bans end with it. Those of a tenant that the store lacks have no effect, but are kept,
// because restoring a backup can bring the tenant back.
func (b *Bans) attachTenants(s *mqtt.Server) {
	if s.Tenants() == nil {
		return
	}
	b.server.Store(s)
	s.Tenants().Register(mqtt.TenantResource{
		Name: "bans",
		Usage: func(_ context.Context, t *mqtt.Tenant) (int64, error) {
			return int64(len(slices.DeleteFunc(b.List(), func(ban Ban) bool { return ban.Tenant != t.Name() }))), nil
		},
		Delete: func(_ context.Context, t *mqtt.Tenant) error {
			return b.removeAll(func(ban *Ban) bool { return ban.Tenant == t.Name() })
		},
	})
}

func (b *Bans) removeAll(matches func(*Ban) bool) error {
	found := slices.DeleteFunc(b.List(), func(ban Ban) bool { return !matches(&ban) })
	if len(found) == 0 {
		return nil
	}
	b.mu.Lock()
	for i := range found {
		k, _ := found[i].key() // it was valid when it was added
		b.removeLocked(k)
	}
	b.mu.Unlock()
	return b.write()
}
