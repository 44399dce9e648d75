package edge_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
)

// willDelay is how long the Will of an interrupted client waits in these tests.
const willDelay = 30 * time.Second

// linked starts a broker whose clients connect through a link.
func linked(t *testing.T, o edgetest.Options, hooks ...any) (*mqtttest.Server, *edgetest.Link) {
	t.Helper()
	s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, WillRestartDelay: willDelay}, hooks...)
	return s, relink(t, s, o)
}

// relink makes further clients use a new link.
func relink(t *testing.T, s *mqtttest.Server, o edgetest.Options) *edgetest.Link {
	t.Helper()
	link := edgetest.Connect(t, s.Server, o)
	s.Via(func() (net.Conn, error) { return link.Dial(t, "memory") })
	return link
}

func dial(t *testing.T, s *mqtttest.Server, id string) *mqtttest.Client {
	t.Helper()
	return mqtttest.Dial(t, s, mqtttest.Connect(id))
}

func dialWithWill(t *testing.T, s *mqtttest.Server, id string) *mqtttest.Client {
	t.Helper()
	pk := mqtttest.Connect(id)
	pk.Will = packets.Will{Topic: "will", Payload: []byte(id)}
	return mqtttest.Dial(t, s, pk)
}

func expect(t *testing.T, c *mqtttest.Client, payloads ...string) {
	t.Helper()
	for _, want := range payloads {
		if got := string(c.Message().Payload); got != want {
			t.Fatalf("received %.40q, want %.40q", got, want)
		}
	}
}

// onPublish is a hook that sees the topic of every message.
func onPublish(f func(topic string)) *mqtt.HookFuncs {
	return &mqtt.HookFuncs{OnPublish: func(_ *mqtt.Client, pk *packets.Publish) bool { f(pk.Topic); return true }}
}

func TestBlockedHookDelaysOnlyItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		s, link := linked(t, edgetest.Options{}, onPublish(func(topic string) {
			if topic == "blocks" {
				<-resume
			}
		}))
		sub, blocked, other := dial(t, s, "sub"), dial(t, s, "blocked"), dial(t, s, "other")
		sub.Subscribe("#", 0)
		synctest.Wait()
		began := time.Now()
		blocked.Publish("blocks", "first", 0, false)
		synctest.Wait()
		blocked.Publish("t", "second", 0, false)
		other.Publish("t", "other", 1, false)
		expect(t, sub, "other")
		if took := time.Since(began); took > 10*time.Millisecond || link.Down.Stalls() != 1 {
			t.Errorf("the other client waited %v, and the reader was replaced %d times; want at most 10ms, and once", took, link.Down.Stalls())
		}
		close(resume)
		blocked.Publish("t", "third", 0, false)
		expect(t, sub, "first", "second", "third")
	})
}

func TestSlowHooksRunSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 200
		s, _ := linked(t, edgetest.Options{}, onPublish(func(string) { <-time.After(time.Millisecond) }))
		sub := dial(t, s, "sub")
		sub.Subscribe("t", 0)
		var all []*mqtttest.Client
		for i := range clients {
			all = append(all, dial(t, s, strconv.Itoa(i)))
		}
		synctest.Wait()
		began := time.Now()
		for _, c := range all {
			c.Publish("t", "m", 0, false)
		}
		for range all {
			expect(t, sub, "m")
		}
		if took := time.Since(began); took > 20*time.Millisecond {
			t.Errorf("%d messages with a hook of 1ms took %v", clients, took)
		}
	})
}

func TestSubscriberThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{Capabilities: mqtt.Capabilities{MaximumQueueBytes: 1 << 20}})
		relink(t, s, edgetest.Options{})
		stalled, sub, pub := dial(t, s, "stalled"), dial(t, s, "sub"), dial(t, s, "pub")
		stalled.Subscribe("t", 0)
		sub.Subscribe("t", 0)
		payload := strings.Repeat("x", 100<<10)
		for range 200 {
			pub.Publish("t", payload, 1, false)
			expect(t, sub, payload)
		}
		if s.Stats().MessagesDropped == 0 {
			t.Error("no message for the stalled subscriber was dropped, so something has buffered all 20 MB")
		}
	})
}

func TestLargePacket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, edgetest.Options{})
		c := dial(t, s, "c")
		c.Subscribe("t", 0)
		var payload bytes.Buffer
		for i := 0; payload.Len() < 700<<10; i++ {
			fmt.Fprint(&payload, i)
		}
		c.Publish("t", payload.String(), 0, false)
		expect(t, c, payload.String())
	})
}

// pausable is the edge's end of a link. While it is paused, nothing is sent to the leader.
type pausable struct {
	net.Conn
	mu     sync.Mutex
	paused chan struct{}
}

func (p *pausable) options(timing edge.Timing) edgetest.Options {
	return edgetest.Options{Timing: timing, Wrap: func(c net.Conn) net.Conn { p.Conn = c; return p }}
}

func (p *pausable) pause() (resume func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	paused := make(chan struct{})
	p.paused = paused
	return func() { close(paused) }
}

func (p *pausable) Write(b []byte) (int, error) {
	p.mu.Lock()
	paused := p.paused
	p.mu.Unlock()
	if paused != nil {
		<-paused
	}
	return p.Conn.Write(b)
}

