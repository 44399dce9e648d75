package store

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// When its store is lost the server ends by itself: it acknowledges nothing more, tells its
// clients, and writes nothing of what it knows. The next server goes on with what is there.
func TestLostStoreEndsTheServer(t *testing.T) {
	t.Parallel()
	for _, version := range []packets.Version{packets.V311, packets.V5} {
		t.Run(version.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				d := testkit.NewDisk()
				s := d.NewServer(t, nil)
				away := testkit.Dial(t, s, version, "away")
				away.Subscribe("t", 1)
				away.Disconnect(packets.CodeSuccess)
				pub, idle := testkit.Dial(t, s, version, "pub"), testkit.Dial(t, s, version, "idle")
				pub.Publish("t", "stored", 1, false)
				pub.Publish("t", "retained", 1, true)
				synctest.Wait()
				before := d.Dump(t)

				d.Fail(kv.ErrFenced)
				pub.Send(&packets.Publish{Topic: "t", Payload: []byte("late"), QoS: 1, Retain: true, PacketID: 77})
				for _, pk := range pub.ReceiveUntilClosed() {
					if ack, is := pk.(*packets.Puback); is {
						t.Errorf("answered with %v what the next server must get again", ack.Code)
					}
				}
				if version == packets.V5 {
					idle.ExpectDisconnect(packets.ErrServerShuttingDown)
				} else {
					idle.ExpectClosed()
				}
				<-s.Stopping()
				if err := s.Shutdown(t.Context()); err != nil {
					t.Errorf("Shutdown of a server that ends: %v", err)
				}
				if err := s.Options().Store.Err(); !errors.Is(err, mqtt.ErrStoreLost) || !errors.Is(err, kv.ErrFenced) {
					t.Errorf("the store's Err is %v, want ErrStoreLost", err)
				}
				d.Fail(nil)
				testkit.Advance(mqtttest.Patience)
				if !bytes.Equal(d.Dump(t), before) {
					t.Error("the store was written to after it had been lost")
				}

				next := testkit.Dial(t, d.NewServer(t, nil), version, "away")
				testkit.ExpectPresent(t, next, true)
				testkit.IsPublish(t, next.Message(), "stored", 1, false)
				testkit.IsPublish(t, next.Message(), "retained", 2, false)
				next.Ping()
			})
		})
	}
}

// Run, which serves until the server has stopped, says why it has.
func TestRunReturnsLostStore(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d := testkit.NewDisk()
		s := mqtt.New(&mqtt.Options{Store: d.Store(t)})
		ended := make(chan error, 1)
		go func() { ended <- s.Run(t.Context()) }() //arch:ok waited for below
		synctest.Wait()
		d.Fail(kv.ErrFenced) // the next totals meet it
		if err := <-ended; !errors.Is(err, mqtt.ErrStoreLost) {
			t.Errorf("Run = %v, want ErrStoreLost", err)
		}
	})
}
