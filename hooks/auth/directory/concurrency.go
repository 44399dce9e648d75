package directory

import (
	"context"
	"errors"
	"fmt"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/packets"
)

// concurrentLogins is how many logins query the Backend at a time. When all clients reconnect at once, the
// others wait here, where Options.Timeout does not run. If they waited for the Backend's connections instead,
// they would time out and make it count as unavailable.
const concurrentLogins = 128

var errGaveUp = fmt.Errorf("%w: the login was canceled while queued", packets.ErrServerBusy)

// isLogin reports whether the request is for a client that is waiting for its CONNACK.
func isLogin(r *auth.Request) bool { return r.Client != nil && r.Packet != nil }

// waitContext returns the context that limits the wait for a slot. A client may wait as long as it is
// connected.
func waitContext(ctx context.Context, r *auth.Request) context.Context {
	if isLogin(r) {
		return r.Client.Context()
	}
	return ctx
}

// acquireSlot waits for a slot in a queue. If it succeeds, the caller must call Leave.
func acquireSlot(ctx context.Context, q *ratelimit.Queue, r *auth.Request) error {
	if q.TryTake() || q.Take(ratelimit.SourcePrefix(r.Remote.Addr()), waitContext(ctx, r).Done()) {
		return nil
	}
	return errGaveUp
}

// doOnce runs f once for all callers that arrive while it is running or, for a login, waiting for a slot. One
// caller giving up does not cancel it for the others.
func (s *Source) doOnce(ctx context.Context, key string, r *auth.Request, f func() (*entry, error)) (*entry, error) {
	first := *r // the call may outlive its caller
	for {
		done := s.flights.DoChan(key, func() (any, error) {
			if isLogin(&first) {
				if err := acquireSlot(context.Background(), s.querying, &first); err != nil {
					return nil, err
				}
				defer s.querying.Leave()
			}
			return f()
		})
		got, err := await(ctx, done)
		if err != nil && isLogin(r) {
			got, err = await(r.Client.Context(), done)
		}
		if err != nil {
			return nil, err
		}
		if !errors.Is(got.Err, errGaveUp) || waitContext(ctx, r).Err() != nil { // otherwise it was another caller that gave up
			e, _ := got.Val.(*entry)
			return e, got.Err
		}
	}
}

func await[T any](ctx context.Context, c <-chan T) (got T, err error) {
	select {
	case got = <-c:
		return got, nil
	case <-ctx.Done():
		return got, ctx.Err()
	}
}
