package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/faketime"
)

// unaware is a store that does not say by itself that it is lost: so it is for a while in a
// process that was stopped and goes on.
type unaware struct{ kv.KV }

func serve(t *testing.T, term *Term, opts mqtt.Options) *mqtttest.Server {
	t.Helper()
	return serveFrom(t, term.Store, opts)
}

func serveFrom(t *testing.T, open func() (kv.KV, error), opts mqtt.Options) *mqtttest.Server {
	t.Helper()
	store, err := storage.New(func() (kv.KV, error) {
		engine, err := open()
		return unaware{engine}, err
	}, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	opts.Store = store
	server := mqtttest.NewServerWith(t, &opts)
	written := make(chan error, 1) // a write from its start would otherwise reveal a lost store at a random time
	store.Begin().Commit(mqtt.StoreSynced, func(err error) { written <- err })
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	return server
}

// lossy drops what is written after the other end has closed, as TCP does.
type lossy struct{ net.Conn }

func (c lossy) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	if errors.Is(err, io.ErrClosedPipe) {
		return len(p), nil
	}
	return n, err
}

// dialFormer connects to a Server that will lose its store. The Server writes to the store by
// itself now and then, so it may find out, and close the connection, before the client sends.
func dialFormer(t *testing.T, s *mqtttest.Server, clientID string) *mqtttest.Client {
	t.Helper()
	c := mqtttest.NewClient(t, lossy{s.Conn(t)}, packets.V5)
	c.Send(mqtttest.Connect(clientID))
	if ack := mqtttest.Expect[*packets.Connack](c); ack.Code.Failed() {
		t.Fatalf("%s was refused: %v", clientID, ack.Code)
	}
	return c
}

// A durable session moves to a machine that leads now; a publisher is still connected to the
// one that led before, which knows no such session. Without the lease it acknowledges a
// message that nobody gets.
func TestMessageToAFormerLeader(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		for _, leased := range []bool{true, false} {
			g := newGroup(t, t.TempDir(), 3, noTimeout)
			g.start(0, 1, 2)
			defer g.stop(0, 1, 2)
			former, term := g.lead()
			var opts mqtt.Options
			if leased {
				opts.Lease = term.Lease
			}
			server := serve(t, term, opts)
			publisher := dialFormer(t, server, "publisher")
			publisher.Publish("t", "while it leads", 1, false)
			reader := dialFormer(t, server, "reader")

			if err := g.nodes[former].TransferLeadership(); err != nil {
				t.Fatal(err)
			}
			_, next := g.lead()
			subscriber := mqtttest.Dial(t, serve(t, next, mqtt.Options{Lease: next.Lease}), &packets.Connect{
				ClientID: "subscriber", Properties: packets.Properties{SessionExpiryInterval: 3600},
			})
			subscriber.Subscribe("t", 1)
			publisher.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 7})
			acknowledged := false
			if leased {
				for _, pk := range publisher.ReceiveUntilClosed() {
					_, ack := pk.(*packets.Puback)
					acknowledged = acknowledged || ack
				}
				reader.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t"}}})
				for _, pk := range reader.ReceiveUntilClosed() {
					if _, ack := pk.(*packets.Suback); ack {
						t.Error("somebody new subscribes, and gets the retained messages of then")
					}
				}
			} else {
				mqtttest.Expect[*packets.Puback](publisher)
				acknowledged = true
			}
			subscriber.Ping() // nothing came before the answer
			if acknowledged == leased {
				t.Errorf("with a lease %v: acknowledged %v, and nobody has the message", leased, acknowledged)
			}
		}
	})
}

// unfenced writes though its term has ended, when the machine leads once more.
type unfenced struct {
	kv.KV
	node *Node
}

func (u unfenced) Apply(b *kv.Batch, durable bool) error {
	term, err := u.node.Lead(context.Background())
	if err != nil {
		return err
	}
	store, err := term.Store()
	if err != nil {
		return err
	}
	return store.Apply(b, durable)
}

// A machine leads once more, and a Server of its former term is still there, which does not know
// who has subscribed meanwhile. Without the fence it acknowledges a message that they do not get.
func TestMessageToAFormerServer(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		durable := func(clientID string) *packets.Connect {
			return &packets.Connect{ClientID: clientID, Properties: packets.Properties{SessionExpiryInterval: 3600}}
		}
		for _, fenced := range []bool{true, false} {
			g := newGroup(t, t.TempDir(), 2, nil)
			g.start(0, 1)
			defer g.stop(0, 1)
			leader, term := g.lead()
			former := serveFrom(t, func() (kv.KV, error) {
				store, err := term.Store()
				if !fenced {
					store = unfenced{store, g.nodes[leader]}
				}
				return store, err
			}, mqtt.Options{})
			mqtttest.Dial(t, former, durable("away")).Subscribe("t", 1) // so that messages are stored
			publisher := dialFormer(t, former, "publisher")
			handOver := func() *Term {
				if err := g.nodes[leader].TransferLeadership(); err != nil {
					t.Fatal(err)
				}
				leader, term = g.lead()
				return term
			}
			mqtttest.Dial(t, serve(t, handOver(), mqtt.Options{}), durable("subscriber")).Subscribe("t", 1)
			last := handOver()

			publisher.Send(&packets.Publish{Topic: "t", QoS: 1, PacketID: 7})
			acknowledged := !fenced
			if fenced {
				for _, pk := range publisher.ReceiveUntilClosed() {
					_, ack := pk.(*packets.Puback)
					acknowledged = acknowledged || ack
				}
			} else {
				mqtttest.Expect[*packets.Puback](publisher)
			}
			mqtttest.Dial(t, serve(t, last, mqtt.Options{}), durable("subscriber")).Ping() // nothing came before the answer
			if acknowledged == fenced {
				t.Errorf("with a fence %v: acknowledged %v, and the subscriber has nothing", fenced, acknowledged)
			}
		}
	})
}
