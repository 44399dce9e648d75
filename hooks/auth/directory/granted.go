package directory

import "github.com/linnetmq/linnet/hooks/auth"

// Granted decides for a superuser, and from the permissions that a Judge returned at login.
func (s *Source) Granted(r *auth.Request) auth.Verdict {
	e := s.cached(s.keyOf(r))
	if e == nil || e.user == nil || !e.user.ByLogin && !e.user.Rights.Everything {
		return auth.Verdict{ByLogin: true} // it may not have been read since a restart
	}
	v := e.rules.Authorize(r)
	v.ByLogin = e.user.ByLogin
	return v
}

var _ auth.Granter = (*Source)(nil)
