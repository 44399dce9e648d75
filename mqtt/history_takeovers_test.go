package mqtt_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// quickReturns is a client that comes back again and again without waiting for anything but
// its CONNACK, and what the server's hooks should see of that, in this order.
type quickReturns struct {
	t      *testing.T
	random *rand.Rand
	dial   func() net.Conn
	want   []string
	known  uint32 // Session Expiry Interval of the session that the last connection has left
}

// returnsLog is a hook that notes what happens to the client "quick". The Keep Alive numbers
// its connections.
type returnsLog struct {
	mu   sync.Mutex
	seen []string
	end  chan struct{} // closed when it comes for the last time
}

func (l *returnsLog) add(c *mqtt.Client, format string, args ...any) {
	if c.ID() != "quick" {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.Conn() != nil { // a session that ends has none
		format = fmt.Sprintf("%d ", int(c.KeepAlive().Seconds())) + format
	}
	l.seen = append(l.seen, fmt.Sprintf(format, args...))
}

func (l *returnsLog) OnSessionEstablished(c *mqtt.Client, _ *packets.Connect) { l.add(c, "connected") }

func (l *returnsLog) OnDisconnect(c *mqtt.Client, _ error, _ bool) {
	for range int(c.KeepAlive().Seconds()) * 617 % 1000 { // it takes another time for each connection
		runtime.Gosched()
	}
	l.add(c, "disconnected")
	if c.KeepAlive() == lastReturn*time.Second {
		close(l.end)
	}
}

func (l *returnsLog) OnPublish(c *mqtt.Client, pk *packets.Publish) (*packets.Publish, error) {
	l.add(c, "%s", bytes.TrimRight(pk.Payload, "."))
	return pk, nil
}

func (l *returnsLog) OnSubscribed(c *mqtt.Client, pk *packets.Subscribe, _ []packets.Code) {
	l.add(c, "subscribed %s", pk.Subscriptions[0].Filter)
}

func (l *returnsLog) OnUnsubscribed(c *mqtt.Client, pk *packets.Unsubscribe) {
	l.add(c, "unsubscribed %s", pk.Filters[0])
}

const lastReturn = 60

// What one connection has sent happened before what the next one under the same identifier
// does: messages, Wills, subscriptions, the DISCONNECT with what it says about the session,
// and events [MQTT-4.6.0-5] [MQTT-3.1.4-3].
func TestQuickReconnects(t *testing.T) {
	t.Parallel()
	for _, transport := range append([]string{"memory", "tcp", "unknown"}, testkit.LayeredServer...) {
		for _, seed := range need.Seeds(t, 1, 1, 6) {
			t.Run(fmt.Sprint(transport, " seed ", seed), func(t *testing.T) {
				t.Parallel()
				log := &returnsLog{end: make(chan struct{})}
				s, dial := testkit.ServeLayered(t, transport, nil)
				switch transport {
				case "memory":
					dial = func() net.Conn { return s.Conn(t) }
				case "unknown":
					dial = dialUnknown(t, s.Server)
				}
				if err := s.AddHook(log, nil); err != nil {
					t.Fatal(err)
				}
				q := &quickReturns{t: t, random: rand.New(rand.NewPCG(seed, 7)), dial: dial}
				for number := uint16(1); number <= lastReturn; number++ {
					q.comeAndGo(number)
				}
				select {
				case <-log.end:
				case <-time.After(mqtttest.Patience):
					t.Error("the last connection has not ended")
				}
				log.mu.Lock()
				defer log.mu.Unlock()
				for i, event := range log.seen[1:] { // a session loses its subscriptions before or after its Will
					if strings.HasSuffix(event, "will") && log.seen[i] == "unsubscribed f" {
						log.seen[i], log.seen[i+1] = event, log.seen[i]
					}
				}
				if !slices.Equal(log.seen, q.want) {
					at := 0
					for at < min(len(log.seen), len(q.want)) && log.seen[at] == q.want[at] {
						at++
					}
					t.Errorf("from event %d on:\ngot  %s\nwant %s", at, strings.Join(log.seen[at:min(at+8, len(log.seen))], ", "), strings.Join(q.want[at:min(at+8, len(q.want))], ", "))
				}
			})
		}
	}
}

// dialUnknown serves connections of which the server knows no more than that they are a net.Conn.
func dialUnknown(t *testing.T, s *mqtt.Server) func() net.Conn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var served sync.WaitGroup
	t.Cleanup(served.Wait)
	t.Cleanup(func() { _ = l.Close() }) // nobody comes any more
	return func() net.Conn {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() }) // closed already if the client left
		accepted, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		served.Go(func() { _ = s.EstablishConnection("l", struct{ net.Conn }{accepted}) }) // it ends with the client
		return conn
	}
}

// comeAndGo is one connection. It ends with or without DISCONNECT, and its socket is closed
// or stays behind.
func (q *quickReturns) comeAndGo(number uint16) {
	expects := func(format string, args ...any) {
		q.want = append(q.want, fmt.Sprintf("%d ", number)+fmt.Sprintf(format, args...))
	}
	chance := func(n int) bool { return q.random.IntN(n) == 0 }
	connect := &packets.Connect{ClientID: "quick", Version: packets.V5, KeepAlive: number, CleanStart: chance(4), WillFlag: chance(2)}
	if chance(3) {
		connect.Version = packets.V311
	}
	if connect.WillFlag {
		connect.Will = packets.Will{Topic: "will", Payload: []byte("will")}
	}
	present := q.known > 0 && !connect.CleanStart
	expiry := uint32(0)
	switch {
	case connect.Version == packets.V311 && !connect.CleanStart:
		expiry = 1000
	case connect.Version == packets.V5 && chance(2):
		expiry = 1000
		connect.Properties.SessionExpiryInterval = expiry
	}
	c := mqtttest.NewClient(q.t, q.dial(), connect.Version)
	c.Send(connect)
	if ack := mqtttest.Expect[*packets.Connack](c); ack.Code.Failed() || ack.SessionPresent != present {
		q.t.Fatalf("connection %d: %v, session present %v, want %v", number, ack.Code, ack.SessionPresent, present)
	}
	expects("connected")
	var last []packets.Packet
	for i := range q.random.IntN(4) {
		qos := byte(q.random.IntN(2))
		pk := &packets.Publish{Topic: "t", QoS: qos, Payload: []byte("message " + fmt.Sprint(i))}
		if qos > 0 {
			pk.PacketID = uint16(i + 1)
		}
		expects("%s", pk.Payload)
		if chance(10) { // the kernel takes no more than this from a client that closes before it has read everything
			pk.Payload = append(pk.Payload, bytes.Repeat([]byte("."), 20_000)...)
		}
		last = append(last, pk)
	}
	subscribes := expiry == 0 && chance(3) // else the next session has it, too
	if subscribes {
		last = append(last, &packets.Subscribe{PacketID: 9, Subscriptions: []packets.Subscription{{Filter: "f"}}})
		expects("subscribed f")
	}
	says := !chance(3)
	if says {
		bye := new(packets.Disconnect)
		if expiry > 0 && connect.Version == packets.V5 && chance(2) { // the session ends
			expiry = 0
			bye.Properties.Set(packets.PropSessionExpiryInterval)
		}
		last = append(last, bye)
	}
	if len(last) > 0 {
		c.Send(last...)
	}
	if connect.WillFlag && !says {
		expects("will")
	}
	if subscribes {
		q.want = append(q.want, "unsubscribed f")
	}
	expects("disconnected")
	q.known = expiry
	if chance(2) || number == lastReturn {
		c.Close()
	}
}
