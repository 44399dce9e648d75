package rocketmq_test

import (
	"crypto/hmac"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"unicode"

	"google.golang.org/protobuf/encoding/protowire"
)

// What RocketMQ calls its types of messages.
const (
	normal = 1
	fifo   = 2
	delay  = 3
)

// server answers as the proxy of RocketMQ 5.3.3 does, see TestApacheRocketMQ. Without users it
// asks for no login; "reader" may publish nowhere.
type server struct {
	t       testing.TB
	address string
	roots   *x509.CertPool    // nil without TLS
	cert    []byte            // the one in roots
	users   map[string]string // their secrets
	listener

	mu       sync.Mutex
	topics   map[string]uint64
	clients  map[string]bool // that have said hello
	sending  map[string]bool // groups with a request under way
	stored   []*message
	more     chan struct{} // closed when something is stored
	denied   func(topic string) bool
	overload func(m *message) bool // whether it is not taken at the moment
}

// message is one that was stored.
type message struct {
	topic, tag, id, group, body string
	keys                        []string
	properties                  map[string]string
}

func (m *message) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s|group %q tag %q keys %q", m.topic, m.body, m.group, m.tag, m.keys)
	for _, name := range slices.Sorted(maps.Keys(m.properties)) {
		fmt.Fprintf(&b, "|%s=%s", name, m.properties[name])
	}
	return b.String()
}

// start starts a server with the topics "fifo", "normal" and "delay".
func start(t testing.TB, secure bool) *server {
	t.Helper()
	s := &server{
		t: t, topics: map[string]uint64{"fifo": fifo, "normal": normal, "delay": delay},
		clients: map[string]bool{}, sending: map[string]bool{}, more: make(chan struct{}),
	}
	h := httptest.NewUnstartedServer(s)
	h.Config.Protocols = new(http.Protocols)
	h.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, 0) // of wrong handshakes
	s.listener.Listener, h.Listener = h.Listener, &s.listener
	s.address = h.Listener.Addr().String()
	if secure {
		h.EnableHTTP2 = true
		h.Config.Protocols.SetHTTP2(true)
		h.StartTLS()
		s.roots = x509.NewCertPool()
		s.roots.AddCert(h.Certificate())
		s.cert = h.Certificate().Raw
	} else {
		h.Config.Protocols.SetUnencryptedHTTP2(true)
		h.Start()
	}
	t.Cleanup(func() {
		s.kill()
		h.Close()
	})
	return s
}

func (s *server) tls() *tls.Config {
	return &tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12}
}

// listener can be dead, and keeps its port then.
type listener struct {
	net.Listener
	mu    sync.Mutex
	dead  bool
	conns []net.Conn
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		l.mu.Lock()
		dead := l.dead
		l.conns = append(l.conns, conn)
		l.mu.Unlock()
		if !dead {
			return conn, nil
		}
		_ = conn.Close()
	}
}

func (l *listener) kill() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dead = true
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	l.conns = nil
}

func (l *listener) revive() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dead = false
}

// parsed is a message of Protocol Buffers.
type parsed struct {
	numbers map[protowire.Number]uint64
	texts   map[protowire.Number][]string
}

func parse[T string | []byte](text T) parsed {
	p := parsed{map[protowire.Number]uint64{}, map[protowire.Number][]string{}}
	for b := []byte(text); len(b) > 0; {
		name, kind, n := protowire.ConsumeTag(b)
		b = b[n:]
		if kind == protowire.VarintType {
			p.numbers[name], n = protowire.ConsumeVarint(b)
		} else {
			var value []byte
			value, n = protowire.ConsumeBytes(b)
			p.texts[name] = append(p.texts[name], string(value))
		}
		b = b[n:]
	}
	return p
}

func (p parsed) text(name protowire.Number) string { return strings.Join(p.texts[name], "") }

func (p parsed) part(name protowire.Number) parsed { return parse(p.text(name)) }

func field(name protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, name, protowire.BytesType), value)
}

// status is the first field of an answer.
func status(code uint64, text string) []byte {
	return field(1, append(protowire.AppendVarint([]byte{1 << 3}, code), field(2, []byte(text))...))
}

const done = 20000

// Bodies for which the server has an internal error, and an error in the entry of its answer alone.
const (
	failsInside  = "fails inside"
	failsInEntry = "fails in its entry"
)

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var prefix [5]byte
	_, err := io.ReadFull(r.Body, prefix[:])
	request := make([]byte, binary.BigEndian.Uint32(prefix[1:]))
	if err == nil {
		_, err = io.ReadFull(r.Body, request)
	}
	if err != nil {
		return // the client has gone
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Trailer", "Grpc-Status")
	_, method, _ := strings.Cut(r.URL.Path, "/apache.rocketmq.v2.MessagingService/")
	if method == "Telemetry" {
		s.greet(w, r, parse(request))
		return
	}
	answer := s.answer(method, r.Header, parse(request))
	write(w, answer)
	w.Header().Set("Grpc-Status", "0")
}

func write(w io.Writer, answer []byte) {
	_, _ = w.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(answer))), answer...)) // the client may have gone
}

