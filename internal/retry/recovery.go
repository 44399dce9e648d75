package retry

import (
	"sync/atomic"
	"time"
)

// Recovery is what every bridge target and source does after a failure that is not a message's fault: it reports the cause,
// discards its client, and backs off. A client may keep a failure for as long as it lives, such as a deleted topic's ID, a
// permission, or a connection to a former primary, so only a fresh one is sure to notice a repair.
type Recovery struct {
	// Report receives the cause, for the status and the alarm.
	Report func(error)
	// Discard makes the next attempt use a fresh client. It is nil if each attempt creates its own.
	Discard func()
	// Backoff defaults to 100 ms, doubling up to 5 s.
	Backoff Backoff

	succeeded atomic.Bool
}

// Succeeded restarts the backoff. Unlike the other methods, it may be called from any goroutine.
func (r *Recovery) Succeeded() { r.succeeded.Store(true) }

// Failed handles a failure. It returns true when the next attempt is due, or false once done is closed.
func (r *Recovery) Failed(done <-chan struct{}, cause error) bool { return r.FailedFor(done, cause, 0) }

// FailedFor is like Failed, for a remote system that has asked for a delay.
func (r *Recovery) FailedFor(done <-chan struct{}, cause error, delay time.Duration) bool {
	if r.Backoff.Longest == 0 {
		r.Backoff = Backoff{First: 100 * time.Millisecond, Longest: 5 * time.Second}
	}
	if r.succeeded.Swap(false) {
		r.Backoff.Reset()
	}
	r.Report(cause)
	if r.Discard != nil {
		r.Discard()
	}
	return Wait(done, max(r.Backoff.Next(), delay))
}

// Link receives the state of a remote system.
type Link interface {
	Up()
	Down(cause error)
}

// Report passes the result of a check to a link; nil means that the remote system works.
func Report(link Link, err error) {
	if err == nil {
		link.Up()
	} else {
		link.Down(err)
	}
}
