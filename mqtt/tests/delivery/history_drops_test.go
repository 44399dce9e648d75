package delivery

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

func eachDropHistory(t *testing.T, run func(*testing.T, *rand.Rand)) {
	t.Helper()
	for _, seed := range need.Seeds(t, 2, 8, 24) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { run(t, rand.New(rand.NewPCG(seed, 11))) })
		})
	}
}

// receivePending calls handle for each packet that the server has for c, until it has no more.
func receivePending(c *mqtttest.Client, handle func(packets.Packet)) {
	for more := true; more; {
		more = false
		synctest.Wait()
		c.Send(&packets.Pingreq{})
		for pk := c.Receive(); pk.Type() != packets.TypePingresp; pk = c.Receive() {
			more = true
			handle(pk)
		}
	}
}

// A subscriber leaves QoS 2 messages unanswered, which the server then drops because its queue is full, a
// permission is revoked, or the next connection accepts only small packets. Each must still get a PUBREL.
func TestDroppedMessagesReleaseTheirPacketIDs(t *testing.T) {
	t.Parallel()
	eachDropHistory(t, func(t *testing.T, random *rand.Rand) {
		d, rules := testkit.NewDisk(), new(testkit.ChangingRules)
		o := &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumDurableQueueMessages: 3, QueuePolicy: mqtt.DropOldest}}
		s := d.NewServer(t, o, rules)
		open, seen := map[uint16]bool{}, map[string]bool{}
		visit := func(answers bool) {
			connect := testkit.DurableConnect(packets.V5, "subscriber")
			connect.Properties.MaximumPacketSize = []uint32{0, 0, 100}[random.IntN(3)]
			c := mqtttest.Dial(t, s, connect)
			if !c.Connack.SessionPresent {
				c.Subscribe("+/x", 2)
			}
			receivePending(c, func(pk packets.Packet) {
				switch pk := pk.(type) {
				case *packets.Publish:
					if seen[string(pk.Payload)] && !open[pk.PacketID] {
						t.Errorf("received %.10q twice", pk.Payload)
					}
					open[pk.PacketID], seen[string(pk.Payload)] = true, true
					if answers {
						c.Send(&packets.Pubrec{PacketID: pk.PacketID})
					}
				case *packets.Pubrel:
					delete(open, pk.PacketID)
					c.Send(&packets.Pubcomp{PacketID: pk.PacketID})
				}
			})
			c.Close()
		}
		visit(true)
		for step := range 50 {
			switch n := random.IntN(10); {
			case n < 5:
				payload := fmt.Append(nil, step, strings.Repeat(" ", 200*random.IntN(2)))
				if err := s.Publish([]string{"a/x", "b/x"}[random.IntN(2)], payload, false, 2); err != nil {
					t.Fatal(err)
				}
			case n < 8:
				visit(random.IntN(4) == 0)
			case n < 9:
				rules.Denied.Store(!rules.Denied.Load())
				s.RecheckAccess()
			default:
				if random.IntN(2) == 0 { // otherwise it crashes
					s.Close()
				}
				s = d.NewServer(t, o, rules)
			}
			synctest.Wait()
			if counts := s.Stats().Deliveries; counts.Unaccounted() != 0 {
				t.Fatalf("step %d: deliveries are unaccounted for: %+v", step, counts)
			}
		}
		if visit(true); len(open) > 0 {
			t.Errorf("the client still holds the packet identifiers %v", open)
		}
	})
}

// While the store is known to be full, a message is either accepted and delivered, or refused and not delivered.
func TestMessagesRefusedForSpaceReachNobody(t *testing.T) {
	t.Parallel()
	eachDropHistory(t, func(t *testing.T, random *rand.Rand) {
		d := testkit.NewDisk()
		s := d.NewServer(t, nil)
		durable, transient := testkit.Dial(t, s, packets.V5, "durable"), mqtttest.Dial(t, s, mqtttest.Connect("transient"))
		durable.Subscribe("stored", 1)
		durable.Subscribe("$share/g/shared", 1)
		transient.Subscribe("stored", 1)
		transient.Subscribe("shared", 0)
		transient.Subscribe("live/+", 1)
		publisher, full := mqtttest.Dial(t, s, &packets.Connect{Version: packets.V5, ClientID: "publisher"}), false
		for step := range 30 {
			if random.IntN(4) == 0 {
				if full = !full; full {
					d.Fail(kv.ErrNoSpace)
					s.Publish(fmt.Sprint("new/", step), []byte("x"), true, 1) // this write finds the store full
				} else {
					d.Fail(nil)
				}
			}
			live := fmt.Sprint("live/", step)
			pk := &packets.Publish{Topic: []string{"stored", "shared", live}[random.IntN(3)], Payload: []byte("x"), QoS: 1, PacketID: 1, Retain: random.IntN(4) == 0}
			publisher.Send(pk)
			code, copies := mqtttest.Expect[*packets.Puback](publisher).Code, 0
			for _, c := range []*mqtttest.Client{durable, transient} {
				receivePending(c, func(got packets.Packet) {
					if copies++; got.(*packets.Publish).QoS > 0 {
						c.Send(&packets.Puback{PacketID: got.(*packets.Publish).PacketID})
					}
				})
			}
			wantCode, wantCopies := packets.CodeSuccess, 2
			switch {
			case full && (pk.Retain || pk.Topic != live):
				wantCode, wantCopies = packets.ErrQuotaExceeded, 0
			case pk.Topic == live:
				wantCopies = 1
			}
			if code != wantCode || copies != wantCopies {
				t.Fatalf("step %d, %s: %v and %d copies, want %v and %d", step, pk.Topic, code, copies, wantCode, wantCopies)
			}
		}
	})
}
