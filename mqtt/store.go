package mqtt

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// Store persists durable sessions, their queues and retained messages. The server waits for it before
// acknowledging anything that must survive a restart. Set one in Options.Store; package hooks/storage
// implements it for several engines.
//
// Each session has a number that is never reused, and each of its queued deliveries has an increasing
// sequence number, called its place. The server assigns both.
type Store interface {
	// Load reads the stored state, except for the queues. It is called before anything is written. The store
	// skips and reports unreadable records itself; an error means that the server must not start.
	Load() (*StoredState, error)

	// Begin returns an empty transaction. It is used by one goroutine, and must not be used after Commit or
	// Discard.
	Begin() StoreTx

	// Queue calls f for the queued deliveries of a session with from <= place < to, in order, until f returns
	// false. f may keep a delivery but must not modify it, since several receivers of a message may get the
	// same bytes. The store skips and reports unreadable deliveries itself. A delivery is visible once the
	// transaction that enqueued it has completed.
	Queue(session, from, to uint64, f func(*StoredDelivery) bool) error

	// QueueEnds returns the first and the last delivery queued for a session;
	// both are zero if there is none. Their bodies need not be filled in.
	QueueEnds(session uint64) (first, last StoredReference, err error)

	// Err returns nil while the store is healthy. Otherwise it returns why the store accepts no writes,
	// temporarily or permanently (ErrStoreLost).
	Err() error

	// Pending returns the number of bytes in commits that have not completed.
	Pending() int64

	// Watch registers f to be called whenever Err changes, on a goroutine of the
	// store; f must not block. It is called once, before Load.
	Watch(f func(error))

	// Close completes all commits and releases the store.
	Close() error
}

// StorePartsLoader is implemented by Stores that can stream their contents while loading. The server then
// starts sooner and needs less memory to do so.
type StorePartsLoader interface {
	// LoadParts is like Load, but calls retained for each retained message, and
	// rest once with everything else. It calls the two on different goroutines and
	// returns when both are done. retained may keep what the message refers to, not
	// the StoredBody. After an error either may or may not have been called.
	LoadParts(rest func(*StoredState), retained func(*StoredBody)) error
}

// StoreLevel specifies what a Commit waits for.
type StoreLevel byte

const (
	// StoreSynced: the data is on disk and survives a power failure or kernel crash.
	StoreSynced StoreLevel = iota
	// StoreWritten: the data has been passed to the operating system and survives a crash of the process.
	StoreWritten
	// StoreLazy: the data is written soon, batched with other commits.
	StoreLazy
)

// StoreTx is a set of changes that are applied atomically. Its methods copy their arguments.
type StoreTx interface {
	// PutSession writes or replaces a session's record.
	PutSession(*StoredSession)
	// DeleteSession deletes the session and all of its data.
	DeleteSession(session uint64)
	// ResetSession deletes all data of the session, except its queue and the given packet identifiers (in
	// ascending order), which are kept if present.
	ResetSession(session uint64, received ...uint16)
	// PutSubscription writes or replaces a subscription of a session.
	PutSubscription(session uint64, sub *StoredSubscription)
	DeleteSubscription(session uint64, filter string)
	// PutReceived records the packet identifier of a received QoS 2 PUBLISH.
	PutReceived(session uint64, packetID uint16)
	DeleteReceived(session uint64, packetID uint16)
	// Enqueue queues one message for several sessions. A large body is stored only once.
	Enqueue(body *StoredBody, to []StoredReference)
	// Release records that PUBREC arrived for a delivery, so that its body is no longer needed. total becomes
	// the Total of its reference, which QueueEnds and Queue still return.
	Release(session, place, total uint64)
	// Dequeue removes a delivery.
	Dequeue(session, place uint64)
	// DequeueBefore removes all deliveries of a session before a place. Its cost is
	// proportional to the range it scans, including what is already removed, so it
	// is for occasional use.
	DequeueBefore(session, place uint64)
	// Retain stores the retained message of its topic.
	Retain(body *StoredBody)
	// Unretain deletes the retained message of a topic.
	Unretain(topic string)
	// PutTotals stores the statistics and the current time, which shows after a crash when the server was
	// last alive.
	PutTotals(at time.Time, totals *Stats)

	// Commit submits the changes and returns immediately. done, which may be nil, is called once with the
	// result, on a goroutine of the store, and must not block. These calls are in commit order, regardless of
	// level. A nil result means that all earlier commits are at least as durable, whatever their level. An
	// error that matches ErrStoreFull or ErrStoreDown means that nothing was changed. After any other error
	// the outcome is unknown: either all of the changes were applied or none.
	Commit(level StoreLevel, done func(error))
	// Discard drops the changes.
	Discard()
}

