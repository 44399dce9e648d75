package userdb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/topictemplate"
)

// Reviewer knows the broker's listeners and its other backends, which determine the effect of a change to a user.
type Reviewer interface {
	// RefusesOlderCertificates reports whether a new user without a login method gets CertificatesFrom.
	RefusesOlderCertificates(u *User) bool
	// MustStayDisabled returns why deleting a user would let its clients in with more access, or "".
	MustStayDisabled(u *User) string
	// Review returns warnings about a change. previous is nil for a new user, and next for a deleted one. If bulk is
	// set, it must not query the network.
	Review(previous, next *User, bulk bool) []string
	// BeforeRemoval is called before a commit that deletes users or moves them out of their tenant, and can make it fail.
	// finish is called with the outcome before any other change, and is followed by a recheck.
	BeforeRemoval(ctx context.Context, deleted, moved []*User) (finish func(committed bool), err error)
}

// maximumWarnings bounds the warnings of a transaction, which are sent in HTTP headers.
const maximumWarnings = 6

// Warnf records that a change may not have the intended effect.
func (tx *Tx) Warnf(format string, args ...any) {
	if len(tx.warnings) == maximumWarnings {
		tx.omitted++
		return
	}
	tx.warnings = append(tx.warnings, fmt.Sprintf(format, args...))
}

// Warnings returns the warnings about the changes so far. A commit also logs them.
func (tx *Tx) Warnings() []string {
	if tx.omitted > 0 {
		return append(slices.Clip(tx.warnings), fmt.Sprintf("further warnings omitted: %d", tx.omitted))
	}
	return tx.warnings
}

func (tx *Tx) logWarnings() {
	if tx.warnings != nil {
		tx.db.log.Warn("a change to the user database may not work as intended", "warnings", tx.Warnings())
	}
}

// complete fills in what a write leaves to the database. previous may be nil.
func (tx *Tx) complete(key string, previous, r *record) {
	tx.normalizeRules(previous, r)
	if key[:1] != userPrefix {
		return
	}
	if previous != nil {
		r.LoginMethod, r.Certificates = cmp.Or(r.LoginMethod, previous.LoginMethod), previous.Certificates
	}
	switch {
	case r.LoginMethod != "":
		r.CertificatesFrom = time.Time{}
	case !r.CertificatesFrom.IsZero():
	case previous != nil:
		r.CertificatesFrom = previous.CertificatesFrom
	case tx.db.reviewer != nil && tx.db.reviewer.RefusesOlderCertificates(r.user(key[1:])):
		r.CertificatesFrom = time.Now().UTC().Truncate(time.Second) //arch:ok a stored date
	}
}

// normalizeRules rewrites ${username} and ${clientid} in new allow rules. Earlier releases stored them as plain text,
// and such a rule must not become wider when its owner is edited, or is exported and imported.
func (tx *Tx) normalizeRules(previous, r *record) {
	for i, rule := range r.Rules {
		if !rule.Allow || rule.Match != Pattern || tx.run != nil || !strings.Contains(rule.Topic, "${") {
			continue
		}
		if previous == nil || !slices.ContainsFunc(previous.Rules, func(old Rule) bool { return old.Allow && old.Topic == rule.Topic }) {
			r.Rules[i].Topic = topictemplate.ToPercent(rule.Topic)
		}
	}
}

// review collects the warnings about a record that was written. previous may be nil.
func (tx *Tx) review(key string, previous, r *record) {
	for i := range r.Rules {
		if warning := r.Rules[i].warning(); warning != "" {
			tx.Warnf("%s, rule %d %.400s", describe(key), i+1, warning)
		}
	}
	if !tx.bulk && tx.run == nil {
		tx.reviewShadowed(key, previous, r)
	}
	if key[:1] != userPrefix || tx.db.reviewer == nil || tx.unsaved {
		return
	}
	var before *User
	if previous != nil {
		before = previous.user(key[1:])
		if before.Tenant != "" && before.Tenant != r.Tenant {
			tx.movedUsers = append(tx.movedUsers, &User{Name: before.Name, Tenant: before.Tenant, Version: before.Version})
		}
	}
	tx.reviewUser(key, before, r.user(key[1:]))
}

// maximumReviewedRules bounds the quadratic work of reviewShadowed.
const maximumReviewedRules = 1000

// reviewShadowed warns about the deny rules that an earlier allow rule makes unreachable, if the rules have changed.
func (tx *Tx) reviewShadowed(key string, previous, r *record) {
	if len(r.Rules) > maximumReviewedRules || previous != nil && slices.Equal(previous.Rules, r.Rules) {
		return
	}
	for i := range r.Rules {
		if deny := &r.Rules[i]; !deny.Allow {
			if j := slices.IndexFunc(r.Rules[:i], deny.isShadowedBy); j >= 0 {
				tx.Warnf("%s, rule %d (%.200s) has no effect, because rule %d (%.200s) matches first; move it before that rule", describe(key), i+1, *deny, j+1, r.Rules[j])
			}
		}
	}
}

// reviewName warns if a username cannot replace the %u in an allow rule of the user or its roles.
func (tx *Tx) reviewName(u *User) {
	if !strings.ContainsAny(u.Name, "/+#") {
		return
	}
	rules, roles := slices.Clone(u.Rules), slices.Clone(u.Roles)
	for _, link := range u.Groups {
		if g, err := tx.Group(link.Name); err == nil { // the write has checked the links
			roles = append(roles, g.Roles...)
		}
	}
	for _, link := range roles {
		if role, err := tx.Role(link.Name); err == nil {
			rules = append(rules, role.Rules...)
		}
	}
	if i := slices.IndexFunc(rules, func(r Rule) bool { return r.Allow && r.Match != Literal && strings.Contains(r.Topic, "%u") }); i >= 0 {
		tx.Warnf("user %.200q has / + or # in its name, so the rule %.200q does not apply to it; use another name, or a rule with the whole topic", u.Name, rules[i].String())
	}
}

func (tx *Tx) reviewUser(key string, previous, next *User) {
	for _, warning := range tx.db.reviewer.Review(previous, next, tx.bulk || tx.run != nil) {
		tx.Warnf("%s %s", describe(key), warning)
	}
}

// reviewDeletion returns the record to store instead of deleting one, or nil.
func (tx *Tx) reviewDeletion(key string, raw []byte) *record {
	r, _ := decode(key, raw) // a damaged record can be deleted
	if r == nil || key[:1] != userPrefix || tx.db.reviewer == nil {
		return nil
	}
	u := r.user(key[1:])
	tx.deletedUsers = append(tx.deletedUsers, u)
	if why := tx.db.reviewer.MustStayDisabled(u); why != "" {
		tx.Warnf("%s was removed from its tenant, but remains as a disabled user: %s", describe(key), why)
		return &record{Disabled: true, Description: "Deleted from a tenant, but " + why}
	}
	tx.reviewUser(key, u, nil)
	return nil
}

// PrepareExport makes a user's login method explicit if an import would otherwise give it the default for new users.
func (db *DB) PrepareExport(u *User) {
	acceptsAll := u.LoginMethod == "" && u.CertificatesFrom.IsZero()
	if acceptsAll && db.reviewer != nil && db.reviewer.RefusesOlderCertificates(u) {
		u.LoginMethod = AnyMethod
	}
}
