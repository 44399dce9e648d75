package userdb

import (
	"cmp"
	"context"
	"strings"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/topictemplate"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// What the enforced group denies is reserved: no credential of a tenant can do it, whichever backend has accepted that
// credential, and whether it is used over MQTT or the management API.

// Reservations returns a backend that only denies: to the clients of tenants, what the enforced group denies. It belongs
// before all other backends.
func (db *DB) Reservations() auth.Authorizer { return reservations{db} }

type reservations struct{ db *DB }

func (reservations) Name() string { return sourceName }

func (x reservations) Authorize(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	if r.Client == nil || r.Client.Tenant() == "" {
		return auth.Verdict{NoRules: true}, nil
	}
	q := requestOf(r)
	q.onlyEnforced = true
	d, err := x.db.decideIn(ctx, r.Client, q)
	return auth.Verdict{Decision: d.Result, Rule: d.Rule, Narrower: d.Narrower, NoRules: d.Result == mqtt.Pass}, err
}

// runEnforced is run for Request.onlyEnforced. It never allows.
func (e *evaluation) runEnforced() (Decision, error) {
	d := e.byRules()
	if d.Result != mqtt.Deny {
		d = Decision{Narrower: e.Action == Subscribe && e.narrower(false)}
	}
	return d, cmp.Or(e.settings.err, e.err)
}

// Reserved reports whether the enforced group denies Publish or Receive on any topic that a local topic or filter matches.
// It answers for the management API, which acts for all users and clients of a tenant. So a placeholder matches any name
// in a rule that denies, and none in a rule that allows. If the rules cannot be read, everything is reserved.
func (db *DB) Reserved(action Action, filter string) bool {
	birth, isCertificate := strings.CutPrefix(filter, "$sparkplug/certificates/") // a copy; see package hooks/sparkplug
	if isCertificate && action == Receive && db.Reserved(action, birth) {
		return true
	}
	db.cache.states.RLock()
	defer db.cache.states.RUnlock()
	e := evaluation{Request: &Request{onlyEnforced: true}, settings: db.cache.settings.state}
	for role := range e.owners() {
		for r := range role.rules.candidates("") {
			isInertLiteral := r.Match == Literal && strings.ContainsAny(r.Topic, "+#") && (action == Publish || !r.Allow)
			switch {
			case r.actions&action.covers() == 0, r.ClientID != "", isInertLiteral:
			case r.Allow && r.topic.Syntax == 0 && topics.Covers(r.Topic, filter):
				return false
			case !r.Allow && topics.Overlaps(r.filterForAnyName(), filter):
				return true
			}
		}
	}
	return e.settings.err != nil || e.err != nil
}

// filterForAnyName returns the rule's filter, with + for each level that has a placeholder.
func (r *rule) filterForAnyName() string {
	if r.topic.Syntax == 0 {
		return r.Topic
	}
	const mark = "\uffff"
	filter, _ := r.topic.Expand(topictemplate.Verbatim, &topictemplate.Values{Username: mark, ClientID: mark})
	var levels []string
	for level := range strings.SplitSeq(filter, "/") { //arch:ok a rule's template, which is not yet a filter
		if strings.Contains(level, mark) {
			level = "+"
		}
		levels = append(levels, level)
	}
	return strings.Join(levels, "/")
}
