package dispatch

// Queue has the messages of a group. The Scheduler calls it only during a pass.
type Queue interface {
	// Exchange does what Finish does, and then takes up to n messages from the front of the queue. It passes each to
	// Scheduler.Admit or Scheduler.AdmitDead, now or in a later call, and returns how many it has taken.
	Exchange(finished []Result, n int) (taken int)
	// Finish removes messages from the queue. It must not keep the slice.
	Finish(finished []Result)
	// DeadLetter begins to store a dead letter. A later pass gets the result DeadLettered.
	DeadLetter(m *Message, why Cause)
	// Count returns how many messages have not been taken yet, and how many are taken but not finished.
	Count() (unread, held int)
	// Expired reports whether a message is too old to be sent.
	Expired(m *Message) bool
	// Matches reports whether a message matches the filter to which the workers subscribe, and whether that filter is
	// still the group's.
	Matches(m *Message) (matches, isCurrent bool)
	// QoS returns the highest QoS at which a message is delivered.
	QoS(m *Message) byte
	// MemoryIsScarce reports whether the scheduler should read ahead less than Options.MaximumBytes allows.
	MemoryIsScarce() bool
}

// Message is a message that has been taken from the Queue. The Queue sets the exported fields before it admits the message.
type Message struct {
	Topic, Publisher string
	Size             int64 // in bytes
	Body             any   // for the Queue and the Connections; the scheduler ignores it

	number   uint64 // its position in the order of delivery
	lane     *lane
	next     *Message       // in the lane
	loan     uint64         // the number of its last loan
	failures *failureRecord // nil unless it has come back
	level    blameLevel     // see updateLevel
	ownLane  lane           // memory for the lane, if this message is its first
}

// IsKeyed reports whether Admit was called with a key for the message.
func (m *Message) IsKeyed() bool { return m.lane.keyed }

// Result is what has become of a message.
type Result struct {
	Message *Message
	Worker  *Worker // whose loan has ended; nil if the message was not a loan
	Outcome Outcome
	Cause   Cause // for Rejected and DeadLettered
}

// Outcome is the kind of a Result.
type Outcome byte

// Scheduler.Begin accepts the outcomes from Acknowledged to DeadLettered. Queue.Finish gets Acknowledged, and those from
// DeadLettered on.
const (
	Acknowledged Outcome = iota
	Rejected             // the message must become a dead letter
	Disconnected         // the worker's connection has ended without an answer
	TimedOut             // the worker was disconnected for not acknowledging
	Withheld             // the worker may not receive the message, and has not seen it
	DeadLettered         // Queue.DeadLetter has completed
	SentOnce             // the message was sent at QoS 0
	Expired              // see Queue.Expired
	Deleted              // see Review.Deleted
)

// IsReturned reports whether the message has come back from its worker, and must be sent again.
func (o Outcome) IsReturned() bool { return o == Disconnected || o == TimedOut }

// Cause is why a message is dead-lettered: the Reason Code of a worker's rejection, or one of the constants.
type Cause byte

// These values are stored, and must not change.
const (
	CauseAttempts      Cause = 1 + iota // it is a poison message
	CauseTooLarge                       // it fits no worker
	CauseSessionEnded                   // it was bound to a session that has ended
	CauseUndeliverable                  // it was bound to a session that can no longer receive it
	CauseSkipped                        // see Review.Skip
	CauseFilterChanged                  // see Queue.Matches
)
