package directory

import (
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

// loginTenant is the tenant that a client had at its login. It is attached to the client.
type loginTenant string

func (s *Source) hasTenants() bool {
	server := s.server.Load()
	return server != nil && server.Tenants() != nil
}

// Tenant returns the current User.Tenant of a client. ok reports whether the Source has authenticated the client, on
// a server with tenants. It does not query the Backend.
func (s *Source) Tenant(cl *mqtt.Client) (name string, ok bool) {
	tenant, ok := cl.Value(s).(loginTenant)
	if ok && s.findsUsers() {
		if e := s.cached(s.keyOf(new(auth.RequestOf(cl)))); e != nil && e.user != nil {
			return e.user.Tenant, true
		}
	}
	return string(tenant), ok
}

// keyOf returns the key of a client's cache entry.
func (s *Source) keyOf(r *auth.Request) string {
	var tenant loginTenant
	if r.Client != nil {
		tenant, _ = r.Client.Value(s).(loginTenant)
	}
	return s.withTenant(s.backend.Key(r), string(tenant))
}

// withTenant adds a tenant to a Judge's key. Two tenants' clients may differ in nothing but their passwords, and must
// not share their permissions.
func (s *Source) withTenant(key, tenant string) string {
	if tenant == "" || s.findsUsers() || !s.hasTenants() {
		return key
	}
	return key + "\x00" + tenant
}
