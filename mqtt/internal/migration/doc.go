// Package migration keeps one session per ClientID across all members, and moves sessions between them.
//
// # Claims
//
// A CONNECT that finds no local session claims its ClientID and asks all peers. If one has the session, the
// client is proxied to that peer. Of two simultaneous claims, that of the member whose name sorts first wins
// (claim.go).
//
// # When a member returns
//
// If a peer does not answer a claim, the client gets a new, provisional session, and a conflict record for
// that peer is stored (conflict.go). When the peer is linked again, the two sessions become one:
//
//  1. The record is sent to the peer, which answers with a resolution that says which session survives
//     (resolve.go). The survivor is the target. If both are durable, the other is merged into it; otherwise
//     the other simply ends.
//  2. The client is disconnected, and its in-flight state is sent to the target (inflight.go). The client can
//     now resume the target session.
//  3. The queued messages and then the subscriptions follow as transfer records, through the peer's queue
//     (merge.go). Messages that the target's older filters match are left out, because it has received those
//     itself.
//  4. The provisional session keeps receiving until a barrier has passed through the queues of all peers,
//     behind everything that they routed by the old filters (barrier.go). Then the rest of its queue is moved
//     and it ends. If a third member is unreachable, the session keeps draining: it passes on that member's
//     messages when they arrive.
//  5. Meanwhile both sessions keep a dedup set, so that the client receives no acknowledged message twice.
//     The target drops its set after a quiescence check (barrier.go).
//
// Every step can be repeated, and the conflict record is stored, so a merge continues after a restart or on
// the next link. A member that leaves moves its sessions in the same way (leave.go).
//
// # Boundary
//
// The package owns the protocol and its state. The sessions, their queues and their dedup sets belong to the
// server, which it reaches through [Host], [Session], [Queue] and [Conn].
//
// One mutex guards all state. The server may call in while it holds a session's lock, so this package never
// calls a Session while it holds its own.
package migration
