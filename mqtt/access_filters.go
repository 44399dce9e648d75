package mqtt

import (
	"slices"

	"github.com/linnetmq/linnet/internal/accessext"
)

type filterChecker = accessext.FilterChecker[*Client, Decision]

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
