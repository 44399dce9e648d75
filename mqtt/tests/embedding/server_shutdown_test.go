package embedding

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// shutDown begins a shutdown that clients may delay for some time.
func shutDown(t *testing.T, s *mqtttest.Server, timeout time.Duration) (ended <-chan error) {
	t.Helper()
	result := make(chan error, 1) // the one result
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	go func() {
		defer cancel()
		result <- s.Shutdown(ctx)
	}()
	return result
}

// newServerInMemory starts a server without a store, also where tests have one.
func newServerInMemory(t *testing.T, hooks ...any) *mqtttest.Server {
	t.Helper()
	opts := testkit.QuietOptions()
	opts.MemoryBudget = testkit.InMemory
	return mqtttest.NewServerWith(t, opts, hooks...)
}

// Clients that read and acknowledge get all that waits for them before they are told.
func TestShutdownDeliversQueuedMessages(t *testing.T) {
	t.Parallel()
	for _, qos := range []byte{1, 2} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newServerInMemory(t)
				slow := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "slow"), 5))
				slow.Subscribe("t", qos)
				pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
				want := testkit.PublishMany(t, pub, "t", "m", 500, qos)
				ended := shutDown(t, s, time.Minute)
				pub.ExpectDisconnect(packets.ErrServerShuttingDown) // nothing waits for it
				var got []string
				for len(got) < len(want) {
					testkit.Advance(20 * time.Millisecond)
					got = append(got, testkit.ReceiveMessages(t, slow, 1)...)
				}
				if !slices.Equal(got, want) {
					t.Errorf("got %q", got)
				}
				slow.ExpectDisconnect(packets.ErrServerShuttingDown)
				if err := <-ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A client that acknowledges nothing is waited for a few seconds, one that does not come
// to an end until shortly before the time is over. Both are told.
func TestShutdownDoesNotWaitForever(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name   string
		pause  time.Duration // between acknowledgements, 0: there are none
		within [2]time.Duration
	}{
		{"silent", 0, [2]time.Duration{3 * time.Second, 5 * time.Second}},
		{"slow", 300 * time.Millisecond, [2]time.Duration{58 * time.Second, time.Minute}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newServerInMemory(t)
				c := mqtttest.Dial(t, s, testkit.WithReceiveMaximum(testkit.CleanConnect(packets.V5, "c"), 1))
				c.Subscribe("t", 1)
				testkit.PublishMany(t, mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 300, 1)
				begin := time.Now()
				ended := shutDown(t, s, time.Minute)
				for {
					pk := mqtttest.ExpectWithin[packets.Packet](c, time.Minute)
					if pk.Type() == packets.TypeDisconnect {
						break
					}
					if tt.pause > 0 {
						c.Send(&packets.Puback{PacketID: pk.(*packets.Publish).PacketID})
						testkit.Advance(tt.pause)
					}
				}
				c.Close()
				if err := <-ended; err != nil {
					t.Error(err)
				}
				if took := time.Since(begin); took < tt.within[0] || took > tt.within[1] {
					t.Errorf("it took %v, want %v", took, tt.within)
				}
			})
		})
	}
}

// A restart is over soon, whatever clients do: those of a server with a store find what waits for
// them at the next one, and all others wait for that.
func TestRestartWaitsForNobody(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name    string
		connect *packets.Connect
		pings   bool
	}{
		{"durable, pings and acknowledges nothing", testkit.DurableConnect(packets.V5, "c"), true},
		{"not durable, pings and acknowledges nothing", testkit.CleanConnect(packets.V5, "c"), true},
		{"durable, reads nothing", testkit.DurableConnect(packets.V311, "c"), false},
		{"not durable, reads nothing", testkit.CleanConnect(packets.V311, "c"), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				sc := testkit.NewScenario(t, packets.V5)
				conn := sc.Conn(t)
				c := mqtttest.NewClient(t, conn, tt.connect.Version)
				c.Send(tt.connect)
				mqtttest.Expect[*packets.Connack](c)
				c.Subscribe("t", 1)
				testkit.PublishMany(t, mqtttest.Dial(t, sc.Server, testkit.CleanConnect(packets.V5, "pub")), "t", "m", 50, 1)
				if tt.pings {
					go func() { _, _ = io.Copy(io.Discard, conn) }() //arch:ok ends with the connection
					go func() {                                      //arch:ok ends with the connection
						for _, err := conn.Write([]byte{0xc0, 0}); err == nil; _, err = conn.Write([]byte{0xc0, 0}) {
							testkit.Advance(100 * time.Millisecond)
						}
					}()
				}
				began := time.Now()
				if err := <-shutDown(t, sc.Server, time.Minute); err != nil {
					t.Error(err)
				}
				if took := time.Since(began); took > 600*time.Millisecond {
					t.Errorf("it took %v", took)
				}
				testkit.Advance(time.Second) // the client notices
				if tt.connect.CleanStart {
					return
				}
				sc.StartServer()
				c = mqtttest.Dial(t, sc.Server, tt.connect)
				if got := testkit.ReceiveMessages(t, c, 50); len(got) != 50 {
					t.Errorf("%d messages are left", len(got))
				}
			})
		})
	}
}
