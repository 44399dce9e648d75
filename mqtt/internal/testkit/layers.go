package testkit

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/testcert"
)

// LayeredServer are the transports with layers above a socket.
var LayeredServer = []string{"tls", "ws", "wss"}

// ServeLayered starts a broker that is reached by a function.
func ServeLayered(t *testing.T, transport string, opts *mqtt.Options) (*mqtttest.Server, func() net.Conn) {
	t.Helper()
	s := mqtttest.NewServerWith(t, opts)
	cfg := &listeners.Config{}
	if strings.HasSuffix(transport, "s") && transport != "ws" {
		cfg.TLSConfig = &tls.Config{Certificates: []tls.Certificate{testcert.Local().TLS()}, MinVersion: tls.VersionTLS12}
	}
	var l mqtt.Listener = listeners.NewTCP("l", "127.0.0.1:0", cfg)
	if strings.HasPrefix(transport, "ws") {
		l = listeners.NewWebsocket("l", "127.0.0.1:0", cfg)
	}
	if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	return s, func() net.Conn {
		t.Helper()
		conn, err := net.Dial("tcp", l.Address())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() }) // the server may have closed it
		if cfg.TLSConfig != nil {
			conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
		}
		if strings.HasPrefix(transport, "ws") {
			conn = upgrade(t, conn)
		}
		return conn
	}
}

// WsPeer is a WebSocket by hand: what is written goes in one binary frame.
type WsPeer struct {
	net.Conn
	R    *bufio.Reader
	left int // of the frame being read
}

func upgrade(t *testing.T, conn net.Conn) *WsPeer {
	t.Helper()
	request := "GET /mqtt HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: mqtt\r\n\r\n"
	if _, err := io.WriteString(conn, request); err != nil {
		t.Fatal(err)
	}
	r := bufio.NewReader(conn)
	answer, err := http.ReadResponse(r, nil)
	if err != nil || answer.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("upgrade: %v, %v", answer, err)
	}
	_ = answer.Body.Close() // it has none
	return &WsPeer{Conn: conn, R: r}
}

func (p *WsPeer) Write(b []byte) (int, error) { return len(b), p.Frame(2, b) }

// Frame sends a masked frame; the mask is zero.
func (p *WsPeer) Frame(opcode byte, payload []byte) error {
	head := binary.BigEndian.AppendUint64([]byte{0x80 | opcode, 0x80 | 127}, uint64(len(payload)))
	if len(payload) < 126 {
		head = []byte{0x80 | opcode, 0x80 | byte(len(payload))}
	}
	_, err := p.Conn.Write(append(append(head, 0, 0, 0, 0), payload...))
	return err
}

func (p *WsPeer) Read(b []byte) (int, error) {
	for p.left == 0 {
		opcode, length, err := p.Header()
		if err != nil {
			return 0, err
		}
		if opcode != 2 {
			return 0, errors.New("not a binary frame")
		}
		p.left = length
	}
	n, err := p.R.Read(b[:min(len(b), p.left)])
	p.left -= n
	return n, err
}

func (p *WsPeer) Header() (opcode byte, length int, err error) {
	var head [10]byte
	if _, err = io.ReadFull(p.R, head[:2]); err != nil {
		return 0, 0, err
	}
	switch length = int(head[1]); length {
	case 126:
		_, err = io.ReadFull(p.R, head[2:4])
		length = int(binary.BigEndian.Uint16(head[2:]))
	case 127:
		_, err = io.ReadFull(p.R, head[2:10])
		length = int(binary.BigEndian.Uint64(head[2:]))
	}
	return head[0] & 15, length, err
}
