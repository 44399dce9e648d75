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
// # What an embedder needs
//
// Most programs need only these ten things. Each item ends with the symbol that has a runnable example; the
// source of all examples is example_test.go.
//
//  1. Start and stop. [New] creates a server from [Options]. [Server.Run] blocks until its context ends.
//     [Server.Serve] returns at once; then stop with [Server.Shutdown], or at once with [Server.Close].
//     Examples: [Server.Run], [Server.Shutdown].
//  2. Listen. Package [github.com/linnetmq/linnet/listeners] has TCP, TLS, WebSocket and Unix sockets, for
//     [Options.Listeners]. [Server.EstablishConnection] serves a connection that you already have.
//     Example: [Server.AddListener].
//  3. Authenticate. Without a hook that accepts clients, nobody can connect. [HookFuncs.OnLogin] checks a
//     password. Package [github.com/linnetmq/linnet/hooks/auth] has ready-made backends. Example: [HookFuncs].
//  4. Authorize. An [ACLChecker] decides on each PUBLISH, each filter of a SUBSCRIBE, and each delivery.
//     A hook that is also a [DeliveryChecker] decides on deliveries faster.
//     Call [Server.RecheckAccess] when permissions change. Example: [ACLChecker].
//  5. Publish and subscribe in process. [Server.Publish] and [Server.SubscribeFunc] need no connection, and
//     bypass the ACL. A hook publishes with [Server.PublishFrom]. Examples: [Server.SubscribeFunc],
//     [Server.PublishFrom].
//  6. Observe and manage clients. [OnSessionEstablished], [OnDisconnect] and [OnPublished] report events.
//     [Server.Clients] lists the clients, and [Server.Disconnect] disconnects one. Example: [OnDisconnect].
//  7. Change or reject messages. An OnPublish hook sees each message before the subscribers do.
//     Example: [OnPublish].
//  8. Persist. Sessions, their queues and retained messages survive a restart only with [Options.Store].
//     The default engine is [github.com/linnetmq/linnet/hooks/storage/pebble]. Example: [Store].
//  9. Set limits. [Options.Capabilities] limits sizes, clients and queues, and [Options.MemoryBudget] their
//     memory. A session whose queue is full ends; see [DefaultQueuePolicy]. Package
//     [github.com/linnetmq/linnet/hooks/limits] has rate limits. Example: [Capabilities].
//  10. Log and measure. Warnings and errors, such as panics in hooks, go to standard error. Set
//     [Options.Logger] to redirect them, and to see refused clients.
//     Package [github.com/linnetmq/linnet/metrics] exports the statistics to Prometheus. Example: [Server.Stats].
//
// To test your program, use the broker and the client of package [github.com/linnetmq/linnet/mqtttest].
// The rest of this package serves optional features, the management API and the linnet program.
//
// # Hooks
//
// A hook is a [HookFuncs], or a value with the methods of any of this package's hook interfaces, such as
// [OnPublished]. Put hooks in [Options.Hooks], so that the server does not start if one is invalid. If you
// call [Server.AddHook] instead, check its error. A hook or callback gets a message as a [packets.Publish].
//
// # Locks
//
// Server and Client may be used by several goroutines at once, and by hooks: the server holds no lock while
// it calls one. The exception is [DeliveryChecker], whose method and returned functions are called with locks
// held: they must return promptly and must not call the server.
//
// If a hook that decides or changes something blocks, it holds up the client it was called for. Other
// clients may wait with it for about 10 ms.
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
//	session_line.go     the order of a session's outgoing messages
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
//
// Lock order: completer.working, Tenant.attaching, registryShard.mu, session.mu, then a leaf lock. Never lock two sessions at once.
// Leaf locks do not nest, with two exceptions: a topics.Index is locked under retained.mu when a subscription
// starts or its download ends, and outbound.mu, socket.mu and parker.mu are taken in that order when a connection is parked. The
// leaf locks are those of outbound, flushCoalescer, shares, groupQueue, retained, watches, ackQueue, completer,
// heldCommits, deniedTopics, storeRepair, outcomeWriter, Client, the timers and topics.Index.
//
// State that changes under a lock is committed under the same lock, so that the store sees changes in the
// order the server made them. This is cheap because StoreTx.Commit does not block. No hook call, store read,
// blocking write or blocking channel send happens under a lock, except for the function that OnDeliveryCheck
// returns.
