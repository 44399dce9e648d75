//go:build acceptance

package crash

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/slowness"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// liveSite is the installation and the clients of one row of TestLiveness.
type liveSite struct {
	*livenessRow
	t     *testing.T
	wg    sync.WaitGroup
	valve valve

	nodes  []*liveNode
	leader atomic.Int32
	faulty atomic.Pointer[liveNode]
	entry  *liveNode // which the clients use

	lamp, button      *link        // bystanders
	sent, arrived     atomic.Int64 // the sensor's last reading, and the last one that has reached its destination
	requests, changes atomic.Int64 // answered by the outside service, and by the API
	flooded           atomic.Int64 // writes of all floods
	disconnected      atomic.Bool  // the broker has closed a connection of the load
}

type liveNode struct {
	Process
	admin string
	pid   int
}

func (s *liveSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// launching keeps one row from forking while another probes a port, which the child would hold for a moment.
var launching sync.Mutex

func (s *liveSite) launch(program string) {
	launching.Lock()
	defer launching.Unlock()
	t := s.t
	service := httptest.NewServer(http.HandlerFunc(s.serveOutside))
	t.Cleanup(service.Close)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	s.must(err)
	t.Cleanup(s.wg.Wait)
	for i, role := range s.roles() {
		home := filepath.Join(dir, strconv.Itoa(i))
		n := &liveNode{
			admin:   testport.Address(t),
			Program: program, Dir: filepath.Join(home, "data"), Address: testport.Address(t), Args: []string{"-c", home + ".yaml"},
			Env: []string{"GOGC=", slowness.IgnoreVariable + "=", "HOOK_URL=" + map[bool]string{true: service.URL}[s.custom]},
		}
		n.onLog = func(message string) {
			if message == "this node is the cluster leader" {
				s.leader.Store(int32(i))
			}
		}
		config := strings.NewReplacer("HOME", home, "URL", service.URL).Replace(s.config)
		s.must(os.WriteFile(home+".yaml", fmt.Appendf(nil, "limits: {memory_budget: 32MiB, connect_timeout: 1m}\nadmin: {address: %q}\n%s\n%s\n", n.admin, role, config), 0o600))
		s.must(launchTrapped(t, &s.wg, &n.Process, s.calls, func(path string) {
			if s.files != "" && s.faulty.Load() == n && strings.HasPrefix(path, filepath.Join(home, s.files)) {
				s.valve.pass()
			}
		}))
		n.pid, s.nodes = n.cmd.Process.Pid, append(s.nodes, n)
		t.Cleanup(func() {
			if err := errors.Join(n.hasEnded(), n.End()); err != nil {
				t.Error(err)
			} else if t.Failed() {
				t.Logf("node %d:\n%s", i, n.Log())
			}
		})
	}
}

func (s *liveSite) start(program string) {
	s.launch(program)
	for _, n := range s.nodes {
		s.must(s.eventually(func() error { return s.visit(n, &packets.Connect{ClientID: "probe"}, "") }))
	}
	s.chooseNodes()
}

// chooseNodes assigns the fault to a node. In a cluster, the clients use a healthy follower.
func (s *liveSite) chooseNodes() {
	leader := int(s.leader.Load())
	s.faulty.Store(s.nodes[map[nodeRole]int{onLeader: leader, onFollower: (leader + 1) % nodeCount, onEdge: nodeCount}[s.on]])
	s.entry = s.nodes[(leader+2)%min(len(s.nodes), nodeCount)]
}

// roles returns the cluster settings of each node.
func (s *liveSite) roles() (all []string) {
	if s.on == standalone {
		return []string{""}
	}
	addresses := []string{testport.Address(s.t), testport.Address(s.t), testport.Address(s.t)}
	list, _ := json.Marshal(addresses)
	ports := &socketPorts{byName: map[string]string{}}
	for _, address := range addresses {
		listen := address
		if s.on == onEdge {
			listen = testport.Address(s.t)
			l, err := net.Listen("tcp", address)
			s.must(err)
			s.t.Cleanup(func() { l.Close() })
			isOfEdge := func(conn net.Conn) bool { return ports.isConnectionOf(s.faulty.Load().pid, conn) }
			s.wg.Go(func() { relayConnections(&s.wg, l, listen, &s.valve, isOfEdge) })
		}
		all = append(all, fmt.Sprintf("cluster: {address: %q, listen: %q, machines: %s}", address, listen, list))
	}
	if s.on == onEdge {
		all = append(all, fmt.Sprintf("cluster: {join: %s}", list))
	}
	return all
}

func (n *liveNode) dial(ctx context.Context) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", n.Address)
}

