// Package edge carries the connections of many clients over one link, from the cluster node that has accepted
// them to the leader. In that role a node is called an edge. The edge handles TLS, WebSocket and the system calls
// for each client; the leader gets plain MQTT bytes in batches. Package resume follows the packets; this one looks
// only at their types and sizes.
//
// The edge's end of a link is an Uplink, and the leader's end a Downlink. A client is one stream:
//
//  1. Uplink.Carry sends the client's addresses and certificates. The leader passes a Stream to the broker, and
//     confirms it by granting credit. Until then the edge reads nothing, so it can try again with another leader.
//  2. Each side sends data only within the credit that the other has granted for the stream (frame.go). So neither
//     reader ever waits for one client, and a slow client holds a bounded amount of memory.
//  3. The edge reports the end of the client's input. The leader closes the stream, and the edge confirms that,
//     which frees the stream's number.
//
// At the leader, an idle stream has no goroutine. The link's reader lets the broker handle most packets directly,
// and is replaced if that blocks (downlink_reader.go). At the edge, idle sockets wait in a poller (pollers.go).
// Both ends buffer their frames, and one goroutine writes them (writer.go). Small frames go ahead of bulk data
// (backlog.go), a large payload crosses once (history.go), and the edge limits what it holds (memory.go).
//
// Before a client's new connection takes over, the broker must have everything that the old one sent. Stream.Sync
// therefore has the edge forward what is left in the old socket, and waits for its answer.
//
// When a link fails, the leader's streams end with hangup.ErrInterrupted. The edge holds the clients that have a ticket,
// and resumes them on the next leader (keeper.go). It closes the others.
package edge