// ErrStoreFull is matched by the error of a Commit for which there is no space.
var ErrStoreFull = errors.New("the store has no space left")

// ErrStoreDown is matched by the error of a Commit that was not attempted, because the store failed earlier
// and has not recovered.
var ErrStoreDown = errors.New("the store is down")

// ErrStoreLost is matched by the result of Store.Err once the store is permanently lost to this server,
// because another server has taken it over or its data is gone. The server then stops by itself and writes
// nothing more. A new Server with a new Store continues from whatever remains.
var ErrStoreLost = errors.New("the store is lost")

// unknownOutcome reports whether a Commit that failed with err may still have been applied. The server then
// neither acknowledges nor rejects the packet. It closes the connection as if it had crashed, and the client
// retries.
func unknownOutcome(err error) bool {
	return err != nil && !errors.Is(err, ErrStoreFull) && !errors.Is(err, ErrStoreDown)
}

// StoredState is what Store.Load returns.
type StoredState struct {
	Sessions      []StoredSession
	Subscriptions []StoredSubscription
	Received      []StoredReceived
	Retained      []StoredBody
	// At is the time of the last PutTotals, Totals what it stored; zero and nil if
	// there was none.
	At     time.Time
	Totals *Stats
	// NextSession is a session number that has never been used.
	NextSession uint64
}

// StoredSession is a session's record.
type StoredSession struct {
	Session  uint64
	ClientID string
	Username string
	Version  packets.Version
	// SessionExpiryInterval is in seconds.
	SessionExpiryInterval uint32
	// DisconnectedAt is zero while the session has a connection.
	DisconnectedAt time.Time
	// Will is the pending Will Message, or nil.
	Will *packets.Will
	// Listener and Remote are where the client connected from when it set the Will.
	Listener string
	Remote   Remote
	// SentBefore is the place before which deliveries may have been sent; those are resent with DUP. It is not
	// needed while the session has a connection, and a cluster then uses it to identify that connection.
	SentBefore uint64
}

// StoredReceived is a packet identifier stored by PutReceived.
type StoredReceived struct {
	Session  uint64
	PacketID uint16
}

// StoredReference is one session's reference to a queued message.
type StoredReference struct {
	Session uint64
	Place   uint64
	// Total is the cumulative size of this message and all that were queued for the session before it, in
	// bytes.
	Total uint64
	QoS   byte
	// Retain is the RETAIN flag to send.
	Retain bool
	// IDs are the Subscription Identifiers.
	IDs []uint32
	// Share is the full filter of the shared subscription it arrived through, or "".
	Share string
}

// StoredBody is a message as it is stored.
type StoredBody struct {
	Topic   string
	Payload []byte
	// Properties are the encoded properties that are forwarded unchanged.
	Properties []byte
	// Origin is the ClientID of the publisher.
	Origin string
	QoS    byte
	Retain bool
	// ExpiresAt is in nanoseconds since 1970; 0 means never. A store must preserve all of its bits.
	ExpiresAt int64
	// Seq is the sequence number of a retained message, higher for later ones. It also encodes the time of publication,
	// so a store must preserve all of its bits. For a queued message, it tells the server when that was queued,
	// and whether a purge may remove it.
	Seq uint64
	// PublishedAt is the time of publication in nanoseconds since 1970, or 0. Load may set it for a retained message
	// whose record has that time apart from Seq. It is never written.
	PublishedAt int64
}

// StoredDelivery is a queued delivery as Store.Queue returns it.
type StoredDelivery struct {
	Reference StoredReference
	Body      StoredBody
	// Released reports whether PUBREC has arrived; there is no body then, and only Session, Place and Total
	// are set in the reference.
	Released bool
}