// serveOutside is the service behind a hook, an authentication backend, a bridge or notifications.
func (s *liveSite) serveOutside(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.valve.pass()
	if r.Context().Err() == nil {
		s.requests.Add(1)
		s.recordArrival(body)
	}
}

var readingPattern = regexp.MustCompile(`reading (\d+)`)

func (s *liveSite) recordArrival(text []byte) {
	for _, match := range readingPattern.FindAllSubmatch(text, -1) {
		n, _ := strconv.ParseInt(string(match[1]), 10, 64)
		s.arrived.Store(n)
	}
}

// The timeouts only catch what would never happen. The slowest alarm needs about 80 seconds.
const (
	answerTimeout = time.Minute
	hangTimeout   = 3 * time.Minute
)

func (s *liveSite) eventually(f func() error) error {
	for began := time.Now(); ; {
		err := f()
		if err == nil || time.Since(began) > hangTimeout || !retry.Wait(s.t.Context().Done(), time.Second) {
			return err
		}
	}
}

// repeat calls f in the background until the test ends.
func (s *liveSite) repeat(pause time.Duration, f func()) {
	s.wg.Go(func() {
		for retry.Wait(s.t.Context().Done(), pause) {
			f()
		}
	})
}

// connect returns a connection that ends with the test. It subscribes to a filter, unless that is empty.
func (s *liveSite) connect(n *liveNode, pk *packets.Connect, filter string) (*link, error) {
	conn, err := n.dial(s.t.Context())
	if err != nil {
		return nil, err
	}
	l := newLink(conn, 0, packets.V311)
	s.wg.Go(func() {
		select {
		case <-l.over:
		case <-s.t.Context().Done():
		}
		l.close()
	})
	pk.Version, pk.CleanStart = packets.V311, true
	err = expectAnswer(l, l, pk, packets.TypeConnack)
	if err == nil && filter != "" {
		err = expectAnswer(l, l, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: filter, QoS: 1}}}, packets.TypeSuback)
	}
	return l, err
}

func expectAnswer(from, to *link, pk packets.Packet, want packets.Type) error {
	if err := from.send(pk); err != nil {
		return err
	}
	select {
	case got, open := <-to.in:
		if !open {
			return errEnded
		}
		if ack, ok := got.(*packets.Connack); got.Type() != want || (ok && ack.Code.Failed()) {
			return fmt.Errorf("got %+v, want %v", got, want)
		}
		return nil
	case <-time.After(answerTimeout):
		return errSilent
	}
}

// visit logs in, and publishes a retained message unless the topic is empty.
func (s *liveSite) visit(n *liveNode, pk *packets.Connect, topic string) error {
	l, err := s.connect(n, pk, "")
	if err != nil {
		return err
	}
	defer l.close()
	defer l.send(&packets.Disconnect{})
	if topic == "" {
		return nil
	}
	return expectAnswer(l, l, &packets.Publish{Topic: topic, Payload: []byte("on"), QoS: 1, PacketID: 1, Retain: true}, packets.TypePuback)
}

// loadKeepAlive is the Keep Alive of the load, in seconds. Each fault lasts longer than its timeout.
const loadKeepAlive = 14

// publishSteadily runs a client that sends what next returns, as fast as the broker reads it, or else a PINGREQ.
func (s *liveSite) publishSteadily(id string, next func() (b []byte, more bool)) {
	s.repeat(100*time.Millisecond, func() {
		l, err := s.connect(s.entry, &packets.Connect{ClientID: id, KeepAlive: loadKeepAlive}, "")
		if err != nil {
			return
		}
		l.conn.(*net.TCPConn).SetWriteBuffer(64 << 10)
		l.conn.SetWriteDeadline(time.Time{})
		s.wg.Go(func() {
			for range l.in {
			}
			s.disconnected.Store(true)
		})
		for err == nil {
			b, more := next()
			if b == nil {
				b = encodePacket(&packets.Pingreq{})
			}
			if _, err = l.conn.Write(b); !more {
				retry.Wait(l.over, 400*time.Millisecond)
			}
		}
	})
}

