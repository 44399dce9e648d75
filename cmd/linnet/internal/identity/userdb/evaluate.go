package userdb

import (
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// Request is something that a client wants to do. Its Topic has no prefix other than $share.
type Request struct {
	Username string // "" for an anonymous client
	ClientID string
	Action   Action // Publish, Subscribe, Receive or Unsubscribe
	Topic    string

	share     string // the $share prefix, once splitShare has removed it from Topic
	tenant    string // of the client, if it has one
	otherUser bool   // see auth.Request
	// onlyEnforced limits the decision to the rules of the enforced group, whoever the user is.
	onlyEnforced bool
}

// Decision is the database's answer to a Request.
type Decision struct {
	// Result is Pass if neither a rule nor a default decides. The request is then denied, unless another
	// backend allows it.
	Result mqtt.Decision
	// Rule names what decided, such as `role "sensors", rule 2`.
	Rule string
	// Explicit reports that a rule decided, as opposed to a default.
	Explicit bool
	// UnknownUser reports that nothing has decided, and that the defaults do not apply to the user.
	UnknownUser bool
	// Narrower reports that some of the messages that match a subscription may not be delivered.
	Narrower bool
	// Steps lists what was evaluated. Only Try sets it.
	Steps []auth.Step
}

// Decide returns the decision for a client. It does not read the store if the client is connected.
func (db *DB) Decide(cl *mqtt.Client, action Action, topic string) (Decision, error) {
	q := &Request{Username: cl.Username(), ClientID: cl.LocalID(), Action: action, Topic: topic}
	q.splitShare()
	return db.decide(cl, q, false)
}

// AllowedByRule reports whether a rule of the database allows a client an action. Defaults and other backends do
// not count.
func (db *DB) AllowedByRule(cl *mqtt.Client, action Action, topic string) (bool, error) {
	d, err := db.Decide(cl, action, topic)
	return err == nil && d.Result == mqtt.Allow && d.Explicit, err
}

// Try decides a request as if the changes that f makes were committed, and explains the decision. Nothing is
// stored. f may be nil.
func (db *DB) Try(q Request, f func(*Tx) error) (Decision, error) {
	if err := q.validate(); err != nil {
		return Decision{}, err
	}
	tx := db.newTx(db.Stats().Version + 1)
	if f != nil {
		if err := f(tx); err != nil {
			return Decision{}, err
		}
	}
	q.splitShare()
	return tx.decide(&q, true)
}

// decide evaluates a request with the transaction's changes.
func (tx *Tx) decide(q *Request, explain bool) (Decision, error) {
	settings, err := tx.node(settingsKey)
	if err != nil {
		return Decision{}, err
	}
	user, err := tx.node(userPrefix + q.Username)
	if err != nil {
		return Decision{}, err
	}
	e := evaluation{Request: q, user: user.state, settings: settings.state, private: *tx.db.private.Load(), explain: explain}
	return e.run()
}

// node builds a node outside the cache, with the transaction's changes.
func (tx *Tx) node(key string) (*node, error) {
	if n := tx.nodes[key]; n != nil {
		return n, nil
	}
	raw, err := tx.get(key)
	if err != nil {
		return nil, err
	}
	s, err := newState(key, raw, tx.node)
	n := &node{key, s}
	if tx.nodes != nil && err == nil {
		if len(tx.nodes) >= maximumPreviewNodes {
			clear(tx.nodes)
		}
		tx.nodes[key] = n
	}
	return n, err
}

func (q *Request) splitShare() {
	if q.Action == Subscribe || q.Action == Unsubscribe {
		parsed := topics.SharePrefix.ParseFilter(q.Topic)
		q.share, q.Topic = parsed.Prefix, parsed.Topic
	}
}

func (q *Request) validate() error {
	valid := topics.ValidFilter
	switch q.Action {
	case Publish, Receive:
		valid = topics.ValidName
	case Subscribe, Unsubscribe:
	default:
		return invalid("action", "unknown action %.100q; use publish, subscribe, receive or unsubscribe", q.Action)
	}
	if err := valid(q.Topic); err != nil {
		return invalid("topic", "%.100q: %v", q.Topic, err)
	}
	return nil
}

// decide evaluates a request with the cache. cl may be nil.
func (db *DB) decide(cl *mqtt.Client, q *Request, explain bool) (Decision, error) {
	b, err := db.bind(cl, q.Username)
	if err != nil {
		return Decision{}, err
	}
	db.cache.states.RLock()
	defer db.cache.states.RUnlock()
	e := evaluation{Request: q, user: b.user.state, settings: db.cache.settings.state, private: *db.private.Load(), explain: explain}
	return e.run()
}

// evaluation decides one request. The states that it can reach must not change meanwhile.
type evaluation struct {
	*Request
	user, settings *state
	private        auth.Private
	explain        bool

	steps []auth.Step
	err   error // of an object that cannot be read
}

func (e *evaluation) run() (Decision, error) {
	if e.onlyEnforced {
		return e.runEnforced()
	}
	for _, s := range [...]*state{e.user, e.settings} {
		if s.err != nil {
			return Decision{}, s.err
		}
	}
	if e.otherUser && e.user.record != nil {
		e.conclude(mqtt.Pass, describe(e.user.key), "it is a different user with the same name")
		e.user = &state{key: e.user.key}
	}
	var d Decision
	if why := e.user.restrictionOf(e.Request); why != "" {
		d = e.conclude(mqtt.Deny, describe(e.user.key)+" "+why, "it applies regardless of the rules")
	} else if d = e.byRules(); d.Result == mqtt.Pass {
		d = e.byDefault()
		d.UnknownUser = !e.hasDefaults()
	}
	if e.share != "" && e.Action == Subscribe && d.Result == mqtt.Pass && e.decidesPlain() {
		d = e.conclude(mqtt.Deny, "no rule allows the filter with its $share prefix", "the rule for the plain filter does not cover it")
	}
	if e.Action == Subscribe && d.Result != mqtt.Deny {
		d.Narrower = e.narrower(d.Result == mqtt.Allow)
	}
	if e.err != nil {
		return Decision{}, e.err
	}
	d.Steps = e.steps
	return d, nil
}

// decidesPlain reports whether a rule decides on the filter without its $share prefix. The prefix must then not be a
// way to get another backend's answer.
func (e *evaluation) decidesPlain() bool {
	plain := evaluation{Request: new(*e.Request), user: e.user, settings: e.settings}
	plain.share = ""
	return plain.byRules().Result != mqtt.Pass
}

// restriction returns why a user may not do something regardless of the rules, or "".
func (s *state) restriction(action Action) string {
	switch {
	case s.record == nil:
		return ""
	case s.Disabled:
		return "is disabled"
	case !s.Expires.IsZero() && !time.Now().Before(s.Expires):
		return "expired at " + s.Expires.Format(time.RFC3339)
	case s.ReadOnly && action == Publish:
		return "is read-only"
	}
	return ""
}

// restrictionOf is restriction for a client's request. The sessions of a user who has moved stay in the former tenant,
// where the rules that the new tenant writes must have no effect.
func (s *state) restrictionOf(q *Request) string {
	if q.tenant != "" && s.hasTenant() && s.Tenant != q.tenant {
		return "belongs to another tenant"
	}
	return s.restriction(q.Action)
}

// owners returns the user and the roles whose rules apply, in the order of evaluation.
func (e *evaluation) owners() iter.Seq[*state] {
	return func(yield func(*state) bool) {
		if e.onlyEnforced {
			e.follow(e.settings.enforced, yield)
			return
		}
		_ = (!e.user.hasTenant() || e.follow(e.settings.enforced, yield)) &&
			(e.user.record == nil || yield(e.user)) && e.follow(e.user.roles, yield) && e.follow(e.user.groups, yield) &&
			(e.Username != "" || e.follow(e.settings.anonymous, yield)) && e.follow(e.settings.common, yield)
	}
}

// follow yields the roles that edges lead to, directly or through a group.
func (e *evaluation) follow(edges []edge, yield func(*state) bool) (more bool) {
	for _, edge := range edges {
		switch s := edge.target(); {
		case s == nil:
		case s.err != nil:
			e.err = s.err
			return false
		case s.key[:1] == groupPrefix:
			if !e.follow(s.roles, yield) {
				return false
			}
		case !yield(s):
			return false
		}
	}
	return true
}

// byRules returns the decision of the first rule that matches.
func (e *evaluation) byRules() Decision {
	action, name := e.Action.covers()&^receiving, "" // name is what the index can look up
	if e.Action == Receive {
		action = receiving
	}
	if action&(publishing|receiving) != 0 && !e.explain {
		name = e.Topic
	}
	for owner := range e.owners() {
		if owner.DenyWildcards && action == subscribing && strings.ContainsAny(e.Topic, "+#") {
			return e.conclude(mqtt.Deny, describe(owner.key), "it denies subscriptions with wildcards")
		}
		for r := range owner.rules.candidates(name) {
			if r.actions&action == 0 {
				e.note(r, mqtt.Pass, "applies to a different action")
				continue
			}
			matches, why := r.matches(e.Request, action)
			if !matches {
				e.note(r, mqtt.Pass, why)
				continue
			}
			d := Decision{Result: mqtt.Deny, Rule: r.where, Explicit: true}
			if r.Allow {
				d.Result = mqtt.Allow
			}
			e.note(r, d.Result, why)
			return d
		}
	}
	return Decision{}
}

// byDefault decides a request that no rule matches.
func (e *evaluation) byDefault() Decision {
	if !e.hasDefaults() {
		return e.conclude(mqtt.Pass, "", "it has no such user")
	}
	defaults, allowed := e.settings.Defaults, false
	switch e.Action {
	case Publish:
		allowed = defaults.Publish
	case Subscribe:
		allowed = defaults.Subscribe && e.private.WithoutRules(auth.Subscribe, e.Topic).Decision == mqtt.Allow
	case Receive:
		allowed = defaults.Receive && (defaults.Subscribe || e.subscribable()) && e.private.WithoutRules(auth.Receive, e.Topic).Decision == mqtt.Allow
	default:
		allowed = defaults.Unsubscribe
	}
	if !allowed || isControl(e.Topic) {
		return e.conclude(mqtt.Pass, "", "no rule matches, and the defaults do not allow it")
	}
	return e.conclude(mqtt.Allow, "the user database's default", "no rule matches")
}

func (e *evaluation) hasDefaults() bool { return e.user.record != nil || e.Username == "" }

func isControl(topic string) bool { return strings.HasPrefix(topic, "$CONTROL") }

// subscribable reports whether a rule allows some subscription that matches the topic.
func (e *evaluation) subscribable() bool {
	for owner := range e.owners() {
		for r := range owner.rules.candidates(e.Topic) {
			if !r.Allow || r.actions&subscribing == 0 {
				continue
			}
			if filter, ok := r.filter(e.Request); ok && (topics.Match(filter, e.Topic) || r.seesShare() && matchesShared(filter, e.Topic)) {
				return true
			}
		}
	}
	return false
}

// narrower reports whether the deliveries to a subscription must be checked one by one. If the database has
// not allowed the subscription, another backend may, and only the deny rules matter.
func (e *evaluation) narrower(allowed bool) bool {
	for owner := range e.owners() {
		for r := range owner.rules.candidates("") {
			if r.actions&receiving == 0 {
				continue
			}
			switch filter, ok := r.filter(e.Request); {
			case !ok:
			case r.Allow && topics.Covers(filter, e.Topic):
				return false
			case !r.Allow && topics.Overlaps(filter, e.Topic):
				return true
			}
		}
	}
	if !allowed {
		return false
	}
	private := e.private.WithoutRules(auth.Subscribe, e.Topic)
	return !e.hasDefaults() || !e.settings.Defaults.Receive || isControl(e.Topic) || private.Decision != mqtt.Allow || private.Narrower
}

func (e *evaluation) note(r *rule, d mqtt.Decision, why string) {
	if e.explain {
		e.steps = append(e.steps, auth.Step{Rule: r.where, Text: r.String(), Decision: d, Why: why})
	}
}

// conclude returns a decision that no rule has made.
func (e *evaluation) conclude(d mqtt.Decision, by, why string) Decision {
	if e.explain {
		step := auth.Step{Rule: by, Decision: d, Why: why}
		if by == "" {
			step.Rule = sourceName
		}
		e.steps = append(e.steps, step)
	}
	return Decision{Result: d, Rule: by}
}

// requestOf converts a request of the auth package.
func requestOf(r *auth.Request) *Request {
	action := [...]Action{auth.Publish: Publish, auth.Subscribe: Subscribe, auth.Receive: Receive}[r.Action]
	q := &Request{Username: r.Username, ClientID: r.ClientID, Action: action, Topic: r.Topic, share: r.Share, otherUser: r.OtherUser}
	if r.Client != nil {
		q.tenant = r.Client.Tenant()
	}
	return q
}

// refusal returns why a user may not connect regardless of the credentials, or "".
func (s *state) refusal(clientID string) string {
	if why := s.restriction(""); why != "" {
		return describe(s.key) + " " + why
	}
	if s.record != nil && s.ClientID != "" && s.ClientID != clientID {
		return fmt.Sprintf("%s may connect only with the client ID %.200q", describe(s.key), s.ClientID)
	}
	return ""
}
