// Package mqtt is an MQTT broker (3.1, 3.1.1 and 5.0) as a library:
//
//	package main
//
//	import (
//		"context"
//		"crypto/subtle"
//		"log"
//		"os"
//
//		"github.com/linnetmq/linnet/listeners"
//		"github.com/linnetmq/linnet/mqtt"
//	)
//
//	func main() {
//		secret := []byte(os.Getenv("SENSOR_PASSWORD"))
//		login := func(_ *mqtt.Client, username string, password []byte) bool {
//			return username == "sensor" && len(secret) > 0 && subtle.ConstantTimeCompare(password, secret) == 1
//		}
//		server := mqtt.New(&mqtt.Options{
//			Hooks:     []any{mqtt.HookFuncs{OnLogin: login}},
//			Listeners: []mqtt.Listener{listeners.NewTCP("tcp", ":1883", nil)},
//		})
//		log.Fatal(server.Run(context.Background()))
//	}
//
// The embedding program uses [Server.Publish] and [Server.SubscribeFunc], without a connection.
//
// Hooks authenticate clients, authorize publishing and subscribing, modify packets and observe events. A hook
// is a [HookFuncs], or a value with methods of this package's On... interfaces, such as [OnPublished].
// Without a hook that accepts clients, nobody can connect.
//
// The package knows nothing of files, configuration formats, databases or HTTP: packages listeners,
// hooks/..., rest and metrics add them from outside.
//
// # Locks
//
// Server and Client may be used by several goroutines at once, and by hooks: the server holds no lock while
// it calls one. The exception is [DeliveryChecker], whose method and returned functions are called with locks
// held: they must return promptly and must not call the server.
//
// If a hook that decides or changes something blocks, it holds up the client it was called for. Under load,
// other clients may wait with it for about 10 ms.
// [OnPacketEncode], [OnPacketSent] and delivery events, such as [OnPublishQueued] and [OnQosPublish], run on
// any goroutine, including another client's: they must not block.
//
// # Packets
//
// A hook may keep every string that it gets, such as a topic or the value of a User Property. A packet and
// its slices (Payload, CorrelationData, User) are valid during the call only, since their memory is reused:
// use [packets.Publish.Clone] to keep them.
package mqtt

// Notes for maintainers; `go doc` does not show them. The design page in docs describes the files and follows
// a PUBLISH through them, starting at inbound.handlePackets and inbound.handlePublish. These files begin with
// an overview of a mechanism:
//
//	route.go            from a PUBLISH to its receivers
//	inbound_loop.go     reading many connections on one goroutine
//	outbound.go         writing to connections
//	session.go          sessions, their queues and their lock
//	store_commit.go     from a PUBLISH to the disk and its acknowledgement
//	durable.go          the stored queue of a durable session
//	client_keep.go      connections that outlive the leader of a cluster
//	share.go            shared subscriptions
//	collector.go        internal durable consumers, for bridges and rules
//	outcome.go          what became of a message, for rules
//	consumers.go        consumer groups: shared subscriptions with their own queue
//	messagehistory.go   message history
//	internal/delayed    delayed messages
//	namespace.go        the topics of tenants and mount points
//	tenant.go           tenants and their quotas
//	member_link.go      links to other brokers that share the load
//
// Lock order: Tenant.attaching, registryShard.mu, session.mu, then a leaf lock. Never lock two sessions at once.
// Leaf locks do not nest, with two exceptions: the topic index is locked under retained.mu when a subscription
// starts, and outbound.mu, socket.mu and parker.mu are taken in that order when a connection is parked. The
// leaf locks are those of outbound, flushCoalescer, shares, groupQueue, retained, watches, ackQueue, completer,
// heldCommits, storeRepair, outcomeWriter, Client, the timers and topics.Index.
//
// State that changes under a lock is committed under the same lock, so that the store sees changes in the
// order the server made them. This is cheap because StoreTx.Commit does not block. No hook call, store read,
// blocking write or blocking channel send happens under a lock, except for the function that OnDeliveryCheck
// returns.
