// Package resume describes a client's connection to the next leader of a cluster, so that the node that has accepted
// it can keep it open. The node follows the connection's packets with a [Tracker], and sends a [Request] to the next
// leader, whose broker sees the connection as a [Stream]. The package does no I/O, and knows nothing of sessions.
// docs/dev/cluster.md has the design.
package resume

import "github.com/linnetmq/linnet/packets"

// Mode specifies which connections of a listener are kept.
type Mode byte

// The values of the setting keep_connections.
const (
	None    Mode = iota
	Durable      // those with a durable session
	All          // clean sessions are stored too
)

// Request is what a node tells the next leader about a connection. Its JSON form is sent between releases.
type Request struct {
	Ticket     []byte            `json:"ticket"`               // from the last leader; opaque to the node
	Connect    []byte            `json:"connect"`              // the client's CONNECT
	Aliases    map[uint16][]byte `json:"aliases,omitempty"`    // the client's Topic Aliases
	Deliveries []Flow            `json:"deliveries,omitempty"` // those that the client has not completed, in order
}

// Flow is an unfinished exchange of packets: its packet identifier, and the type of the packet that comes next.
type Flow uint32

// NewFlow returns the flow that waits for a packet.
func NewFlow(next packets.Type, id uint16) Flow { return Flow(next)<<16 | Flow(id) }

// Next returns the type of the packet that the flow waits for.
func (f Flow) Next() packets.Type { return packets.Type(f >> 16) }

// ID returns the packet identifier.
func (f Flow) ID() uint16 { return uint16(f) }

// Stream is the leader's end of a connection that another node may keep. Its methods do not block.
type Stream interface {
	// KeepMode returns the listener's mode, or None if the client's node cannot keep connections.
	KeepMode() Mode
	// Request returns nil for a new connection, and after SendTicket.
	Request() *Request
	// SendTicket allows the node to resume the connection, or replaces its ticket. It also accepts a Request. The
	// ticket arrives before anything that is written later.
	SendTicket(ticket []byte)
	// SendTicketInOrder is like SendTicket, but does nothing and returns false if the ticket would overtake data.
	SendTicketInOrder(ticket []byte) bool
	// ReportStored tells the node how many retained messages with QoS 0 this leader has received from the client and stored.
	ReportStored(count uint32)
	// HandOver makes Close leave the client's connection open for the next leader.
	HandOver()
	// Refuse makes Close tell the node why the Request was refused. HandOver takes precedence.
	Refuse(Reason)
}

// Reason says why a connection was closed instead of being kept. It is the label of a metric, and is sent between nodes.
type Reason string

// Error returns the label.
func (r Reason) Error() string { return "the connection cannot be resumed: " + string(r) }

// The values of Reason.
const (
	// ClientLeft means that the client has closed the connection.
	ClientLeft Reason = "client_left"
	// PartialPacket means that the client has received only part of a packet, or has not read its data in time.
	PartialPacket Reason = "partial_packet"
	// Unrecorded means that the node has no copy of an unanswered packet, because that exceeded its limits on memory.
	Unrecorded Reason = "unrecorded"
	// NoLeader means that no leader has resumed the connection in time.
	NoLeader Reason = "no_leader"
	// OldLeader means that the next leader runs a release that cannot resume connections.
	OldLeader Reason = "old_leader"
	// OtherCluster means that the cluster was restored from a backup, or forced.
	OtherCluster Reason = "other_cluster"
	// SessionChanged means that the session was taken over, disconnected or deleted, that its queue has dropped a QoS 1
	// or 2 message, or that the leader has stopped waiting for it. It also covers a lost link to a leader that is still
	// serving, and a data node that has recently been unable to write.
	SessionChanged Reason = "session_changed"
	// NotEligible means that the next leader's settings do not allow it, or that the client subscribes to $SYS, or is a
	// consumer group's worker with an unacknowledged QoS 1 message.
	NotEligible Reason = "not_eligible"
	// Refused means that the login is refused, or that the node's listener does not match the leader's.
	Refused Reason = "refused"
	// Evicted means that the node is draining, or has lost the listener.
	Evicted Reason = "evicted"
	// Unstored means that the client has published a retained message with QoS 0 that may be lost with the leader. A
	// reconnect lets it publish its state again.
	Unstored Reason = "retained_not_stored"
)

// Reasons lists all reasons.
var Reasons = []Reason{ClientLeft, PartialPacket, Unrecorded, NoLeader, OldLeader, OtherCluster, SessionChanged, NotEligible, Refused, Evicted, Unstored}