func encodePacket(pk packets.Packet) []byte {
	b, _ := pk.Append(nil, packets.V311)
	return b
}

// startSensor publishes readings that must be stored, before, during and after the fault.
func (s *liveSite) startSensor() {
	s.publishSteadily("sensor", func() ([]byte, bool) {
		n := s.sent.Add(1)
		return encodePacket(&packets.Publish{Topic: "load/sensor", Payload: fmt.Append(nil, "reading ", n), QoS: 1, PacketID: uint16(n), Retain: true}), false
	})
}

// flood sends b up to n times while the fault lasts. A long run limits the rate, since a flood that nothing slows down
// would add a second fault, a shortage of CPU time.
func (s *liveSite) flood(id string, n int, b []byte) {
	s.publishSteadily(id, func() ([]byte, bool) {
		if n == 0 || !s.valve.isActive() {
			return nil, false
		}
		<-time.After(need.Size(0, 50*time.Millisecond))
		n--
		s.flooded.Add(1)
		return b, true
	})
}

func (s *liveSite) request(method, path, body string) ([]byte, error) {
	secret, _ := os.ReadFile(filepath.Join(s.entry.Dir, "admin-secret"))
	r, _ := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.entry.admin+path, strings.NewReader(body))
	r.SetBasicAuth("admin", strings.TrimSpace(string(secret)))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept-Encoding", "identity")
	response, err := (&http.Client{Timeout: answerTimeout}).Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	isVerdict := path == "/api/v1/health" && response.StatusCode == http.StatusServiceUnavailable
	if response.StatusCode >= http.StatusBadRequest && !isVerdict {
		err = fmt.Errorf("%s: %s", response.Status, text)
	}
	return text, err
}

// alarms returns a line for each active alarm.
func (s *liveSite) alarms() (string, error) {
	var list struct {
		Alarms []struct{ Name, Subject, Text string }
	}
	text, err := s.request(http.MethodGet, "/api/v1/alarms", "")
	err = cmp.Or(err, json.Unmarshal(text, &list))
	var lines strings.Builder
	for _, a := range list.Alarms {
		fmt.Fprintf(&lines, "%s %s: %s\n", a.Name, a.Subject, a.Text)
	}
	return lines.String(), err
}

func (s *liveSite) connectBystanders() error {
	lamp, err := s.connect(s.entry, &packets.Connect{ClientID: "lamp"}, "lamp")
	if err != nil {
		return err
	}
	button, err := s.connect(s.entry, &packets.Connect{ClientID: "button"}, "")
	if err == nil {
		s.lamp, s.button = lamp, button
	}
	return err
}

// serveBystanders does everything once that needs none of the parts.
func (s *liveSite) serveBystanders() error {
	tasks := map[string]func() error{
		"ping": func() error { return expectAnswer(s.button, s.button, &packets.Pingreq{}, packets.TypePingresp) },
		"message": func() error {
			return expectAnswer(s.button, s.lamp, &packets.Publish{Topic: "lamp"}, packets.TypePublish)
		},
		"login": func() error { return s.visit(s.entry, &packets.Connect{ClientID: "phone"}, "") },
	}
	for _, path := range []string{"/api/v1/health", "/metrics", "/api/v1/clients", "/api/v1/store"} {
		tasks[path] = func() error { _, err := s.request(http.MethodGet, path, ""); return err }
	}
	results := make(chan error)
	for name, task := range tasks {
		s.wg.Go(func() {
			err := task()
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			results <- err
		})
	}
	var all error
	for range tasks {
		all = errors.Join(all, <-results)
	}
	return all
}

// memory returns the anonymous memory of the largest node, in MB.
func (s *liveSite) memory() (most int) {
	for _, n := range s.nodes {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.pid))
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		var kB int
		_, err := fmt.Sscan(rest, &kB)
		s.must(err)
		most = max(most, kB*1024/1e6)
	}
	return most
}

// pendingBytes returns 0 if the API does not answer, which serveBystanders reports.
func (s *liveSite) pendingBytes() int {
	var store struct {
		Pending int `json:"pending_bytes"`
	}
	text, _ := s.request(http.MethodGet, "/api/v1/store", "")
	json.Unmarshal(text, &store)
	return store.Pending
}
