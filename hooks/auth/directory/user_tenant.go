package directory

import "github.com/linnetmq/linnet/hooks/auth"

// UserTenant returns the cached User.Tenant for a client's name, even if another source has authenticated the client.
// Call it after Authorize, which fills the cache.
func (s *Source) UserTenant(r *auth.Request) string {
	if e := s.cached(s.keyOf(r)); e != nil && e.user != nil {
		return e.user.Tenant
	}
	return ""
}
