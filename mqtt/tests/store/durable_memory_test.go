package store

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// What many durable sessions wait for is in memory once, whoever of them is connected and
// does not read, and the most of it only in the store.
func TestMemoryOfQueuesThatAreNotRead(t *testing.T) { // not parallel: it measures the heap
	need.NoRace(t)
	const (
		receivers = 40
		messages  = 100
		size      = 128 << 10
	)
	for _, connected := range []bool{true, false} { // false: they come when everything is queued
		t.Run(fmt.Sprint("connected ", connected), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := testkit.NewDisk()
				s := disk.NewServer(t, &mqtt.Options{SysTopicResendInterval: -1})
				come := func(subscribe bool) {
					for i := range receivers {
						c := testkit.Dial(t, s, packets.V5, fmt.Sprint("deaf ", i))
						if subscribe {
							c.Subscribe("t", 1)
						}
						if subscribe && !connected {
							c.Disconnect(packets.CodeSuccess)
						}
					}
				}
				come(true)
				for i := range messages {
					if err := s.Publish("t", testkit.Numbered(i, size), false, 1); err != nil {
						t.Fatal(err)
					}
				}
				synctest.Wait()
				before := testkit.HeapInUse()
				if !connected {
					come(false)
				}
				synctest.Wait()
				after := testkit.HeapInUse()
				if inflight := s.Stats().Inflight; inflight < receivers {
					t.Errorf("only %d messages were sent", inflight)
				}
				stored := int64(messages * size) // by the disk, which is in memory here
				if connected && after > 4*stored || !connected && after-before > 2*stored {
					t.Errorf("the heap has %d bytes, %d more than before; all messages have %d", after, after-before, stored)
				}
				reader := mqtttest.Dial(t, s, testkit.DurableConnect(packets.V5, "deaf 0")) // its session goes on
				for i := range messages {
					if got := mqtttest.Expect[*packets.Publish](reader); string(got.Payload) != string(testkit.Numbered(i, size)) {
						t.Fatalf("message %d is another", i)
					} else {
						reader.Send(&packets.Puback{PacketID: got.PacketID})
					}
				}
			})
		})
	}
}
