package auth

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/textfile"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// LedgerSource is a Source backed by a Ledger.
type LedgerSource struct {
	name  string
	rules atomic.Pointer[ledgerRules]
	state *fileState // nil if not read from a file
	lost  atomic.Pointer[func(usernames []string)]
}

// NewLedger creates a Source from a ledger, which is copied. name identifies it in errors and explanations.
func NewLedger(name string, l *Ledger) (*LedgerSource, error) {
	if err := l.validate(); err != nil {
		return nil, textfile.About(fmt.Errorf("%s: %w", name, err), name)
	}
	s := &LedgerSource{name: name}
	s.rules.Store(compileLedger(name, l))
	return s, nil
}

// OpenLedger reads a ledger from a JSON or YAML file.
func OpenLedger(path string) (*LedgerSource, error) {
	s := &LedgerSource{name: path, state: newFileState(path)}
	return s, readFirst(s)
}

// Name returns the path, or the name given.
func (s *LedgerSource) Name() string { return s.name }

// Prepare rereads the file, if there is one.
func (s *LedgerSource) Prepare() (apply func(), err error) {
	if s.state == nil {
		return nil, nil
	}
	text, sum, fresh, err := s.state.read()
	if err != nil {
		return nil, fmt.Errorf("read ledger: %w", err)
	}
	if !fresh {
		return nil, nil
	}
	l, err := parseLedger(s.name, text)
	if err != nil {
		return nil, err
	}
	return func() {
		rules, old := compileLedger(s.name, l), s.rules.Load()
		if old != nil {
			rules.hasACL = rules.hasACL || old.hasACL
		}
		s.rules.Store(rules)
		s.state.applied(sum)
		if lost := s.lost.Load(); old != nil && lost != nil {
			if gone := old.without(rules); len(gone) > 0 {
				(*lost)(gone)
			}
		}
	}, nil
}

// OnLost sets a function that is called after a reload with the users no longer in the file.
// The function must not block.
func (s *LedgerSource) OnLost(lost func(usernames []string)) { s.lost.Store(&lost) }

// Knows reports whether the ledger has a user of that name.
func (s *LedgerSource) Knows(username string) bool { return s.rules.Load().users[username] }

// MayAccept reports whether the ledger has a user of that name, or an auth rule that allows the name for some client.
func (s *LedgerSource) MayAccept(username string) bool {
	rules := s.rules.Load()
	return rules.users[username] || slices.ContainsFunc(rules.auth.all, func(rule *authRule) bool {
		return rule.decision == mqtt.Allow && !rule.exactUser && rule.username.Matches(username)
	})
}

// HasRules reports whether the ledger has an ACL, or has had one since it was opened. If so, anything that no
// rule allows is denied, even if no rule remains.
func (s *LedgerSource) HasRules() bool { return s.rules.Load().hasACL }

// ExpectRules makes HasRules true from now on, for a ledger that had rules in an earlier
// process.
func (s *LedgerSource) ExpectRules() {
	rules := *s.rules.Load()
	rules.hasACL = true
	s.rules.Store(&rules)
}

// lacksRules reports whether the ledger allows nothing at all.
func (s *LedgerSource) lacksRules() bool {
	rules := s.rules.Load()
	return rules.hasACL && len(rules.acl.all) == 0
}

// Changed reports whether the file has changed and is not being written.
func (s *LedgerSource) Changed() bool { return s.state != nil && s.state.changed() }

// Authenticate checks the users, then the auth rules in order.
func (s *LedgerSource) Authenticate(_ context.Context, r *Request) (mqtt.Decision, string, error) {
	return s.Recheck(r)
}

// Recheck is the same as Authenticate: all it needs is the Secret.
func (s *LedgerSource) Recheck(r *Request) (mqtt.Decision, string, error) {
	v := s.rules.Load().auth.decide(r)
	return v.Decision, v.Rule, nil
}

// CheckUser reports whether the client could connect with the right password.
func (s *LedgerSource) CheckUser(_ context.Context, r *Request) (bool, error) {
	for rule := range s.rules.Load().auth.of(r) {
		if rule.mismatch(r) == "" && (rule.decision == mqtt.Allow || !rule.password || rule.only) {
			return rule.decision == mqtt.Allow, nil
		}
	}
	return false, nil
}

// Proves reports whether the rule that lets a client connect requires its password.
func (s *LedgerSource) Proves(r *Request) bool {
	for rule := range s.rules.Load().auth.of(r) {
		if evaluateRule(rule, r).decision != mqtt.Pass {
			return rule.password
		}
	}
	return false
}

