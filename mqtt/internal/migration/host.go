package migration

import (
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Host is the server whose sessions migrate. Times in this package's types are wall clock times in
// microseconds since 1970, because members compare them.
type Host interface {
	// Session returns the session of a client, or nil. Sessions are comparable with ==.
	Session(clientID string) Session
	// DurableSessions returns the ClientIDs of all clients' durable sessions.
	DurableSessions() []string
	// CreateTarget creates an empty durable session for a leaving peer, and returns a function that waits
	// until it is stored. It calls announce before a client can find the session. It creates nothing if there
	// is no room, and deletes the session again if it cannot be stored.
	CreateTarget(info *SessionInfo, announce func()) (store func())
	// ImportInflightState applies one part of an in-flight state to its target session, if that exists.
	ImportInflightState(*InflightState)

	// ExpectReturn reports whether a ClientID has a pending Will, and briefly postpones it.
	ExpectReturn(clientID string) bool
	// CancelWills cancels the Wills of the connections that a user's client made before the given time, and
	// reports whether that removed one from the store. It does not block.
	CancelWills(clientID, user string, before int64) bool

	// PutConflict stores a conflict record, or deletes it if value is nil. It is called with the lock held.
	PutConflict(name string, value []byte)
	// Commit calls fill, and waits until the records that fill writes and all earlier changes are on disk.
	Commit(fill func(PutFunc)) error
}

// PutFunc is like Host.PutConflict, but makes the record part of a change that the caller waits for.
type PutFunc func(name string, value []byte)

// Session is a client's session. It is the source of a merge, its target, or both.
type Session interface {
	State() State
	Subscriptions() []Subscription
	// QueueingFilters returns the sorted filters of the non-shared QoS 1 and 2 subscriptions.
	QueueingFilters() []string

	// BecomeTarget starts the dedup set, and applies what the client did on the provisional session: its
	// CONNECT and its UNSUBSCRIBEs.
	BecomeTarget(source *SessionInfo)
	// CompleteFilters returns the QueueingFilters for which the session has every message since a time.
	CompleteFilters(since int64) []string
	// Store waits until the session's record is on disk.
	Store()

	// Disconnect closes the client's connection, if there is one, because the session is moving.
	Disconnect()
	// ExportInflightState returns nil while the session has a client, or while the commit of a message from
	// that client is pending. If late is set, such a message is left out instead. A delayed Will is removed
	// from the session and passed to keepWill, which reports whether it stored the Will. Of the result's
	// address, only Owner is set.
	ExportInflightState(leaving, late bool, keepWill func(*Will) bool) *InflightState
	// ExportWill takes the Will from the connected client of a session that is not merged. It returns nil if
	// there is none. Of the result's address, only Owner is set.
	ExportWill() *InflightState
	// Oldest returns the oldest QoS 1 and 2 messages that the client may not have, a function that removes
	// them, and whether there may be more before the sequence number until. It lowers until to the end of the
	// queue.
	Oldest(until *uint64) (messages []*TransferRecord, remove func(), more bool)
	// Evict hides the session from clients, and returns a function that ends it. That function may block.
	Evict() (end func())
	// Delete ends the session. It may block.
	Delete()
}

// State is a snapshot of a Session.
type State struct {
	Number      uint64 // distinguishes the session from later ones with the same ClientID
	Owner       string
	Expiry      uint32 // Session Expiry Interval; the session is durable if it is not 0
	Version     packets.Version
	ConnectedAt int64 // the client's last CONNECT
	Stored      bool  // the session is in the store
	Over        bool  // the session has expired or ended
	AwaitsMerge bool  // data from a provisional session may still arrive for it
}

// Queue is the durable queue of messages for one peer. It exists whether or not the link is up.
type Queue interface {
	// Enqueue appends records, and waits until they are stored.
	Enqueue(records ...*TransferRecord) error
	// Share returns how much a merge may enqueue at a time, and whether there is room for that now.
	Share() (messages int, bytes int64, hasRoom bool)
}

// Conn is the connection of one link. Send, Wake and Stalled are called with the lock held.
type Conn interface {
	// Send queues a control message without blocking, and Flush writes what is queued.
	Send(topic string, flag bool, body []byte)
	Flush()
	// SendPaced is like Send, but first waits until little output is pending.
	SendPaced(topic string, flag bool, body []byte)
	// Wake asks for a call of Link.SendPending, followed by a flush.
	Wake()
	// Done is closed when the link has ended. Pause sleeps, and reports whether the link is still up.
	Done() <-chan struct{}
	Pause(time.Duration) bool
	// Stalled reports whether the peer has stopped acknowledging messages.
	Stalled() bool
	// ResumeBacklog starts sending the QoS 1 and 2 messages that were queued when the link came up.
	ResumeBacklog()
	// AwaitRouted waits until all members know the current local filters, and every message that has been
	// routed to the peer is in its queue. It returns false if the link ends first.
	AwaitRouted() bool
}
