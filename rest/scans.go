package rest

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// scanLimiter serializes listings that visit every session, so that together they use at most one CPU. On a
// broker with many sessions, identical queries also share one result for a short time.
type scanLimiter struct {
	slot chan struct{} // semaphore with one slot

	mu     sync.Mutex
	shared map[any]*scanResult // keyed by query
}

// scanResult is a result that several requests share. Until the scan has finished, err is errBusy.
type scanResult struct {
	done  chan struct{}
	value any
	err   error
}

const (
	// scanTimeout is how long a listing waits for the semaphore.
	scanTimeout = 5 * time.Second
	// manySessions is the session count from which results are shared, and sharedFor is their maximum age.
	// With fewer sessions, every result is fresh.
	manySessions = 10_000
	sharedFor    = time.Second
	// maximumShared limits the cached results. Each is a page of at most 1000 entries.
	maximumShared = 32
)

var errBusy = errors.New("too many listings that look at every session are under way")

func newScanLimiter() *scanLimiter {
	return &scanLimiter{slot: make(chan struct{}, 1), shared: make(map[any]*scanResult)}
}

// acquire waits for the semaphore, and returns the function that releases it. ok is false if the wait timed
// out or ctx is done.
func (l *scanLimiter) acquire(ctx context.Context) (done func(), ok bool) {
	done = func() { <-l.slot }
	timer := time.NewTimer(scanTimeout)
	defer timer.Stop()
	select {
	case l.slot <- struct{}{}:
		return done, true
	case <-ctx.Done():
	case <-timer.C:
	}
	return nil, false
}

// runScan runs a query under the limiter. If share is true, queries with the same key share a result, so the
// caller must not modify it.
func runScan[T any](ctx context.Context, l *scanLimiter, key any, share bool, query func() (T, error)) (T, error) {
	if !share {
		return runExclusive(ctx, l, query)
	}
	result, first := l.join(key)
	if first {
		func() {
			defer l.finish(key, result)
			// Other requests wait for this scan too, so it is not canceled with this request.
			result.value, result.err = runExclusive(context.WithoutCancel(ctx), l, query)
		}()
	}
	select {
	case <-result.done:
	case <-ctx.Done():
		var none T
		return none, errBusy
	}
	answer, _ := result.value.(T) // all results for a key have the same type
	return answer, result.err
}

func runExclusive[T any](ctx context.Context, l *scanLimiter, query func() (T, error)) (T, error) {
	done, ok := l.acquire(ctx)
	if !ok {
		var none T
		return none, errBusy
	}
	defer done()
	return query()
}

// join returns the shared result for a key; first reports whether the caller must run the scan.
func (l *scanLimiter) join(key any) (result *scanResult, first bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if result = l.shared[key]; result != nil {
		return result, false
	}
	result = &scanResult{done: make(chan struct{}), err: errBusy}
	if len(l.shared) < maximumShared {
		l.shared[key] = result
	}
	return result, true
}

// finish wakes the waiters. It drops the result after sharedFor, or immediately if it is an error.
func (l *scanLimiter) finish(key any, result *scanResult) {
	close(result.done)
	if result.err != nil {
		l.forget(key, result)
		return
	}
	time.AfterFunc(sharedFor, func() { l.forget(key, result) })
}

func (l *scanLimiter) forget(key any, result *scanResult) {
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

// sessions lists sessions, under the limiter if the query visits all of them.
func (h *Handler) sessions(ctx context.Context, q mqtt.SessionQuery) (mqtt.SessionPage, error) {
	query := func() (mqtt.SessionPage, error) { return h.server.Sessions(q) }
	if q.Order == mqtt.SessionsAnyOrder && q.Search == "" && q.Username == "" && q.Listener == "" && q.Connected == nil && !q.Network.IsValid() {
		return query()
	}
	key := sessionKey{query: q}
	if q.Connected != nil {
		key.query.Connected, key.connected = nil, strconv.FormatBool(*q.Connected)
	}
	return runScan(ctx, h.scans, key, h.server.SessionCount() >= manySessions, query)
}

// subscriptions lists subscriptions, under the limiter unless they belong to one client.
func (h *Handler) subscriptions(ctx context.Context, q mqtt.SubscriptionQuery) (mqtt.SubscriptionPage, error) {
	query := func() (mqtt.SubscriptionPage, error) { return h.server.Subscriptions(q) }
	if q.ClientID != "" {
		return query()
	}
	return runScan(ctx, h.scans, q, h.server.SessionCount() >= manySessions, query)
}

// listingStatus returns the HTTP status for a failed listing on the compatibility routes.
func listingStatus(err error) int {
	if errors.Is(err, errBusy) {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}
