package mqtt

// filterChecker is a hook for the rules that an ACLChecker cannot express. It gets filters with their prefixes. It
// is not public API.
type filterChecker interface {
	// CheckShared decides on a shared subscription, or passes it to the ACL checkers.
	CheckShared(c *Client, filter string) Decision
	// MayUnsubscribe reports whether a client may remove a subscription.
	MayUnsubscribe(c *Client, filter string) bool
}

// decideSubscription returns an error if a client may not subscribe. plain is the filter without $share.
func (set *hookSet) decideSubscription(c *Client, filter, plain string) (err error) {
	decision := Pass
	if set.filterChecker != nil && filter != plain {
		decision = set.filterChecker.CheckShared(c, filter)
	}
	if decision == Pass {
		return set.decideAccess(c, plain, false)
	}
	if decision == Deny {
		err = errNotAuthorized
	}
	for _, notify := range set.onAccessDecided {
		notify(c, plain, false, err)
	}
	return err
}
