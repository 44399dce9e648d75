package mqtt

import "slices"

// FilterChecker is an ACL hook that also has rules about $share and about unsubscribing.
type FilterChecker interface {
	OnACLCheck(c *Client, topic string, write bool) (Decision, error)
	// AuthorizeShared replaces this hook's OnACLCheck for a shared subscription, and gets the filter with its prefix.
	// The other ACL hooks are called as usual, before and after it.
	AuthorizeShared(c *Client, filter string) (Decision, error)
	// MayUnsubscribe reports whether a client may remove a subscription. The filter has its prefix.
	MayUnsubscribe(c *Client, filter string) bool
}

// decideSubscription returns an error if a client may not subscribe. plain is the filter without $share, which is
// what all ACL checkers get except the filterChecker.
func (set *hookSet) decideSubscription(c *Client, filter, plain string) error {
	if set.filterChecker == nil || filter == plain {
		return set.decideAccess(c, plain, false)
	}
	return set.decideShared(c, filter, plain)
}

func (set *hookSet) decideShared(c *Client, filter, plain string) error {
	shared := *set
	shared.aclCheckers = slices.Clone(set.aclCheckers)
	shared.aclCheckers[set.filterCheckerAt] = func(c *Client, _ string, _ bool) (Decision, error) {
		return set.filterChecker.AuthorizeShared(c, filter)
	}
	return shared.decideAccess(c, plain, false)
}