// greet answers a producer, as long as it is there, but not one with a wrong login.
func (s *server) greet(w http.ResponseWriter, r *http.Request, command parsed) {
	if s.login(r.Header) == nil && command.part(2).numbers[1] == 1 {
		s.mu.Lock()
		s.clients[r.Header.Get("X-Mq-Client-Id")] = true
		s.mu.Unlock()
		write(w, append(status(done, "OK"), field(2, []byte(command.text(2)))...))
		_ = http.NewResponseController(w).Flush() // the client may have gone
	}
	<-r.Context().Done()
}

// login checks the signature, and returns an answer if it is wrong.
func (s *server) login(h http.Header) []byte {
	if s.users == nil {
		return nil
	}
	user, rest, _ := strings.Cut(strings.TrimPrefix(h.Get("Authorization"), "MQv2-HMAC-SHA1 Credential="), "/")
	mac := hmac.New(sha1.New, []byte(s.users[user]))
	mac.Write([]byte(h.Get("X-Mq-Date-Time")))
	if s.users[user] == "" || !strings.HasSuffix(rest, "Signature="+hex.EncodeToString(mac.Sum(nil))) {
		return status(40100, "check signature failed.")
	}
	return nil
}

func (s *server) answer(method string, h http.Header, request parsed) []byte {
	if refusal := s.login(h); refusal != nil {
		return refusal
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if method == "Heartbeat" {
		if !s.clients[h.Get("X-Mq-Client-Id")] {
			return status(40015, "cannot find client settings for this client")
		}
		return status(done, "OK")
	}
	topic := request.part(1)
	if method == "SendMessage" {
		topic = topic.part(1)
	}
	name := topic.text(2)
	kind, known := s.topics[name]
	switch {
	case strings.Contains(h.Get("Authorization"), "=reader/"):
		return status(40100, "User:reader has no permission to access Topic:"+name+" from 127.0.0.1, no matched policies.")
	case s.denied != nil && s.denied(name):
		return status(40300, "no permission")
	case !known:
		return status(40402, "CODE: 17  DESC: No topic route info in name server for the topic: "+name+"\nFor more information, please visit the url")
	case method == "QueryRoute":
		return append(status(done, "OK"), field(2, field(5, []byte{byte(kind)}))...)
	}
	return s.take(request.part(1), kind)
}

// take stores a message, or says why not. It holds s.mu, but for a moment in which it sees
// that no other of the same group comes.
func (s *server) take(p parsed, kind uint64) []byte {
	system := p.part(3)
	m := &message{
		topic: p.part(1).text(2), tag: system.text(1), keys: system.texts[2], id: system.text(3), group: system.text(17), body: p.text(4),
		properties: map[string]string{},
	}
	for _, entry := range p.texts[2] {
		m.properties[parse(entry).text(1)] = parse(entry).text(2)
	}
	device := m.topic + " " + m.properties["client_id"]
	if s.sending[device] {
		s.t.Errorf("two messages of %s at a time", device)
	}
	s.sending[device] = true
	s.mu.Unlock()
	err := m.check()
	s.mu.Lock()
	delete(s.sending, device)
	switch {
	case err != nil:
		code, text, _ := strings.Cut(err.Error(), " ")
		var number uint64
		_, _ = fmt.Sscan(code, &number) // it is ours
		return status(number, text)
	case system.numbers[6] != kind || (m.group != "") != (kind == fifo):
		return status(40014, "TopicMessageType validate failed")
	case s.overload != nil && s.overload(m):
		return status(42900, "flow control")
	case m.body == failsInside:
		return status(50001, "the message is illegal")
	case m.body == failsInEntry:
		return append(status(done, "OK"), field(2, status(40016, "corrupted"))...)
	}
	s.stored = append(s.stored, m)
	close(s.more)
	s.more = make(chan struct{})
	return status(done, "OK")
}

// check finds what RocketMQ does not take of anybody.
func (m *message) check() error {
	size := len(m.tag)
	for name, value := range m.properties {
		if strings.ContainsFunc(name+value, unicode.IsControl) || strings.HasPrefix(name, "__") || name == "KEYS" {
			return errors.New("40007 property is used by system: " + name)
		}
		size += len(name) + len(value)
	}
	switch {
	case m.body == "":
		return errors.New("41302 message body cannot be empty")
	case len(m.body) > 4<<20:
		return errors.New("41301 message body cannot exceed the max 4194304")
	case len(m.group) >= 64:
		return errors.New("40006 message group exceed the max size 64")
	case strings.Contains(m.tag, "|"):
		return errors.New("40004 tag cannot contain '|'")
	case size > 16<<10:
		return errors.New("43101 the total size of user property is too large, max is 16384")
	case len(m.id) != 34:
		return errors.New("40009 message id cannot be empty")
	}
	return nil
}

// await returns what is stored when ok holds for it.
func (s *server) await(t *testing.T, ok func(stored []*message) bool) []*message {
	t.Helper()
	for {
		s.mu.Lock()
		stored, more := slices.Clone(s.stored), s.more
		s.mu.Unlock()
		if ok(stored) {
			return stored
		}
		select {
		case <-more:
		case <-t.Context().Done():
			t.Fatalf("%d messages are stored", len(stored))
		}
	}
}
