package delivery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// Tests of large numbers. LINNET_LONG=1 makes them ten times as large, and has
// them measure latencies, which say nothing on a busy machine.

// serveTCP starts a broker on a real socket and returns its address.
func serveTCP(t *testing.T, opts *mqtt.Options) (s *mqtt.Server, address string) {
	t.Helper()
	s = mqtt.New(opts)
	if err := s.AddHook(new(auth.AllowHook), nil); err != nil {
		t.Fatal(err)
	}
	l := listeners.NewTCP("tcp", "127.0.0.1:0", nil)
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	if err := s.Serve(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, l.Address()
}

func send(t *testing.T, conn net.Conn, pk packets.Packet) {
	t.Helper()
	b, err := pk.Append(nil, packets.V311)
	if err == nil {
		_, err = conn.Write(b)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func subscribed(t *testing.T, address, clientID, filter string, qos byte) *testkit.Receiver {
	t.Helper()
	r := &testkit.Receiver{Conn: testkit.DialPlain(t, address, clientID), Buf: make([]byte, 64<<10), Acks: make([]byte, 0, 64<<10)}
	send(t, r.Conn, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: qos}}})
	return r
}

// One wildcard subscription to very many retained messages gets them all, costs
// next to no memory, and the others do not notice.
func TestMillionRetained(t *testing.T) { // not parallel: it measures memory
	need.FullRun(t)
	need.NoRace(t)
	n := 100_000
	if testkit.Long {
		n = 1_000_000
	}
	s, address := serveTCP(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{MaximumQueueMessages: n}})
	empty := testkit.HeapInUse()
	for i := range n {
		if err := s.Publish(fmt.Sprint("r/", i%1000, "/", i), []byte(retainedPayload), true, 1); err != nil {
			t.Fatal(err)
		}
	}
	base := testkit.HeapInUse()
	t.Logf("%d retained messages: %d MiB, %d bytes each", n, (base-empty)>>20, (base-empty)/int64(n))
	for qos := range byte(2) {
		streamedInParts(t, address, qos, n)
		if testkit.Long {
			othersMeanwhile(t, s, address, qos, n)
		}
	}
}

const retainedPayload = "a retained message of 32 bytes.."

// streamedInParts receives n retained messages and looks at the broker's memory
// in the meantime.
func streamedInParts(t *testing.T, address string, qos byte, n int) {
	t.Helper()
	r := subscribed(t, address, fmt.Sprint("memory", qos), "r/#", qos)
	base, resident := testkit.HeapInUse(), residentMemory(t)
	if err := r.Receive(1); err != nil { // SUBACK
		t.Fatal(err)
	}
	grown := int64(0)
	const parts = 8
	for part := range parts {
		if err := r.Receive(n*(part+1)/parts - n*part/parts); err != nil {
			t.Fatalf("QoS %d, part %d: %v", qos, part, err)
		}
		grown = max(grown, testkit.HeapInUse()-base)
	}
	t.Logf("QoS %d: the heap grew by %d KiB, the process by %d KiB", qos, grown>>10, (residentMemory(t)-resident)>>10)
	if grown > 64<<20 {
		t.Errorf("QoS %d: the heap grew by %d MiB", qos, grown>>20)
	}
}

// residentMemory is what the process occupies; 0 where the system does not say.
func residentMemory(t *testing.T) int64 {
	t.Helper()
	b, err := os.ReadFile("/proc/self/statm")
	if errors.Is(err, fs.ErrNotExist) {
		return 0
	}
	var size, resident int64
	if err == nil {
		_, err = fmt.Sscan(string(b), &size, &resident)
	}
	if err != nil {
		t.Fatal(err)
	}
	return resident * int64(os.Getpagesize())
}