// Authorize checks the user's own filters, then the ACL rules in order.
func (s *LedgerSource) Authorize(_ context.Context, r *Request) (Verdict, error) {
	rules := s.rules.Load()
	if !rules.hasACL {
		return Verdict{NoRules: true}, nil
	}
	return rules.acl.decide(r), nil
}

// Explain shows the rules that were evaluated.
func (s *LedgerSource) Explain(r *Request) []Step {
	rules := s.rules.Load()
	switch {
	case r.Action == Connect:
		return rules.auth.explain(r)
	case !rules.hasACL:
		return []Step{{Rule: s.name, Why: "the ledger has no ACL rules"}}
	case len(rules.acl.all) == 0:
		return []Step{{Rule: s.name, Why: "the list of ACL rules is empty, so nothing is allowed"}}
	}
	return rules.acl.explain(r)
}

// ledgerRules is a ledger prepared for lookups. It is immutable.
type ledgerRules struct {
	users  map[string]bool
	auth   *rules[*authRule]
	acl    *rules[*ledgerACL]
	hasACL bool // it has an ACL, even if that allows nothing
}

// without returns the users that are missing from the next rules.
func (r *ledgerRules) without(next *ledgerRules) (gone []string) {
	for username := range r.users {
		if !next.users[username] {
			gone = append(gone, username)
		}
	}
	return gone
}

// criteria holds the conditions on a client that auth rules and ACL rules share.
type criteria struct {
	where, text      string
	client, username RString
	remote           remoteRule
	exactUser        bool // username is a name, not a pattern with '*'
}

func newCriteria(where string, client, username, remote RString) criteria {
	c := criteria{where: where, client: client, username: username}
	c.remote, _ = parseRemoteRule(string(remote)) // validated
	var words []string
	for _, w := range []struct {
		name  string
		value RString
	}{{"client", client}, {"username", username}, {"remote", remote}} {
		if w.value != "" {
			words = append(words, w.name+" "+string(w.value))
		}
	}
	c.text = strings.Join(words, ", ")
	return c
}

func (c *criteria) location() (where, text string) { return c.where, c.text }

func (c *criteria) subject() (clientID, username string) {
	switch {
	case c.exactUser || c.client == "" && !strings.Contains(string(c.username), "*"):
		return "", string(c.username)
	case !strings.Contains(string(c.client), "*"):
		return string(c.client), ""
	}
	return "", ""
}

func (c *criteria) byAddress() bool { return !c.remote.any }

// mismatch returns why the rule does not apply to the client, or "" if it does.
func (c *criteria) mismatch(r *Request) string {
	switch {
	case !c.client.Matches(r.ClientID):
		return "applies to a different client ID"
	case c.exactUser && string(c.username) != r.Username, !c.username.Matches(r.Username):
		return "applies to a different username"
	case !c.remote.matches(r):
		return "applies to a different address"
	}
	return ""
}

// authRule is a user with a password, or one of the auth rules.
type authRule struct {
	criteria
	password bool
	secret   Secret
	only     bool // any other password is rejected
	decision mqtt.Decision
}

func (*authRule) patterns() []pattern { return nil }

func (a *authRule) evaluate(r *Request) ruleResult {
	if why := a.mismatch(r); why != "" {
		return ruleResult{mqtt.Pass, false, why}
	}
	if a.password && !a.secret.Is(r.Secret) {
		if a.only {
			return ruleResult{mqtt.Deny, false, "incorrect password"}
		}
		return ruleResult{mqtt.Pass, false, "the password does not match"}
	}
	return ruleResult{a.decision, false, "first matching rule"}
}

// ledgerACL is a user's own filters, or one of the ACL rules.
type ledgerACL struct {
	criteria
	everything bool           // no filters are given
	filters    []filterAccess // the most specific first
	byTopic    *topicTree     // nil if there are few
}

type filterAccess struct {
	pattern
	access Access
}

func (a *ledgerACL) patterns() []pattern {
	all := make([]pattern, len(a.filters))
	for i, f := range a.filters {
		all[i] = f.pattern
	}
	return all
}

// candidates returns the filters that may apply to a request, in order.
func (a *ledgerACL) candidates(r *Request) []filterAccess {
	if a.byTopic == nil {
		return a.filters
	}
	var some []filterAccess
	for _, i := range a.byTopic.find(r.Topic) {
		some = append(some, a.filters[i])
	}
	return some
}

