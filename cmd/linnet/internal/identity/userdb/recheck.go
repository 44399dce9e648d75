package userdb

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// rechecker schedules the passes that apply changes to connected clients. All requests that arrive during a
// pass are served by the next one.
type rechecker struct {
	wake   chan struct{} // capacity 1
	passes atomic.Uint64
	paused sync.RWMutex // locked for a pass; see PauseRechecks

	mu      sync.Mutex
	recheck func()        // makes a pass; nil until Notify
	pending bool          // a pass has been requested and has not begun
	done    chan struct{} // closed when the pass that was requested last has ended
	expiry  time.Time     // when the next user in the cache expires; zero if none does

	recheckUsers func(usernames map[string]bool) // makes a pass for some users; nil until NotifyUsers
	usernames    map[string]bool                 // the users that the pending pass is for; nil if it is for all clients
}

func (r *rechecker) init() {
	r.wake, r.done = make(chan struct{}, 1), make(chan struct{})
	close(r.done)
}

// Notify receives the function that drops cached decisions and rechecks the clients.
func (db *DB) Notify(changed func()) {
	db.rechecks.mu.Lock()
	defer db.rechecks.mu.Unlock()
	db.rechecks.recheck = changed
}

// NotifyUsers receives the function that is called instead of Notify's if only users have changed.
func (db *DB) NotifyUsers(changed func(affected func(*mqtt.Client) bool)) {
	db.rechecks.mu.Lock()
	defer db.rechecks.mu.Unlock()
	db.rechecks.recheckUsers = func(usernames map[string]bool) {
		changed(func(cl *mqtt.Client) bool { return usernames[cl.Username()] || !db.isBoundToOwnUser(cl) })
	}
}

// isBoundToOwnUser reports whether the database knows a client under the client's own username.
func (db *DB) isBoundToOwnUser(cl *mqtt.Client) bool {
	b, ok := cl.Value(db).(*binding)
	return ok && b.user.key[len(userPrefix):] == cl.Username()
}

// Applied waits until all committed changes apply to the connected clients. It returns at once if they affect
// none. It must not be called from a hook.
func (db *DB) Applied(ctx context.Context) error {
	db.rechecks.mu.Lock()
	done := db.rechecks.done
	db.rechecks.mu.Unlock()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-db.lifetime.Done():
		return mqtt.ErrServerClosed
	}
}

// request schedules a pass for the changed nodes. It is for all clients if changed is nil, or has anything but users.
func (r *rechecker) request(changed []*node) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.pending {
		r.pending, r.done, r.usernames = true, make(chan struct{}), map[string]bool{}
		signal(r.wake)
	}
	if changed == nil {
		r.usernames = nil
	}
	for _, n := range changed {
		username, isUser := strings.CutPrefix(n.key, userPrefix)
		if !isUser || r.usernames == nil {
			r.usernames = nil
			return
		}
		r.usernames[username] = true
	}
}

// expireAt schedules a pass for a time, unless it has passed.
func (r *rechecker) expireAt(t time.Time) {
	if !t.After(time.Now()) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.expiry.IsZero() || t.Before(r.expiry) {
		r.expiry = t
		signal(r.wake)
	}
}

// runRechecks makes the passes. It is started by Open, and returns after Stop.
func (db *DB) runRechecks() {
	r := &db.rechecks
	for {
		expiry, due := r.takeExpiry()
		if due {
			for _, n := range db.cache.inUse(nil, true) {
				r.expireAt(db.cache.stateOf(n).expires())
			}
			r.request(nil)
		}
		r.pass()
		var timeout <-chan time.Time
		if !expiry.IsZero() { // look every second, because the wall clock can be set
			timeout = time.After(min(time.Until(expiry), time.Second))
		}
		select {
		case <-db.lifetime.Done():
			return
		case <-r.wake:
		case <-timeout:
		}
	}
}

// takeExpiry returns the next expiry, or clears it if it is due.
func (r *rechecker) takeExpiry() (next time.Time, due bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if due = !r.expiry.IsZero() && !r.expiry.After(time.Now()); due {
		r.expiry = time.Time{}
	}
	return r.expiry, due
}

// pass makes a pass if one is pending.
func (r *rechecker) pass() {
	r.mu.Lock()
	pending, done, recheck := r.pending, r.done, r.recheck
	if usernames, recheckUsers := r.usernames, r.recheckUsers; usernames != nil && recheckUsers != nil {
		recheck = func() { recheckUsers(usernames) }
	}
	r.pending, r.usernames = false, nil
	r.mu.Unlock()
	if !pending {
		return
	}
	if recheck != nil {
		r.paused.Lock()
		recheck()
		r.paused.Unlock()
	}
	r.passes.Add(1)
	close(done)
}
