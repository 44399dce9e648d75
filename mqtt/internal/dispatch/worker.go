package dispatch

import (
	"slices"
	"time"
)

const (
	// MaximumLoans is how many unacknowledged messages a Connection may accept, whatever its Receive Maximum is.
	MaximumLoans = 1024
	// joinDelay is how long QoS 0 messages are given to arrive before a new worker takes over their keys.
	joinDelay = time.Second
)

// Connection sends messages to a worker. The Scheduler calls it only during a pass.
type Connection interface {
	// Ready reports whether the worker subscribes to the group, and may have room.
	Ready() bool
	// Accepts reports whether the worker subscribes and is allowed to receive a message, and whether the message is also
	// within the worker's size limit.
	Accepts(m *Message) (allowed, fits bool)
	// Send sends a message at QoS 0 or 1, or agrees to Move for QoS 2. At QoS 1 the message becomes a loan, for which a later
	// pass must get one Result. If there is no room, sent is false, and so is Ready until there may be room again.
	Send(m *Message) (qos byte, sent bool)
	// Move takes a message out of the Queue, and makes it the worker's own.
	Move(m *Message)
}

// Worker is the scheduler's state for one connection. The caller sets the exported fields before Scheduler.Add.
type Worker struct {
	ID         string // for hashing keys; the same for each connection of a client
	Connection Connection

	scheduler *Scheduler
	lanes     int // how many lanes it holds
	workerEvidence
	workerRetries

	// See Scheduler.homeOf.
	unconfirmed bool          // it has acknowledged nothing that was sent after its last QoS 0 message
	confirmedBy *Message      // its first loan since that message, or nil
	startsAt    time.Duration // when it may take over keys after joining; 0 once it may
}

// Add adds a worker for a new connection. Review must follow in the same pass.
func (s *Scheduler) Add(w *Worker) {
	w.scheduler = s
	s.workers = append(s.workers, w)
	w.beginCatchUp()
}

// Remove removes a worker that has no loans.
func (s *Scheduler) Remove(w *Worker) {
	s.workers = slices.DeleteFunc(s.workers, func(other *Worker) bool { return other == w })
}

// Subscribed is called before each review for each worker that subscribes. mustWait reports that the subscription is new,
// and IsUnconfirmed is true for a connected worker. The keys that now hash to w then wait for joinDelay.
func (w *Worker) Subscribed(mustWait bool) {
	if now := w.scheduler.now; mustWait {
		w.startsAt = now + joinDelay
	} else if w.startsAt <= now {
		w.startsAt = 0
	}
}

// IsUnconfirmed reports whether a QoS 0 message may still be on its way to the worker.
func (w *Worker) IsUnconfirmed() bool { return w.unconfirmed }

// HasLoans reports whether the scheduler waits for a result from the worker.
func (w *Worker) HasLoans() bool { return w.lanes > 0 }

func (w *Worker) accepts(m *Message) bool {
	allowed, fits := w.Connection.Accepts(m)
	return allowed && fits
}
