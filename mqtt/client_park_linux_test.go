package mqtt

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/packets"
)

// parkServer serves TCP on loopback and admits everybody.
func parkServer(t *testing.T, hooks ...any) (*Server, string) {
	t.Helper()
	return parkServerWith(t, &Options{}, hooks...)
}

func parkServerWith(t *testing.T, opts *Options, hooks ...any) (*Server, string) {
	t.Helper()
	opts.SysTopicResendInterval = -1
	s := New(opts)
	for _, hook := range append(hooks, HookFuncs{OnConnect: func(*Client) packets.Code { return packets.CodeSuccess }}) {
		if err := s.AddHook(hook, nil); err != nil {
			t.Fatal(err)
		}
	}
	l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	if err := errors.Join(s.AddListener(l), s.Serve()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, l.Address()
}

// socketPeer is a connected client by hand.
type socketPeer struct {
	t *testing.T
	net.Conn
	*packets.Reader
}

func dialPeer(t *testing.T, addr string, connect packets.Connect) *socketPeer {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	connect.Version = packets.V5
	p := &socketPeer{t, conn, packets.NewReader(conn, 0)}
	p.SetVersion(packets.V5)
	p.send(&connect)
	p.expect(packets.TypeConnack)
	return p
}

func (p *socketPeer) send(pks ...packets.Packet) {
	p.t.Helper()
	for _, pk := range pks {
		b, err := pk.Append(nil, packets.V5)
		if err == nil {
			_, err = p.Write(b)
		}
		if err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *socketPeer) expect(want packets.Type) packets.Packet {
	p.t.Helper()
	if err := p.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		p.t.Fatal(err)
	}
	pk, err := p.ReadPacket()
	if err != nil || pk.Type() != want {
		p.t.Fatalf("got %v, %v; want %v", pk, err, want)
	}
	return pk
}

// park parks a client and waits until it is.
func park(t *testing.T, s *Server, clientID string) *Client {
	t.Helper()
	c, ok := s.Client(clientID)
	if !ok {
		t.Fatalf("%s is not connected", clientID)
	}
	eventually(t, clientID+" parks", func() bool {
		c.requestPark(s.clock.Now() + 1)
		return c.parked.Load()
	})
	return c
}

// Park parks a client and waits until it is, for tests outside the package.
func Park(t *testing.T, s *Server, clientID string) {
	t.Helper()
	park(t, s, clientID)
}

// AskToPark asks every connection to park.
func AskToPark(s *Server) {
	for _, c := range s.connections() {
		c.requestPark(s.clock.Now() + 1)
	}
}

func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	late := time.After(10 * time.Second)
	for !is() {
		select {
		case <-tick.C:
		case <-late:
			t.Fatal("it did not happen: " + what)
		}
	}
}

func TestParkedConnectionResumes(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
	p.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "t", QoS: 2}}})
	p.expect(packets.TypeSuback)
	first := &packets.Publish{Topic: "t", Payload: []byte("x"), Properties: packets.Properties{TopicAlias: 3}}
	p.send(first)
	p.expect(packets.TypePublish)
	for range 3 {
		park(t, s, "p")
		if err := s.Publish("t", []byte("to a parked one"), false, 1); err != nil {
			t.Fatal(err)
		}
		got := p.expect(packets.TypePublish).(*packets.Publish)
		p.send(&packets.Puback{PacketID: got.PacketID})
		p.send(&packets.Publish{Payload: []byte("by alias"), Properties: packets.Properties{TopicAlias: 3}})
		if got := p.expect(packets.TypePublish).(*packets.Publish); got.Topic != "t" || string(got.Payload) != "by alias" {
			t.Errorf("got %q on %q: the Topic Alias did not survive parking", got.Payload, got.Topic)
		}
	}
	park(t, s, "p")
	if _, err := p.Write([]byte{0xC0}); err != nil { // half a PINGREQ wakes it; it cannot park now
		t.Fatal(err)
	}
	c, _ := s.Client("p")
	eventually(t, "half a packet wakes", func() bool { return !c.parked.Load() })
	before := s.clock.Now()
	c.requestPark(before + 1)
	eventually(t, "the attempt is noted", func() bool { return instant(c.parkedAt.Load()) > before })
	if _, err := p.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	p.expect(packets.TypePingresp)
}

