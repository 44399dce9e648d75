// Package scan limits the CPU time of listings that visit every session, subscription or retained
// message. They run one at a time, and on a large broker identical queries share a result.
//
// It knows nothing about HTTP. The routes of /api/v1 and the compatibility routes use one Limiter.
package scan

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// Limiter serializes listings that visit every session, so that together they use at most one CPU. On a
// broker with many sessions, identical queries also share one result for a short time.
type Limiter struct {
	server *mqtt.Server
	slot   chan struct{} // semaphore with one slot

	mu      sync.Mutex
	shared  map[any]*sharedResult // keyed by query
	changed time.Time             // scans that began earlier may lack the last change
}

// sharedResult is a result that several requests share. Until the scan has finished, err is ErrBusy.
type sharedResult struct {
	done  chan struct{}
	value any
	err   error

	began, finished time.Time // guarded by Limiter.mu
}

const (
	// Timeout is how long a listing waits for the semaphore.
	Timeout = 5 * time.Second
	// ManySessions is the session count from which results are shared, and SharedFor is the shortest time for that.
	// With fewer sessions, every result is fresh.
	ManySessions = 10_000
	SharedFor    = time.Second
	// MaximumShared limits the cached results. Each is a page of at most 1000 entries, or a list of client IDs.
	MaximumShared = 32
)

// MaximumAge returns how long the result of a scan is reused. It grows with the sessions, as the cost of a scan does, so
// that an open dashboard does not keep a core busy. For a million it is 20 seconds.
func MaximumAge(sessions int) time.Duration {
	return max(SharedFor, time.Duration(sessions)*20*time.Microsecond)
}

// ErrBusy is returned by a listing that could not start within Timeout.
var ErrBusy = errors.New("too many listings that scan all sessions are in progress")

// NewLimiter returns a Limiter for the listings of a server.
func NewLimiter(server *mqtt.Server) *Limiter {
	return &Limiter{server: server, slot: make(chan struct{}, 1), shared: make(map[any]*sharedResult)}
}

// Acquire waits for the semaphore, and returns the function that releases it. ok is false if the wait timed
// out or ctx is done.
func (l *Limiter) Acquire(ctx context.Context) (done func(), ok bool) {
	done = func() { <-l.slot }
	timer := time.NewTimer(Timeout)
	defer timer.Stop()
	select {
	case l.slot <- struct{}{}:
		return done, true
	case <-ctx.Done():
	case <-timer.C:
	}
	return nil, false
}

// Run runs a query under the limiter. If share is true, queries with the same key share a result, so the
// caller must not modify it.
func Run[T any](ctx context.Context, l *Limiter, key any, share bool, query func() (T, error)) (T, error) {
	if !share {
		return runExclusive(ctx, l, query)
	}
	return runShared(ctx, l, key, MaximumAge(l.server.SessionCount()), query)
}

// RunOver is like Run for a query that visits a number of entries other than sessions.
func RunOver[T any](ctx context.Context, l *Limiter, key any, entries int, query func() (T, error)) (T, error) {
	if entries < ManySessions {
		return runExclusive(ctx, l, query)
	}
	return runShared(ctx, l, key, MaximumAge(entries), query)
}

func runShared[T any](ctx context.Context, l *Limiter, key any, age time.Duration, query func() (T, error)) (T, error) {
	result, first := l.join(key)
	if first {
		func() {
			defer l.finish(key, result, age)
			// Other requests wait for this scan too, so it is not canceled with this request.
			result.value, result.err = runExclusive(context.WithoutCancel(ctx), l, query)
		}()
	}
	select {
	case <-result.done:
	case <-ctx.Done():
		var none T
		return none, ErrBusy
	}
	answer, _ := result.value.(T) // all results for a key have the same type
	return answer, result.err
}

func runExclusive[T any](ctx context.Context, l *Limiter, query func() (T, error)) (T, error) {
	done, ok := l.Acquire(ctx)
	if !ok {
		var none T
		return none, ErrBusy
	}
	defer done()
	return query()
}

// RecordChange is called after a request that may have changed sessions. Results that may lack the change are then shared
// only for SharedFor. That includes scans in the next second, because a disconnect finishes after its request.
func (l *Limiter) RecordChange() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changed = time.Now().Add(time.Second)
}

// isOutdated reports whether a change has ended the sharing of a result. l.mu is held.
func (l *Limiter) isOutdated(r *sharedResult) bool {
	return r.began.Before(l.changed) && !r.finished.IsZero() && time.Since(r.finished) >= SharedFor
}

// join returns the shared result for a key; first reports whether the caller must run the scan.
func (l *Limiter) join(key any) (result *sharedResult, first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if result = l.shared[key]; result != nil && !l.isOutdated(result) {
		return result, false
	}
	delete(l.shared, key)
	result = &sharedResult{done: make(chan struct{}), err: ErrBusy, began: time.Now()}
	if len(l.shared) < MaximumShared {
		l.shared[key] = result
	}
	return result, true
}

// finish wakes the waiters. It drops the result at the given age, or immediately if it is an error.
func (l *Limiter) finish(key any, result *sharedResult, age time.Duration) {
	close(result.done)
	if result.err != nil {
		l.forget(key, result)
		return
	}
	l.mu.Lock()
	result.finished = time.Now()
	l.mu.Unlock()
	time.AfterFunc(age, func() { l.forget(key, result) })
}

func (l *Limiter) forget(key any, result *sharedResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shared[key] == result {
		delete(l.shared, key)
	}
}

// sessionKey is a SessionQuery that compares by value.
type sessionKey struct {
	query     mqtt.SessionQuery // without Connected, a pointer
	connected string
}

// Sessions lists sessions, under the limiter if the query visits all of them.
func (l *Limiter) Sessions(ctx context.Context, q mqtt.SessionQuery) (mqtt.SessionPage, error) {
	query := func() (mqtt.SessionPage, error) { return l.server.Sessions(q) }
	if q.Order == mqtt.SessionsAnyOrder && q.Search == "" && q.Username == "" && q.Listener == "" && q.Tenant == "" && q.Connected == nil && !q.Network.IsValid() {
		return query()
	}
	key := sessionKey{query: q}
	if q.Connected != nil {
		key.query.Connected, key.connected = nil, strconv.FormatBool(*q.Connected)
	}
	return Run(ctx, l, key, l.server.SessionCount() >= ManySessions, query)
}

// Subscriptions lists subscriptions, under the limiter unless they belong to one client.
func (l *Limiter) Subscriptions(ctx context.Context, q mqtt.SubscriptionQuery) (mqtt.SubscriptionPage, error) {
	query := func() (mqtt.SubscriptionPage, error) { return l.server.Subscriptions(q) }
	if q.ClientID != "" {
		return query()
	}
	return Run(ctx, l, q, l.server.SessionCount() >= ManySessions, query)
}

// Shared returns the number of results that are being shared, including unfinished ones.
func (l *Limiter) Shared() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.shared)
}