// othersMeanwhile measures the latency of others four ways, in turns, since the
// machine has moments: alone; while a client receives the retained messages;
// while it receives as many ordinary messages in the same time from a publisher
// that sends some each millisecond; and beside two processes that take as much of
// the processors as broker and receiver do for the retained messages, with the
// broker idle. That last one is what others pay for the work as such, whoever does
// it: the broker may cost them twice that.
func othersMeanwhile(t *testing.T, s *mqtt.Server, address string, qos byte, n int) {
	t.Helper()
	var took, served, received time.Duration // of the retained messages: elapsed, CPU time of the broker and of the receiver
	ways := []struct {
		name  string
		begin func() (end func())
		list  []time.Duration
	}{
		{name: "alone", begin: func() func() { return func() {} }},
		{name: "retained streaming", begin: func() func() {
			before := processorTime(t)
			drain := loadClient(t, "drain", address, fmt.Sprint(qos), "r/#", fmt.Sprint(n))
			return func() {
				took, received = durations(t, drain())
				served = processorTime(t) - before
			}
		}},
		{name: "as many ordinary messages", begin: func() func() {
			before := s.Stats().Subscriptions
			drain := loadClient(t, "drain", address, fmt.Sprint(qos), "ordinary", fmt.Sprint(n))
			for s.Stats().Subscriptions == before {
				<-time.After(time.Millisecond)
			}
			feed := loadClient(t, "feed", address, fmt.Sprint(qos), fmt.Sprint(n), fmt.Sprint(int64(took)))
			return func() { feed(); drain() }
		}},
		{name: "two processes as busy", begin: func() func() {
			first := loadClient(t, "burn", fmt.Sprint(int64(took)), fmt.Sprint(int64(served)))
			second := loadClient(t, "burn", fmt.Sprint(int64(took)), fmt.Sprint(int64(received)))
			return func() { first(); second() }
		}},
	}
	for range 5 {
		for i := range ways {
			end := ways[i].begin()
			for ns := range strings.FieldsSeq(loadClient(t, "pair", address)()) {
				ways[i].list = append(ways[i].list, duration(t, ns))
			}
			end()
		}
	}
	var p99 []float64
	for _, way := range ways {
		slices.Sort(way.list)
		p99 = append(p99, float64(percentile(way.list, 99)))
		t.Logf("QoS %d: others, %s: p50 %v, p99 %v of %d", qos, way.name, percentile(way.list, 50), percentile(way.list, 99), len(way.list))
	}
	t.Logf("QoS %d: %d messages came in %v, for %v of the broker and %v of the receiver; p99 is %.1f times that with ordinary messages, %.1f times that beside processes as busy",
		qos, n, took, served, received, p99[1]/p99[2], p99[1]/p99[3])
	if p99[1] > 2*p99[3] {
		t.Errorf("QoS %d: while retained messages stream, the p99 of others is %.1f times that beside processes as busy; at most 2 is allowed", qos, p99[1]/p99[3])
	}
}

// processorTime is what this process has used of the processors.
func processorTime(t *testing.T) time.Duration {
	t.Helper()
	b, err := os.ReadFile("/proc/self/stat")
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:])) // its name may have spaces
	ticks := int64(0)
	for _, field := range fields[11:13] { // in user mode and in the kernel
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		ticks += n
	}
	return time.Duration(ticks) * time.Second / 100
}

func durations(t *testing.T, both string) (first, second time.Duration) {
	t.Helper()
	if _, err := fmt.Sscan(both, (*int64)(&first), (*int64)(&second)); err != nil {
		t.Fatalf("%q: %v", both, err)
	}
	return first, second
}

func duration(t *testing.T, ns string) (d time.Duration) {
	t.Helper()
	if _, err := fmt.Sscan(ns, (*int64)(&d)); err != nil {
		t.Fatalf("%q: %v", ns, err)
	}
	return d
}

// loadClient runs a client in a process of its own, so that it does not fight
// with the server for the scheduler; result waits for what it says.
func loadClient(t *testing.T, args ...string) (result func() string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestLoadClient$", "-test.v")
	cmd.Env = append(os.Environ(), "LINNET_LOAD_CLIENT="+strings.Join(args, " "))
	type output struct {
		b   []byte
		err error
	}
	done := make(chan output, 1)
	go func() {
		b, err := cmd.CombinedOutput()
		done <- output{b, err}
	}()
	return func() string {
		out := <-done
		_, said, _ := strings.Cut(string(out.b), "result: ")
		said, _, ok := strings.Cut(said, "\n")
		if out.err != nil || !ok {
			t.Fatalf("%v: %v\n%s", args, out.err, out.b)
		}
		return said
	}
}

// TestLoadClient is what loadClient runs; without its order it does nothing.
func TestLoadClient(t *testing.T) {
	order, args, _ := strings.Cut(os.Getenv("LINNET_LOAD_CLIENT"), " ")
	var address, filter string
	var qos byte
	var n int
	var d time.Duration
	scan := func(into ...any) {
		if _, err := fmt.Sscan(args, into...); err != nil {
			t.Fatal(err)
		}
	}
	begin := time.Now()
	switch order {
	case "pair":
		scan(&address)
		list := newPair(t, address).latencies(t, 400*time.Millisecond)
		t.Logf("result: %s", strings.Trim(fmt.Sprintf("%d", list), "[]"))
	case "drain":
		scan(&address, &qos, &filter, &n)
		if err := subscribed(t, address, "drain", filter, qos).Receive(n + 1); err != nil {
			t.Fatal(err)
		}
		t.Logf("result: %d %d", time.Since(begin), processorTime(t))
	case "feed":
		scan(&address, &qos, &n, (*int64)(&d))
		feed(t, address, qos, n, d)
		t.Logf("result: done")
	case "burn":
		var busy time.Duration
		scan((*int64)(&d), (*int64)(&busy))
		for now := begin; now.Sub(begin) < d; now = time.Now() {
			for share := time.Millisecond * busy / d; time.Since(now) < share; {
				n++
			}
			<-time.After(time.Until(now.Add(time.Millisecond)))
		}
		t.Logf("result: %d", n)
	}
}

