package userdb

import (
	"context"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/mqtt"
)

const sourceName = "user database"

// binding is a client's reference to its user, which keeps that in the cache. It is immutable.
type binding struct {
	user *node
	hash string // that the client's password has matched, if any

	tried string // the hash that the password is being compared with, while the user has two
}

// Detach keeps the delayed messages of a client from holding its user in memory.
func (*binding) Detach() any { return nil }

// bind returns the binding of a client, and creates it if necessary. cl may be nil.
func (db *DB) bind(cl *mqtt.Client, username string) (*binding, error) {
	if cl != nil {
		if b, ok := cl.Value(db).(*binding); ok && b.user.key[1:] == username {
			return b, nil
		}
	}
	n, err := db.node(userPrefix + username)
	if err != nil {
		return nil, err
	}
	b := &binding{user: n}
	if cl != nil {
		cl.SetValue(db, b)
	}
	return b, nil
}

// userOf returns the binding of a client and the current state of its user. cl may be nil.
func (db *DB) userOf(cl *mqtt.Client, username string) (*binding, *state, error) {
	b, err := db.bind(cl, username)
	if err != nil {
		return nil, nil, err
	}
	s := db.cache.stateOf(b.user)
	return b, s, s.err
}

// Name returns the name of the backend.
func (*DB) Name() string { return sourceName }

// Authorize decides by the rules and defaults. It never reports that there are no rules, so an empty database
// allows nothing.
func (db *DB) Authorize(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	d, err := db.decideIn(ctx, r.Client, requestOf(r))
	return auth.Verdict{Decision: d.Result, Rule: d.Rule, Narrower: d.Narrower}, err
}

// DecideUnsubscribe decides on removing the subscription in r.
func (db *DB) DecideUnsubscribe(ctx context.Context, r *auth.Request) (Decision, error) {
	q := requestOf(r)
	q.Action = Unsubscribe
	return db.decideIn(ctx, r.Client, q)
}

// Explain lists the rules that Authorize evaluates.
func (db *DB) Explain(r *auth.Request) []auth.Step {
	d, err := db.decide(r.Client, requestOf(r), true)
	if err != nil {
		return []auth.Step{{Rule: sourceName, Decision: mqtt.Deny, Why: err.Error()}}
	}
	return d.Steps
}

// Restrictions returns a backend that only denies: everything to disabled and expired users, and publishing to
// read-only users. It belongs before any backend that precedes the database.
func (db *DB) Restrictions() auth.Authorizer { return restrictions{db} }

type restrictions struct{ db *DB }

func (restrictions) Name() string { return sourceName }

func (x restrictions) Authorize(ctx context.Context, r *auth.Request) (auth.Verdict, error) {
	_, s, err := x.db.userOf(r.Client, r.Username)
	if tx := unsavedIn(ctx); tx != nil {
		s, err = tx.state(userPrefix + r.Username)
	}
	if err != nil {
		return auth.Verdict{}, err
	}
	if why := s.restrictionOf(requestOf(r)); why != "" && !r.OtherUser {
		return auth.Verdict{Decision: mqtt.Deny, Rule: describe(s.key) + " " + why}, nil
	}
	return auth.Verdict{NoRules: true}, nil
}

var (
	_ auth.Authorizer = (*DB)(nil)
	_ auth.Explainer  = (*DB)(nil)
	_ auth.Notifier   = (*DB)(nil)
	_ mqtt.Detacher   = (*binding)(nil)
)
