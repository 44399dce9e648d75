package listeners_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/tlsrecord"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testcert"
)

// A device with a buffer of 1,024 bytes subscribes to many small retained messages and a large one. The server's
// certificate is larger than that buffer too.
func TestSmallTLSStacks(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Linux(t, "Debian's TLS libraries")
	var hosts []string
	for i := range 80 {
		hosts = append(hosts, fmt.Sprintf("broker%d.example.com", i))
	}
	secure := &tls.Config{Certificates: []tls.Certificate{testcert.Authority("ca").Issue(testcert.ForHosts(hosts...)).TLS()}}
	for library, header := range map[string]string{"bearssl": "bearssl.h", "mbedtls": "mbedtls/ssl.h", "wolfssl": "wolfssl/ssl.h"} {
		t.Run(library, func(t *testing.T) {
			t.Parallel()
			device := buildDevice(t, library, header)
			for _, route := range []string{"tls", "wss", "tls at an edge", "wss at an edge"} {
				for _, tt := range []struct {
					mode    string
					setting int
					want    string
				}{{"ask", 0, ""}, {"ask", 4096, ""}, {"silent", 1024, ""}, {"silent", 0, "record too large"}} {
					l := serveRetained(t, route, &listeners.Config{TLSConfig: secure, MaximumTLSRecord: tt.setting})
					if got := runDevice(t, device, tt.mode, l); !strings.HasPrefix(got, tt.want) || (got == "") != (tt.want == "") {
						t.Errorf("%s, %+v: the device ended with %q", route, tt, got)
					}
				}
			}
		})
	}
}

func buildDevice(t *testing.T, library, header string) (path string) {
	t.Helper()
	if _, err := os.Stat("/usr/include/" + header); err != nil {
		t.Skipf("lib%s-dev is not installed", library)
	}
	path = filepath.Join(t.TempDir(), library)
	if out, err := exec.Command(need.Program(t, "gcc"), "-o", path, "testdata/smalltls/"+library+".c", "-l"+library).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return path
}

// retainedBytes is the size of all payloads of serveRetained. They consist of retainedByte.
const retainedBytes, retainedByte = 60*100 + 70_000, 'Z'

func serveRetained(t *testing.T, route string, c *listeners.Config) (l mqtt.Listener) {
	t.Helper()
	s := mqtttest.NewServer(t)
	for i := range 60 {
		s.Publish(fmt.Sprint("cmnd/", i), bytes.Repeat([]byte{retainedByte}, 100), true, 0)
	}
	s.Publish("cmnd/large", bytes.Repeat([]byte{retainedByte}, 70_000), true, 0)
	if l = listeners.NewTLS("tls", "127.0.0.1:0", c); strings.HasPrefix(route, "wss") {
		l = listeners.NewWebsocket("wss", "127.0.0.1:0", c)
	}
	if strings.HasSuffix(route, "edge") {
		edgetest.Connect(t, s.Server, edgetest.Options{}).Serve(t, l)
	} else if err := s.AddListener(l); err != nil {
		t.Fatal(err)
	}
	return l
}

// runDevice returns why the device has failed, or "" if it has received everything.
func runDevice(t *testing.T, device, mode string, l mqtt.Listener) string {
	t.Helper()
	request, _ := mqtttest.Connect("plug").Append(nil, packets.V5)
	request, _ = (&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: "cmnd/#"}}}).Append(request, packets.V5)
	if l.ID() == "wss" {
		request = append([]byte("GET /mqtt HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"+
			"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: mqtt\r\n\r\n"), ws.MustCompileFrame(ws.MaskFrame(ws.NewBinaryFrame(request)))...)
	}
	conn, err := net.Dial("tcp", l.Address())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	socket, err := conn.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var problem strings.Builder
	cmd := exec.CommandContext(ctx, device, mode)
	cmd.Stdin, cmd.Stderr, cmd.ExtraFiles = bytes.NewReader(request), &problem, []*os.File{socket}
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	received := countPayload(out)
	cancel()
	if cmd.Wait(); received < retainedBytes {
		return fmt.Sprintf("%safter %d bytes", &problem, received)
	}
	return ""
}

func countPayload(from io.Reader) (n int) {
	for r := bufio.NewReader(from); n < retainedBytes; n++ {
		if _, err := r.ReadSlice(retainedByte); err != nil {
			break
		}
	}
	return n
}

// helloWith returns a ClientHello in records of 20 bytes.
func helloWith(extensions string) (records []byte) {
	hello := append(make([]byte, 38), "\x01s\x00\x02cs\x01\x00\x00"+string(rune(len(extensions)))+extensions...)
	for ; len(hello) > 0; hello = hello[min(20, len(hello)):] {
		part := hello[:min(20, len(hello))]
		records = append(append(records, 22, 3, 1, 0, byte(len(part))), part...)
	}
	return records
}

func FuzzRequestedRecordSize(f *testing.F) {
	for extensions, want := range map[string]int{
		"":                                     tlsrecord.Maximum,
		"\x00\x01\x00\x01\x01":                 512,
		"\x00\x01\x00\x01\x05":                 tlsrecord.Maximum, // not defined
		"\x00\x1c\x00\x02\x40\x01":             tlsrecord.Maximum, // all that TLS 1.3 allows
		"\x00\x1c\x00\x02\x00\x01":             tlsrecord.Minimum - 1,
		"\x00\x17\x00\x00\x00\x01\x00\x01\x04": 4096,
		"\x00\x1c\x00\x02\x03\x01\x00\x01\x00\x01\x02": 768,
	} {
		if got := tlsrecord.Requested(helloWith(extensions)); got != want {
			f.Errorf("the extensions %q ask for %d bytes, want %d", extensions, got, want)
		}
		f.Add(helloWith(extensions))
	}
	f.Fuzz(func(t *testing.T, records []byte) {
		if got := tlsrecord.Requested(records); got < tlsrecord.Minimum-1 || got > tlsrecord.Maximum {
			t.Errorf("the limit is %d", got)
		}
	})
}