// feed publishes n messages like the retained ones evenly over a time.
func feed(t *testing.T, address string, qos byte, n int, d time.Duration) {
	t.Helper()
	const most = 10_000
	conn := testkit.DialPlain(t, address, "feed")
	acknowledged := make(chan error, 1)
	go func() {
		_, err := io.Copy(io.Discard, conn)
		acknowledged <- err
	}()
	var b []byte
	ends := []int{0}
	for i := range most {
		pk := &packets.Publish{Topic: "ordinary", Payload: []byte(retainedPayload), QoS: qos}
		if qos > 0 {
			pk.PacketID = uint16(i + 1)
		}
		var err error
		if b, err = pk.Append(b, packets.V311); err != nil {
			t.Fatal(err)
		}
		ends = append(ends, len(b))
	}
	begin := time.Now()
	for sent := 0; sent < n; {
		<-time.After(time.Millisecond)
		due := min(n, int(int64(n)*int64(time.Since(begin))/int64(d))) - sent
		for due > 0 {
			from := sent % most
			count := min(due, most-from)
			if _, err := conn.Write(b[ends[from]:ends[from+count]]); err != nil {
				t.Fatal(err)
			}
			sent, due = sent+count, due-count
		}
	}
	send(t, conn, &packets.Disconnect{})
	if err := <-acknowledged; err != nil {
		t.Fatal(err)
	}
}

// Packets that are announced large and do not come hold as much memory as has come.
func TestPartialPacketsHoldOnlyTheBytesReceived(t *testing.T) { // not parallel: it measures memory
	const clients, came = 200, 5000
	_, address := serveTCP(t, &mqtt.Options{SysTopicResendInterval: -1})
	before := testkit.HeapInUse()
	packet, err := (&packets.Publish{Topic: "t", Payload: make([]byte, 1<<20-100)}).Append(nil, packets.V311)
	if err != nil {
		t.Fatal(err)
	}
	for i := range clients {
		conn := testkit.DialPlain(t, address, fmt.Sprint(i))
		send(t, conn, &packets.Pingreq{})
		if _, err := conn.Write(packet[:came]); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, 2)); err != nil { // PINGRESP
			t.Fatal(err)
		}
	}
	if grown := testkit.HeapInUse() - before - int64(len(packet)); grown > clients*(64<<10) {
		t.Errorf("the heap grew by %d KiB for %d clients", grown>>10, clients)
	}
}

// One subscriber of many that never reads costs the others nothing, and the
// server what it may keep for one client.
func TestOneOfManyNeverReads(t *testing.T) {
	t.Parallel()
	subscribers, messages := 30, 200
	if testkit.Long {
		subscribers = 1000
	}
	for qos := range byte(2) {
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1, Capabilities: mqtt.Capabilities{
			MaximumClientWritesPending: 32 << 10, MaximumQueueMessages: 50,
		}})
		var others []*mqtttest.Client
		for i := range subscribers {
			c := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, fmt.Sprint(i)))
			c.Subscribe("t", qos)
			if i > 0 { // the first never reads again
				others = append(others, c)
			}
		}
		pub := mqtttest.Dial(t, s, testkit.CleanConnect(packets.V5, "pub"))
		for n := range messages {
			payload := fmt.Sprintf("%04d", n) + strings.Repeat("x", 4<<10)
			pub.Publish("t", payload, 1, false)
			for _, c := range others {
				if got := string(c.Message().Payload); got != payload {
					t.Fatalf("QoS %d: got message %.4s, want %d", qos, got, n)
				}
			}
		}
		st := s.Stats()
		if st.QueuedBytes > 60*5<<10 {
			t.Errorf("QoS %d: %d bytes are queued", qos, st.QueuedBytes)
		}
		if st.MessagesDropped == 0 || st.MessagesDropped >= int64(messages) {
			t.Errorf("QoS %d: %d messages were dropped, of %d for the one that does not read", qos, st.MessagesDropped, messages)
		}
	}
}

// pair is a publisher and a subscriber that measure the way between them.
type pair struct {
	pub net.Conn
	sub *testkit.Receiver
}

func newPair(t *testing.T, address string) *pair {
	t.Helper()
	p := &pair{sub: subscribed(t, address, "other sub", "other", 0), pub: testkit.DialPlain(t, address, "other pub")}
	if err := p.sub.Receive(1); err != nil { // SUBACK
		t.Fatal(err)
	}
	return p
}

func (p *pair) latencies(t *testing.T, d time.Duration) (list []time.Duration) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		begin := time.Now()
		send(t, p.pub, &packets.Publish{Topic: "other", Payload: []byte("x")})
		if err := p.sub.Receive(1); err != nil {
			t.Fatal(err)
		}
		list = append(list, time.Since(begin))
		<-time.After(200 * time.Microsecond)
	}
	slices.Sort(list)
	return list
}

func percentile(sorted []time.Duration, p int) time.Duration {
	return sorted[min(len(sorted)-1, len(sorted)*p/100)].Round(time.Microsecond)
}