func TestParkedConnectionEnds(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		do   func(t *testing.T, s *Server, addr string, p *socketPeer)
		want packets.Code // of the DISCONNECT, 0 for none
	}{
		{"by its peer", func(t *testing.T, _ *Server, _ string, p *socketPeer) {
			if err := p.Close(); err != nil {
				t.Error(err)
			}
		}, 0},
		{"by the server", func(_ *testing.T, s *Server, _ string, _ *socketPeer) {
			c, _ := s.Client("p")
			c.Close()
		}, packets.ErrAdministrativeAction},
		{"by takeover", func(t *testing.T, _ *Server, addr string, _ *socketPeer) {
			dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true})
		}, packets.ErrSessionTakenOver},
		{"by its keep alive", func(_ *testing.T, s *Server, _ string, _ *socketPeer) {
			c, _ := s.Client("p")
			c.expire(s.clock.Now() + instant(time.Hour))
		}, packets.ErrKeepAliveTimeout},
		{"by shutdown", func(t *testing.T, s *Server, _ string, _ *socketPeer) {
			var wg sync.WaitGroup
			wg.Go(func() { _ = s.Shutdown(t.Context()) }) // ends when the test has read the DISCONNECT
			t.Cleanup(wg.Wait)
		}, packets.ErrServerShuttingDown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			gone := make(chan error, 2)
			s, addr := parkServer(t, HookFuncs{OnClose: func(_ *Client, err error) { gone <- err }})
			p := dialPeer(t, addr, packets.Connect{ClientID: "p", CleanStart: true, KeepAlive: 60})
			c := park(t, s, "p")
			tc.do(t, s, addr, p)
			if tc.want != 0 {
				if got := p.expect(packets.TypeDisconnect).(*packets.Disconnect); got.Code != tc.want {
					t.Errorf("DISCONNECT with %v, want %v", got.Code, tc.want)
				}
				_ = p.Close() // the server lingers for it
			}
			select {
			case <-gone:
			case <-time.After(10 * time.Second):
				t.Fatal("OnClose was not called")
			}
			eventually(t, "the server forgets it", func() bool {
				parker := s.parker.Load()
				parker.mu.Lock()
				defer parker.mu.Unlock()
				return parker.slots[c.fd].Client != c
			})
		})
	}
}

// A connection that could not be parked leaves nothing of it in the parker.
func TestParkingThatFails(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	dialPeer(t, addr, packets.Connect{ClientID: "c", CleanStart: true})
	p := s.parker.Load()
	p.poller.Close()
	c, _ := s.Client("c")
	eventually(t, "the connection to be asked to park", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for i := range p.slots {
			if p.slots[i].Client == c {
				return true
			}
		}
		return false
	})
	c.Close()
	eventually(t, "its place to be free", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for i := range p.slots {
			if p.slots[i].Client != nil {
				return false
			}
		}
		return len(p.awake) == 0
	})
}

// said is a log that is read while it is written.
type said struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (s *said) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines.Write(b)
}

func (s *said) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lines.String()
}

// breakPoller puts another file in the place of the epoll instance that waits for a parked
// client, so that waiting fails as soon as Go's poller, which knows the old one, sees an
// event.
func breakPoller(t *testing.T, parked *Client) {
	t.Helper()
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = null.Close() }() // it was only read
	for _, epoll := range epollOf(t, parked) {
		kept, err := syscall.Dup(epoll)
		if err == nil {
			err = syscall.Dup3(int(null.Fd()), epoll, syscall.O_CLOEXEC)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = syscall.Close(kept) }) // nothing was written to it
	}
}

// epollOf finds the descriptors of the epoll instance that waits for a parked client: no other one does.
func epollOf(t *testing.T, parked *Client) (found []int) {
	t.Helper()
	all, err := os.ReadDir("/proc/self/fdinfo")
	if err != nil {
		t.Fatal(err)
	}
	target := regexp.MustCompile(fmt.Sprintf(`(?m)^tfd: +%d `, parked.fd))
	for _, entry := range all {
		info, _ := os.ReadFile("/proc/self/fdinfo/" + entry.Name()) // another test may have closed it
		if target.Match(info) {
			fd, err := strconv.Atoi(entry.Name())
			if err != nil {
				t.Fatal(err)
			}
			found = append(found, fd)
		}
	}
	if found == nil {
		t.Fatal("nobody waits for the client")
	}
	return found
}