// What a client sent on its old connection happens before what it does on the next, even if the old node is slow.
func TestTakeoverWaitsForTheOldNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow pausable
		s, _ := linked(t, slow.options(edge.Timing{}))
		old := dialWithWill(t, s, "c")
		relink(t, s, edgetest.Options{})
		sub := dial(t, s, "sub")
		sub.Subscribe("#", 0)
		time.AfterFunc(2*time.Second, slow.pause())
		old.Publish("t", "old", 0, false)
		old.Send(&packets.Disconnect{})
		dial(t, s, "c").Publish("t", "new", 0, false)
		expect(t, sub, "old", "new") // and no Will
	})
}

func TestWillsAfterAFailure(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *edgetest.Link, *pausable){
		"killed": func(_ *testing.T, l *edgetest.Link, _ *pausable) { l.Up.Abort() },
		"frozen": func(t *testing.T, _ *edgetest.Link, p *pausable) { t.Cleanup(p.pause()) },
		"drained": func(t *testing.T, l *edgetest.Link, _ *pausable) {
			if n := l.Up.Evict(10, func(string) bool { return true }); n != 2 {
				t.Errorf("evicted %d clients, want 2", n)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var conn pausable
				s, link := linked(t, conn.options(edge.DefaultTiming))
				dialWithWill(t, s, "returns")
				gone := dialWithWill(t, s, "gone")
				relink(t, s, edgetest.Options{})
				sub := dial(t, s, "sub")
				sub.Subscribe("will", 0)
				began := time.Now()
				fail(t, link, &conn)
				synctest.Wait()
				dialWithWill(t, s, "returns")
				if name == "drained" {
					gone.ExpectDisconnect(packets.ErrServerShuttingDown)
				}
				will := mqtttest.ExpectWithin[*packets.Publish](sub, 2*willDelay)
				if waited := time.Since(began); string(will.Payload) != "gone" || waited < willDelay {
					t.Errorf("the Will of %q came after %v; want that of the client that is gone, after %v", will.Payload, waited, willDelay)
				}
				<-time.After(willDelay)
				sub.Ping() // fails if there is another Will
			})
		})
	}
}

func TestWillOfAClientThatHangsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, link := linked(t, edgetest.Options{})
		sub := dial(t, s, "sub")
		sub.Subscribe("will", 0)
		dialWithWill(t, s, "c").Close()
		expect(t, sub, "c")
		synctest.Wait()
		if up, down := link.Up.Clients(), link.Down.Clients(); up != 1 || down != 1 {
			t.Errorf("the ends of the link have %d and %d clients, want 1", up, down)
		}
	})
}

// pauses is a rate limit of one read per second.
type pauses struct{}

func (pauses) OnRead(c *mqtt.Client, publishes, _ int) time.Duration {
	if c.ID() == "limited" && publishes > 0 {
		return time.Second
	}
	return 0
}

func TestRateLimitPausesOneStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, edgetest.Options{}, pauses{})
		limited, other := dial(t, s, "limited"), dial(t, s, "other")
		synctest.Wait()
		began := time.Now()
		limited.Publish("t", "1", 1, false)
		other.Publish("t", "2", 1, false)
		if took := time.Since(began); took != 0 {
			t.Errorf("the other client waited %v", took)
		}
		limited.Publish("t", "3", 1, false)
		if took := time.Since(began); took != time.Second {
			t.Errorf("the limited client waited %v, want 1s", took)
		}
	})
}

func TestPanicEndsOnlyItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, edgetest.Options{}, onPublish(func(topic string) {
			if topic == "panics" {
				panic("in a hook")
			}
		}))
		c, other := dial(t, s, "c"), dial(t, s, "other")
		synctest.Wait()
		c.Publish("panics", "", 0, false)
		c.ExpectClosed()
		other.Publish("t", "", 1, false)
	})
}

// Idle streams are trimmed, and work afterward. A lone message is not delayed.
func TestQuietLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := linked(t, edgetest.Options{Timing: edge.DefaultTiming})
		sub, pub := dial(t, s, "sub"), dial(t, s, "pub")
		sub.Subscribe("t", 0)
		for range 3 {
			began := time.Now()
			for range 100 {
				pub.Publish("t", "m", 2, false)
				expect(t, sub, "m")
			}
			if took := time.Since(began); took != 0 {
				t.Errorf("messages were delayed by %v", took)
			}
			<-time.After(time.Minute)
		}
	})
}

func TestClientThatTheLeaderDoesNotAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := edgetest.Pipe(t)
		stopping := make(chan struct{})
		up := edge.NewUplink(near, edge.UplinkOptions{})
		defer up.Close()
		down := edge.NewDownlink(far, edge.DownlinkOptions{
			Stopping: stopping, Accept: func(listener string, _ net.Conn) error { return errors.New("no listener " + listener) },
		})
		client, conn := edgetest.Pipe(t)
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		if err := up.Carry(t.Context(), "other", conn); !errors.Is(err, edge.RefusedError("no listener other")) {
			t.Errorf("Carry returned %v, want the leader's reason", err)
		}
		close(stopping)
		time.AfterFunc(time.Second, down.Close)
		if err := up.Carry(t.Context(), "other", conn); !errors.Is(err, edge.ErrLinkDown) {
			t.Errorf("Carry to a leader that stops returned %v, want ErrLinkDown", err)
		}
		if n, err := conn.Read(make([]byte, 8)); n != 1 {
			t.Errorf("the connection cannot be carried again: read %d bytes, %v", n, err)
		}
	})
}
