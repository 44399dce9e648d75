package directory

import (
	"context"
	"errors"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

// Decider is a Backend that has no list of a user's permissions, but decides on each topic. It is queried
// when a client publishes or subscribes. Its decisions are cached, and refreshed every Options.Refresh while
// in use, so that deliveries never wait. While it is unavailable, the cached decisions apply. Its Key must
// distinguish clients.
type Decider interface {
	Backend
	// Decide decides whether a client may publish to a topic, or subscribe to a filter and receive all that
	// it matches. Errors are like those of Lookup.
	Decide(ctx context.Context, r *auth.Request) (auth.Verdict, error)
	// Wildcards reports whether it evaluates filters with wildcards as MQTT does. If not, such filters are
	// refused without a query.
	Wildcards() bool
}

// renewals is how many decisions are refreshed concurrently.
const renewals = 8

// decider returns the Backend if it is queried for each topic.
func (s *Source) decider() (Decider, bool) {
	d, ok := s.backend.(Decider)
	return d, ok && !s.o.WithoutRights
}

// decide answers from the cache, or else queries the Backend. The hook may cache the decision only for a
// while: it is notified of changes, but unused decisions are evicted here.
func (s *Source) decide(ctx context.Context, d Decider, e *entry, r *auth.Request) (v auth.Verdict, err error) {
	defer func() { v.Until = time.Now().Add(s.timing.Load().refresh / 4) }()
	q := cacheKey{r.Topic, r.Action}
	if r.Action == auth.Receive {
		v, known := e.decisions.receive(r.Topic)
		switch {
		case known:
			return v, nil
		case r.Client != nil:
			return auth.Verdict{Decision: mqtt.Deny}, errNotCached
		}
		q.action = auth.Subscribe // an operator's query, which may block
	}
	old, known, fresh := e.decisions.use(q, time.Now().Add(-s.timing.Load().refresh))
	if fresh {
		return old, nil
	}
	fetchedAt := time.Now()
	v, err = s.queryTopic(ctx, d, r, q)
	switch {
	case err == nil:
		e.decisions.put(q, v, fetchedAt, false)
	case known:
		return old, nil
	default:
		return auth.Verdict{Decision: mqtt.Deny}, err
	}
	return v, nil
}

// queryTopic queries the Decider, unless it is known to be unavailable. The refresher detects when it is
// back.
func (s *Source) queryTopic(ctx context.Context, d Decider, r *auth.Request, q cacheKey) (v auth.Verdict, err error) {
	if q.action == auth.Subscribe && !d.Wildcards() && strings.ContainsAny(q.topic, "+#") {
		return auth.Verdict{Rule: s.o.Name + " without wildcards"}, nil
	}
	if err := s.health.outage(); err != nil && s.server.Load() != nil {
		return v, err
	}
	about := auth.Request{
		ClientID: r.ClientID, Username: r.Username, Remote: r.Remote, Listener: r.Listener, Certificate: r.Certificate,
		Action: q.action, Topic: q.topic,
	}
	err = s.query(ctx, func(ctx context.Context) (err error) {
		v, err = d.Decide(ctx, &about)
		return err
	})
	return v, err
}

// renewAll refreshes the decisions for connected clients that were fetched before due. It fails if the
// Backend is unavailable.
func (s *Source) renewAll(ctx context.Context, connected map[string]*auth.Request, due time.Time) error {
	if _, decides := s.decider(); !decides {
		return nil
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(renewals)
	for key, r := range connected {
		e := s.cached(key)
		if e == nil || e.user == nil || ctx.Err() != nil {
			continue
		}
		held := s.held(e, r)
		for _, q := range e.decisions.due(held, due, time.Now().Add(-s.timing.Load().refresh/2)) {
			group.Go(func() error {
				if err := s.renew(ctx, e.decisions, r, q, held[q]); !errors.Is(err, ErrNoAnswer) {
					return err
				}
				return nil // the cached decision remains
			})
		}
	}
	return group.Wait()
}

// renew refreshes one decision.
func (s *Source) renew(ctx context.Context, cache *decisionCache, r *auth.Request, q cacheKey, held bool) error {
	d, _ := s.decider()
	fetchedAt := time.Now()
	v, err := s.queryTopic(ctx, d, r, q)
	if err == nil && cache.put(q, v, fetchedAt, held) {
		wakeup.Signal(s.changed)
	}
	return err
}

// prefetch fetches the decisions for a client that logs in, whose session may have subscriptions. It returns
// nil if the Backend is not a Decider. If any decision is missing, the client must reconnect, since messages
// that it may not receive would be removed from its queue. Nothing depends on the new decisions yet, so there
// is no change to signal; store compares them with the older ones.
func (s *Source) prefetch(e *entry, r *auth.Request, cleanStart bool) (*decisionCache, error) {
	d, decides := s.decider()
	if !decides {
		return nil, nil
	}
	cache := new(decisionCache)
	if cleanStart {
		return cache, nil
	}
	group, ctx := errgroup.WithContext(context.Background())
	group.SetLimit(renewals)
	for q := range s.held(e, r) {
		group.Go(func() error {
			fetchedAt := time.Now()
			v, err := s.queryTopic(ctx, d, r, q)
			if err == nil {
				cache.put(q, v, fetchedAt, true)
			}
			return err
		})
	}
	return cache, group.Wait()
}

// held returns the cache keys for those subscriptions of a client that its permissions do not decide.
func (s *Source) held(e *entry, r *auth.Request) map[cacheKey]bool {
	all := map[cacheKey]bool{}
	server := s.server.Load()
	if server == nil {
		return all
	}
	var ns *mqtt.Namespace
	if r.Client != nil {
		ns = r.Client.Namespace()
	}
	for full := range auth.FiltersOf(server, ns.FullID(r.ClientID)) {
		filter := strings.TrimPrefix(full, ns.HiddenPrefix())
		about := &auth.Request{ClientID: r.ClientID, Username: r.Username, Action: auth.Subscribe, Topic: filter}
		if e.rules.Authorize(about).Decision == mqtt.Pass {
			all[cacheKey{filter, auth.Subscribe}] = true
		}
	}
	return all
}