// When parked connections cannot be waited for any more, all of them get their
// goroutines back and the operator is told.
func TestParkedConnectionsCannotBeWaitedFor(t *testing.T) {
	t.Parallel()
	var log said
	s, addr := parkServerWith(t, &Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	peers := map[string]*socketPeer{}
	for _, id := range []string{"a", "b", "c"} {
		peers[id] = dialPeer(t, addr, packets.Connect{ClientID: id, CleanStart: true})
	}
	a, b := park(t, s, "a"), park(t, s, "b")
	breakPoller(t, a)
	peers["a"].send(&packets.Pingreq{})
	eventually(t, "all connections wake", func() bool { return !a.parked.Load() && !b.parked.Load() })
	for _, p := range peers {
		p.send(&packets.Pingreq{})
	}
	peers["a"].expect(packets.TypePingresp)
	for _, p := range peers {
		p.expect(packets.TypePingresp)
	}
	before := s.clock.Now()
	b.requestPark(before + 1)
	peers["b"].send(&packets.Pingreq{}) // answered by the goroutine that did not park
	peers["b"].expect(packets.TypePingresp)
	late := dialPeer(t, addr, packets.Connect{ClientID: "late", CleanStart: true})
	c, _ := s.Client("late")
	c.requestPark(s.clock.Now() + 1)
	late.send(&packets.Pingreq{})
	late.expect(packets.TypePingresp)
	if a.parked.Load() || b.parked.Load() || c.parked.Load() {
		t.Error("a connection parks, though nobody would wake it")
	}
	if got := log.String(); strings.Count(got, "level=ERROR") != 1 || !strings.Contains(got, "idle connections use more memory") ||
		!strings.Contains(got, "epoll_wait: invalid argument") {
		t.Errorf("logged %s", got)
	}
}

// awakeParker has n connections that are awake and were just heard.
func awakeParker(n int) *parker {
	p := &parker{server: New(&Options{SysTopicResendInterval: -1}), awake: make(map[*Client]struct{})}
	for range n {
		c := &Client{parkable: true}
		c.session.Store(new(session))
		c.lastReceived.Store(int64(time.Hour))
		p.markAwake(c)
	}
	return p
}

// Looking for who is silent allocates nothing, and keeps nobody.
func TestParkScanAllocatesNothing(t *testing.T) {
	p := awakeParker(1000)
	list, asked := p.requestParkAll(nil, instant(time.Hour))
	if allocated := testing.AllocsPerRun(20, func() { list, asked = p.requestParkAll(list, instant(time.Hour)) }); allocated != 0 || asked != 0 || len(list) != 1000 {
		t.Errorf("%v allocations to look at %d connections, of which %d are silent; want 0, 1000, 0", allocated, len(list), asked)
	}
	if slices.ContainsFunc(list, func(c *Client) bool { return c != nil }) {
		t.Error("the list keeps connections from being collected")
	}
}

// The more there is to look at, the longer the pause: a twentieth of a core is
// the most that it takes.
func TestParkScanLimitsItsCPUTime(t *testing.T) {
	t.Parallel()
	for took, want := range map[time.Duration]time.Duration{
		0: parkInterval, parkInterval / 20: parkInterval, parkInterval / 10: 2 * parkInterval, time.Second: 20 * time.Second,
	} {
		if got := pauseAfter(parkInterval, took); got != want {
			t.Errorf("after %v a pause of %v, want %v", took, got, want)
		}
	}
}

// BenchmarkParkScan is what one look at all connections that are awake costs.
func BenchmarkParkScan(b *testing.B) {
	for _, n := range []int{100, 10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			p := awakeParker(n)
			list, _ := p.requestParkAll(nil, instant(time.Hour))
			b.ReportAllocs()
			for b.Loop() {
				list, _ = p.requestParkAll(list, instant(time.Hour))
			}
		})
	}
}

// A connection that could not be parked, such as for want of a descriptor, is not
// woken for that again before it was left alone as long as one that was heard.
func TestParkingIsNotTriedAgainAtOnce(t *testing.T) {
	t.Parallel()
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() }) // they have served
	c := &Client{conn: ours, parkable: true}
	c.session.Store(new(session))
	now := instant(time.Hour)
	for _, tc := range []struct {
		heard, tried time.Duration // ago; 0 never
		want         bool
	}{
		{parkFirstAfter, 0, true},
		{parkFirstAfter - 1, 0, false},
		{time.Minute, parkAfter - 1, false},
		{time.Minute, parkAfter, true},
		{parkAfter - 1, time.Minute, false},
	} {
		c.lastReceived.Store(int64(now - instant(tc.heard)))
		c.parkedAt.Store(0)
		if tc.tried > 0 {
			c.parkedAt.Store(int64(now - instant(tc.tried)))
		}
		if asked := c.requestPark(now - c.parkDelay()); asked != tc.want {
			t.Errorf("heard %v ago, tried %v ago: asked %v, want %v", tc.heard, tc.tried, asked, tc.want)
		}
	}
}

// TestParkingUnderTraffic parks connections as fast as it can while they work.
func TestParkingUnderTraffic(t *testing.T) {
	t.Parallel()
	s, addr := parkServer(t)
	const clients, rounds = 20, 50
	done := make(chan struct{})
	var sweeper, wg sync.WaitGroup
	sweeper.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			AskToPark(s)
		}
	})
	for i := range clients {
		p := dialPeer(t, addr, packets.Connect{ClientID: fmt.Sprint("c", i), CleanStart: true})
		topic := fmt.Sprint("t", i)
		p.send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: topic, QoS: 2}}})
		p.expect(packets.TypeSuback)
		wg.Go(func() {
			for range rounds {
				p.send(&packets.Publish{Topic: topic, Payload: []byte("x")}, &packets.Pingreq{})
				p.expect(packets.TypePublish)
				p.expect(packets.TypePingresp)
			}
		})
	}
	wg.Wait()
	close(done)
	sweeper.Wait()
}

// An idle connection is little more than its Client. One field more would move it to the
// allocator's next size, for 32 bytes with each connection.
func TestClientFitsItsSizeClass(t *testing.T) {
	t.Parallel()
	if size := unsafe.Sizeof(Client{}); size > 480 {
		t.Errorf("a Client has %d bytes, and takes 512", size)
	}
}

// The next size class is that of a CONNECT, whose garbage would leave the sessions' spans half empty. The allocator adds
// a header of 8 bytes.
func TestSessionFitsItsSizeClass(t *testing.T) {
	t.Parallel()
	if size := unsafe.Sizeof(session{}); size > 576-8 {
		t.Errorf("a session has %d bytes, and takes 640", size)
	}
}
