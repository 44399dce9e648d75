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
// The program itself uses [Server.Publish] and [Server.SubscribeFunc], without a connection.
//
// Hooks decide who may connect, publish and subscribe, change packets and see what happens.
// A hook is a [HookFuncs], or a value with methods of this package's On... interfaces, such as
// [OnPublished]. Without a hook that admits clients, nobody can connect.
//
// The package knows nothing of files, configuration formats, databases or HTTP:
// packages listeners, hooks/..., rest and metrics add them from outside.
//
// # Locks
//
// Server and Client may be used by several goroutines at once, and by hooks: the
// server holds no lock while it calls one. The exception is [DeliveryChecker],
// whose method and returned functions are called with locks held: they must return
// promptly and must not call the server.
//
// If a hook that decides or changes something blocks, it holds up the client it was
// called for. [OnPacketEncode], [OnPacketSent] and delivery events, such as
// [OnPublishQueued] and [OnQosPublish], run on any goroutine, including another
// client's: they must not block.
//
// # Packets
//
// A hook may keep every string that it gets, such as a topic or the value of a User Property.
// A packet and its slices (Payload, CorrelationData, User) are valid during the call only,
// since their memory is reused: use [packets.Publish.Clone] to keep them.
package mqtt

// For those who change this package; `go doc` does not show it. The design page in
// docs says what the files are for and follows a PUBLISH through them, beginning with
// inbound.packets and inbound.handlePublish.
//
// Locks are taken in this order: shard.mu (registry), session.mu, a leaf lock. Never
// two sessions at once, and no leaf lock under another, with two exceptions: that of
// the topic index is taken under retained.mu when a subscription begins, and
// outbound.mu, socket.mu and parker.mu are taken one after the other when a connection
// is parked. Leaf locks are those of outbound, flushCoalescer, shares, retained, watches,
// ackQueue, completer, storeRepair, deadlines and topics.Index.
//
// What changes under a lock is committed under it, since StoreTx.Commit returns at
// once, so that the store sees the order the server saw. No hook call, store read,
// blocking write or channel send happens under a lock, except for the function that
// OnDeliveryCheck returns.
