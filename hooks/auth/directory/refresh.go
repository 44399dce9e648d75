package directory

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
)

var (
	_ mqtt.Attacher = (*Source)(nil)
	_ mqtt.Stopper  = (*Source)(nil)
)

// Attach receives the server whose clients' data is to be refreshed.
func (s *Source) Attach(server *mqtt.Server) {
	if s.server.Swap(server) != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = cancel
	s.refresher.Go(func() { s.run(ctx) })
}

// Stop stops refreshing and closes the Backend.
func (s *Source) Stop() error {
	if s.stop != nil {
		s.stop()
		s.refresher.Wait()
	}
	return s.backend.Close()
}

// run is started by Attach and stopped by Stop. It pings the Backend at the start, after a failed query, and
// every second while it is unavailable.
func (s *Source) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		all := false
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
			s.notify()
			continue
		case <-s.wake:
			all = true
		case <-s.pingNow:
		case <-timer.C:
		}
		began, interval := time.Now(), s.timing.Load().refresh/2
		if s.refresh(ctx, all) {
			timer.Reset(time.Until(began.Add(interval)))
		} else {
			timer.Reset(min(interval, retryInterval))
		}
	}
}

// readers is how many users are refreshed concurrently: half the connections that a
// database has by default, so that logins are not held up.
const readers = 4

// refresh rereads the entries of connected clients that are due, or all of them, and
// eventually evicts the others. It returns false if the Backend is unavailable.
func (s *Source) refresh(ctx context.Context, all bool) bool {
	due := time.Now()
	if err := s.query(ctx, s.backend.Ping); err != nil && s.health.outage() != nil {
		return false
	}
	if !all {
		due = s.stale(ctx, due.Add(-s.timing.Load().refresh/2)) // newer entries can wait for the next round
	}
	began := time.Now()
	connected := s.connected()
	if s.readAll(ctx, connected, due) != nil || s.renewAll(ctx, connected, due) != nil {
		return false
	}
	s.reverify(ctx)
	s.evict(connected, began)
	return true
}

// readAll rereads users that were read before due. It fails if the Backend is unavailable.
func (s *Source) readAll(ctx context.Context, connected map[string]*auth.Request, due time.Time) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(readers)
	for key, r := range connected {
		if e := s.cached(key); e == nil || !e.fetchedAt.Before(due) || e.user != nil && e.user.ByLogin {
			continue
		}
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			if _, err := s.readForeign(ctx, key, r); ctx.Err() != nil || s.Stats().Err != nil {
				return err
			}
			return nil // the query failed for this user only, so the old permissions remain
		})
	}
	return group.Wait()
}

// connected returns requests for the connected clients, by key.
func (s *Source) connected() map[string]*auth.Request {
	requests := map[string]*auth.Request{}
	for cl := range s.server.Load().Clients() {
		r := auth.RequestOf(cl)
		if key := s.keyOf(&r); key != "" {
			requests[key] = &r
		}
	}
	return requests
}

// connecting is an upper bound on the time from a client's login to its session.
const connecting = time.Minute

// evict removes the users that had no connection at the given time, and that no login still needs.
func (s *Source) evict(connected map[string]*auth.Request, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, e := range s.users {
		if connected[key] == nil && at.Sub(e.fetchedAt) > max(connecting, s.timing.Load().admitKnown) && at.Sub(e.needed) > connecting {
			delete(s.users, key)
		}
	}
}

// Prepare schedules a full refresh for right after the reload, so the reload never
// waits for the Backend.
func (s *Source) Prepare() (apply func(), err error) {
	return func() { wakeup.Signal(s.wake) }, nil
}

// Changed returns false: changes are detected by polling.
func (*Source) Changed() bool { return false }

var (
	_ auth.Reloader = (*Source)(nil)
	_ auth.Notifier = (*Source)(nil)
)
