package store

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

func TestQoS2FlowsAreCompletedAfterExpiryAndRestart(t *testing.T) {
	for _, tc := range []struct {
		name string
		// queue is the limit. At 2, the messages expire to make room while the client is offline.
		queue               int
		crash, restartAgain bool
	}{
		{"shutdown", 10, false, false},
		{"crash", 10, true, false},
		{"full queue", 2, false, false},
		{"full queue and second restart", 2, true, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenarioWith(t, packets.V5, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: tc.queue}})
				c := sc.ConnectDurable("c")
				c.Subscribe("t", 2)
				var held []uint16
				for range 2 {
					pk := &packets.Publish{Topic: "t", Payload: []byte("old"), QoS: 2, Properties: packets.Properties{MessageExpiryInterval: 5}}
					if err := sc.PublishPacket(pk); err != nil {
						t.Fatal(err)
					}
					held = append(held, testkit.ExpectPublish(t, c, "old").PacketID)
				}
				if tc.crash {
					sc.Crash()
				} else {
					sc.StopServer()
					sc.StartServer()
				}
				testkit.Advance(10 * time.Second)
				sc.MustPublish("t", "new", 1)
				if tc.restartAgain {
					sc.StopServer()
					sc.StartServer()
				}
				c = sc.ConnectDurable("c")
				for _, id := range held {
					if got := mqtttest.Expect[*packets.Pubrel](c).PacketID; got != id {
						t.Fatalf("PUBREL for %d, want %d", got, id)
					}
					c.Send(&packets.Pubcomp{PacketID: id})
				}
				testkit.ExpectMessages(t, c, "new")
				if st := sc.Stats(); st.Inflight != 0 || st.Queued != 0 {
					t.Errorf("%d in flight, %d queued", st.Inflight, st.Queued)
				}
				sc.StopServer()
				sc.StartServer()
				testkit.ExpectNothing(t, sc.ConnectDurable("c"))
			})
		})
	}
}

// An idle server stores its totals once a minute, until a client connects whose session is timed from its disconnection.
func TestIdleServerRarelyWrites(t *testing.T) {
	for idle := time.Second; idle < 3*time.Minute; idle += 11 * time.Second {
		for _, uptime := range []time.Duration{0, time.Second, 40 * time.Second} { // of that client; 0 if there is none
			synctest.Test(t, func(t *testing.T) {
				d := testkit.NewDisk()
				s := d.NewServer(t, nil)
				mqtttest.Dial(t, s, testkit.DurableConnect(packets.V311, "forever"))
				firstWrite := time.Now().Add(5 * time.Second)
				testkit.Advance(5*time.Second + idle)
				pk := testkit.DurableConnect(packets.V5, "c")
				if pk.Properties.SessionExpiryInterval = 4; uptime > 0 {
					mqtttest.Dial(t, s, pk)
					testkit.Advance(uptime)
				}
				store := d.Store(t) // the server has crashed
				state, err := store.Load()
				if err = errors.Join(err, store.Close()); err != nil {
					t.Fatal(err)
				}
				if want := firstWrite.Add(idle.Truncate(time.Minute)); uptime == 0 && !state.At.Equal(want) {
					t.Errorf("after %v, the last write was at %v, want %v", idle, state.At, want)
				}
				testkit.Advance(3900 * time.Millisecond)
				testkit.ExpectPresent(t, mqtttest.Dial(t, d.NewServer(t, nil), pk), uptime > 0)
			})
		}
	}
}

// The store shows only roughly when the server has crashed. That must never shorten a session.
func TestCrashNeverShortensASession(t *testing.T) {
	for _, uptime := range []time.Duration{time.Second, 4900 * time.Millisecond, 9900 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			d := testkit.NewDisk()
			d.NewServer(t, nil).Close()
			testkit.Advance(time.Hour)
			pk := testkit.DurableConnect(packets.V5, "c")
			pk.Properties.SessionExpiryInterval = 4
			mqtttest.Dial(t, d.NewServer(t, nil), pk)
			testkit.Advance(uptime)
			d.Store(t).Close() // the server has crashed
			testkit.Advance(3900 * time.Millisecond)
			testkit.ExpectPresent(t, mqtttest.Dial(t, d.NewServer(t, nil), pk), true)
			d.Store(t).Close()
			testkit.Advance(11 * time.Second)
			testkit.ExpectPresent(t, mqtttest.Dial(t, d.NewServer(t, nil), pk), false)
		})
	}
}