func (a *ledgerACL) evaluate(r *Request) ruleResult {
	if why := a.mismatch(r); why != "" {
		return ruleResult{mqtt.Pass, false, why}
	}
	if a.everything {
		return ruleResult{mqtt.Allow, false, "matches the client and has no filters"}
	}
	narrower, why := false, "none of its filters covers the topic"
	for _, f := range a.candidates(r) {
		allows := f.access&r.Action.access() != 0
		filter, ok := f.filter(r, allows)
		if !ok {
			continue
		}
		switch relate(filter, r) {
		case covers:
			if allows {
				return ruleResult{mqtt.Allow, narrower, "allowed by the most specific matching filter"}
			}
			return ruleResult{mqtt.Deny, false, "not allowed by the most specific matching filter"}
		case overlaps:
			if narrower = narrower || !allows; narrower {
				why = "denies part of the filter; those messages will not be delivered"
			} else {
				why = "allows only part of the filter"
			}
		case disjoint:
		}
	}
	return ruleResult{mqtt.Pass, narrower, why}
}

func compileLedger(name string, l *Ledger) *ledgerRules {
	var auth []*authRule
	var acl []*ledgerACL
	hasACL, users := l.ACL != nil, make(map[string]bool, len(l.Users))
	for _, user := range slices.Sorted(maps.Keys(l.Users)) {
		u := l.Users[user]
		users[user] = true
		c := newCriteria(fmt.Sprintf("%s users.%s", name, user), "", RString(user), "")
		c.exactUser = true
		switch {
		case u.Disallow:
			auth = append(auth, &authRule{criteria: c, decision: mqtt.Deny})
		case u.Password != "":
			auth = append(auth, &authRule{
				criteria: c, password: true, secret: NewSecret([]byte(u.Password)), only: true, decision: mqtt.Allow,
			})
		}
		hasACL = hasACL || u.ACL != nil
		if len(u.ACL) > 0 {
			c.where += ".acl"
			acl = append(acl, newLedgerACL(c, u.ACL))
		}
	}
	for i, a := range l.Auth {
		rule := &authRule{criteria: newCriteria(fmt.Sprintf("%s auth[%d]", name, i), a.Client, a.Username, a.Remote), decision: mqtt.Deny}
		if a.Allow {
			rule.decision = mqtt.Allow
		}
		if rule.password = a.Password != "" && a.Password != "*"; rule.password {
			rule.secret = NewSecret([]byte(a.Password))
			rule.text = strings.TrimPrefix(rule.text+", a password", ", ")
		}
		auth = append(auth, rule)
	}
	for i, a := range l.ACL {
		c := newCriteria(fmt.Sprintf("%s acl[%d]", name, i), a.Client, a.Username, a.Remote)
		acl = append(acl, newLedgerACL(c, a.Filters))
	}
	return &ledgerRules{users: users, auth: newRules(auth), acl: newRules(acl), hasACL: hasACL}
}

// newLedgerACL uses the filters literally: %c and %u have no meaning in a ledger.
func newLedgerACL(c criteria, filters Filters) *ledgerACL {
	rule := &ledgerACL{criteria: c, everything: filters == nil}
	for filter, access := range filters {
		rule.filters = append(rule.filters, filterAccess{pattern{text: string(filter)}, access})
	}
	rule.sort()
	return rule
}

// sort orders the filters so that the first one that covers a topic is the most specific.
func (a *ledgerACL) sort() {
	slices.SortFunc(a.filters, func(a, b filterAccess) int { return topics.CompareSpecific(a.text, b.text) })
	if len(a.filters) >= manyTopics {
		a.byTopic = new(topicTree)
	}
	var words []string
	if a.text != "" {
		words = append(words, a.text)
	}
	for i := range a.filters {
		f := &a.filters[i]
		words = append(words, f.text+" "+f.access.String())
		if a.byTopic != nil {
			a.byTopic.put(&f.pattern, 0, i)
		}
	}
	a.text = strings.Join(words, ", ")
}

var (
	_ Authenticator = (*LedgerSource)(nil)
	_ Authorizer    = (*LedgerSource)(nil)
	_ Rechecker     = (*LedgerSource)(nil)
	_ Prover        = (*LedgerSource)(nil)
	_ Reloader      = (*LedgerSource)(nil)
	_ Explainer     = (*LedgerSource)(nil)
)
