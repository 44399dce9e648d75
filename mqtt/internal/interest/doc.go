// Package interest propagates subscription filters between members, so that a message is forwarded only to
// the peers that have a subscriber for it.
//
// Each member counts the filters of its own clients in [Local], and an [Advertiser] on each link sends them
// to the peer as SUBSCRIBE and UNSUBSCRIBE packets: all of them when the link comes up, and then each change.
// The peer keeps them in [Remote], which it consults for every message.
//
// # Leases
//
// A client that has received its SUBACK must get every later message, from any member. Leases guarantee that
// even when a link fails:
//
//  1. Each side sends PINGREQs. The other side sends the PINGRESP only after all filters that it had when the
//     PINGREQ arrived.
//  2. The PINGRESP grants a [Lease] that lasts two seconds from when the PINGREQ was sent. With a lease, a member
//     forwards only the messages that match the peer's filters. Without one, it forwards everything.
//  3. A member sends a SUBACK only when each peer has either acknowledged the filter, or can no longer hold a
//     lease that predates it ([Local.Await]).
//
// The package does no I/O and starts no goroutines. Its locks are leaf locks.
package interest
