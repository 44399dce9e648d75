package listeners

import (
	"bytes"
	"compress/flate"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gobwas/ws"

	"github.com/linnetmq/linnet/internal/wsdeflate"
)

// rsvFrame returns a client's frame with reserved bits; 4 is RSV1.
func rsvFrame(op ws.OpCode, fin bool, rsv byte, payload string) []byte {
	f := ws.NewFrame(op, fin, []byte(payload))
	f.Header.Rsv = rsv
	return ws.MustCompileFrame(ws.MaskFrame(f))
}

func compressedFrame(payload string) []byte { return rsvFrame(ws.OpBinary, true, 4, payload) }

// deflated compresses a message with the standard library.
func deflated(message string) string {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, flate.BestCompression)
	io.WriteString(w, message)
	w.Flush()
	return b.String()[:b.Len()-4]
}

const testPacketSize = 100_000

func compressedConn(conn net.Conn) *WebsocketConn {
	c := newWebsocketConn(conn, nil)
	c.enableCompression(wsdeflate.MaxMessage, testPacketSize)
	return c
}

// readAllCompressed is readAllWS with compression.
func readAllCompressed(raw []byte, chunk, read int) (got []byte, err error) {
	conn := compressedConn(&chunks{data: raw, size: chunk})
	defer conn.Close()
	for buf := make([]byte, read); err == nil; {
		var n int
		n, err = conn.Read(buf)
		got = append(got, buf[:n]...)
	}
	return got, err
}

func TestWebsocketCompressionNegotiation(t *testing.T) {
	t.Parallel()
	const name = "permessage-deflate"
	const accepted = name + ";server_no_context_takeover;client_no_context_takeover"
	for _, tt := range []struct {
		name, offer, want string
		off               bool
	}{
		{name: "off", offer: name, off: true},
		{name: "other extension", offer: "x-webkit-deflate-frame"},
		{name: "plain", offer: name, want: accepted},
		{name: "browser", offer: name + "; client_max_window_bits", want: accepted},
		{name: "small window", offer: name + "; server_max_window_bits=9", want: accepted + ";server_max_window_bits=9"},
		{name: "unknown parameter", offer: name + "; level=1"},
		{name: "invalid window", offer: name + "; server_max_window_bits=7"},
		{name: "fallback", offer: name + "; level=1, " + name + ", " + name + "; server_max_window_bits=9", want: accepted},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			l := NewWebsocket("x", "127.0.0.1:0", &Config{WebsocketCompression: !tt.off})
			start(t, l, nil, echo)
			got := ask(t, l.Address(), upgradeRequest("/mqtt", "broker", offerMQTT, "Sec-WebSocket-Extensions: "+tt.offer))
			if response := got.header.Get("Sec-Websocket-Extensions"); got.status != http.StatusSwitchingProtocols || response != tt.want {
				t.Errorf("status %d, extensions %q, want %q", got.status, response, tt.want)
			}
		})
	}
}

func TestWebsocketCompressionNotOffered(t *testing.T) {
	t.Parallel()
	client, conn := wsPair(t, &Config{WebsocketCompression: true})
	long := strings.Repeat("x", 1000)
	mustWrite(t, conn, []byte(long))
	mustRead(t, client, long)
	mustWrite(t, client.Conn, compressedFrame(deflated(long)))
	if n, err := conn.Read(make([]byte, 100)); n != 0 || err == nil || !strings.Contains(err.Error(), "rsv") {
		t.Errorf("read %d, %v", n, err)
	}
}

// The short messages are the examples of RFC 7692, 7.2.3.
func TestWebsocketInflates(t *testing.T) {
	t.Parallel()
	const hello = "\xf2\x48\xcd\xc9\xc9\x07\x00"
	const finalBlock = "\xf3\x48\xcd\xc9\xc9\x07\x00"
	var long string
	for range 1000 {
		long += "reading " + rand.Text()
	}
	largest := strings.Repeat("x", testPacketSize+wsdeflate.MaxMessage)
	ping := rsvFrame(ws.OpPing, true, 0, "ping")
	for _, tt := range []struct {
		name string
		raw  []byte
		want string
	}{
		{"one block", compressedFrame(hello), "Hello"},
		{"stored block", compressedFrame("\x00\x05\x00\xfa\xffHello\x00"), "Hello"},
		{"final block", compressedFrame(finalBlock + "\x00"), "Hello"},
		{"blocks after a final one", compressedFrame(finalBlock + hello), "HelloHello"},
		{"two blocks", compressedFrame("\xf2\x48\x05\x00\x00\x00\xff\xff\xca\xc9\xc9\x07\x00"), "Hello"},
		{"empty", slices.Concat(compressedFrame("\x00"), compressedFrame(hello)), "Hello"},
		{"mixed", slices.Concat(compressedFrame(hello), rsvFrame(ws.OpBinary, true, 0, ", "), ping, compressedFrame(hello)), "Hello, Hello"},
		{"fragments and pings", slices.Concat(
			rsvFrame(ws.OpBinary, false, 4, ""), ping, rsvFrame(ws.OpContinuation, false, 0, hello[:3]), ping,
			rsvFrame(ws.OpContinuation, false, 0, hello[3:]), rsvFrame(ws.OpContinuation, true, 0, ""), rsvFrame(ws.OpBinary, true, 0, "!"),
		), "Hello!"},
		{"long", compressedFrame(deflated(long)), long},
		{"the limit is per message", bytes.Repeat(compressedFrame(deflated(largest)), 2), largest + largest},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			for _, chunk := range []int{1, 3, 1 << 16} {
				for _, read := range []int{1, 7, 1 << 16} {
					if got, err := readAllCompressed(tt.raw, chunk, read); string(got) != tt.want || !errors.Is(err, io.EOF) {
						t.Errorf("chunks of %d, reads of %d: got %.20q (%d bytes), %v", chunk, read, got, len(got), err)
					}
				}
			}
		})
	}
}

func TestWebsocketCompressionBreaches(t *testing.T) {
	t.Parallel()
	first := rsvFrame(ws.OpBinary, false, 4, "\xf2")
	for _, tt := range []struct {
		name   string
		send   []byte
		status ws.StatusCode
	}{
		{"reserved block type", compressedFrame("\x06"), ws.StatusInvalidFramePayloadData},
		{"truncated", compressedFrame("\x00\xff\x00\x00\xffHello"), ws.StatusInvalidFramePayloadData},
		{"context takeover", slices.Concat(compressedFrame(deflated("Hello")), compressedFrame("\xf2\x00\x11\x00\x00")), ws.StatusInvalidFramePayloadData},
		{"too large", compressedFrame(deflated(strings.Repeat("x", testPacketSize+wsdeflate.MaxMessage+1))), ws.StatusMessageTooBig},
		{"RSV1 in a continuation", slices.Concat(first, rsvFrame(ws.OpContinuation, true, 4, "x")), ws.StatusProtocolError},
		{"RSV1 in a ping", rsvFrame(ws.OpPing, true, 4, ""), ws.StatusProtocolError},
		{"RSV2", rsvFrame(ws.OpBinary, true, 6, "x"), ws.StatusProtocolError},
		{"new message inside one", slices.Concat(first, compressedFrame("x")), ws.StatusProtocolError},
		{"text", rsvFrame(ws.OpText, true, 4, deflated("x")), ws.StatusUnsupportedData},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, server := newPipe()
				conn := compressedConn(server)
				mustWrite(t, client, tt.send)
				_, err := io.Copy(io.Discard, conn)
				if _, breach := errors.AsType[*wsError](err); !breach {
					t.Errorf("read: %v", err)
				}
				f, err := readFrame(client)
				if status, _ := ws.ParseCloseFrameData(f.Payload); err != nil || f.Header.OpCode != ws.OpClose || status != tt.status {
					t.Errorf("op %d, status %d, %v; want close, %d", f.Header.OpCode, status, err, tt.status)
				}
			})
		})
	}
}

// A ping is answered inside a message, and Close leaves no goroutine behind.
func TestWebsocketCloseInsideCompressedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := newPipe()
		conn := compressedConn(server)
		mustWrite(t, client, slices.Concat(rsvFrame(ws.OpBinary, false, 4, "\xf2"), rsvFrame(ws.OpPing, true, 0, "ping")))
		go io.Copy(io.Discard, conn)
		if f, err := readFrame(client); err != nil || f.Header.OpCode != ws.OpPong {
			t.Errorf("op %d, %v", f.Header.OpCode, err)
		}
		conn.Close()
	})
}

// A message is inflated only as far as it is read, so the broker sees a packet's size before its bytes exist.
func TestWebsocketInflatesLazily(t *testing.T) {
	conn := newWebsocketConn(&chunks{data: compressedFrame(deflated(strings.Repeat("x", 8<<20))), size: 1 << 16}, nil)
	conn.enableCompression(wsdeflate.MaxMessage, defaultPacketSize)
	defer conn.Close()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	mustRead(t, conn, "xxxxx")
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 1<<20 {
		t.Errorf("allocated %d bytes", used)
	}
}

func TestWebsocketCompresses(t *testing.T) {
	t.Parallel()
	noise := make([]byte, 500)
	rand.Read(noise)
	for _, tt := range []struct {
		name, write string
		messageSize int
		rsv         []byte // of each frame
	}{
		{"short", "xxxxxxxxxxxxxxxxxxxx", wsdeflate.MaxMessage, []byte{0}},
		{"incompressible", string(noise), wsdeflate.MaxMessage, []byte{0}},
		{"one flush", strings.Repeat("reading ", 1000), wsdeflate.MaxMessage, []byte{4}},
		{"small window", strings.Repeat("reading ", 130), 512, []byte{4, 4, 0}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			client, server := newPipe()
			conn := newWebsocketConn(server, nil)
			conn.enableCompression(tt.messageSize, testPacketSize)
			defer conn.Close()
			mustWrite(t, conn, []byte(tt.write))
			var got []byte
			for _, rsv := range tt.rsv {
				f, err := ws.ReadFrame(client) //nolint:staticcheck // the peer is the code under test
				if err == nil && rsv != 0 {
					f.Payload, err = io.ReadAll(flate.NewReader(strings.NewReader(string(f.Payload) + "\x00\x00\xff\xff\x03\x00")))
				}
				if err != nil || f.Header.Rsv != rsv || f.Header.OpCode != ws.OpBinary || !f.Header.Fin {
					t.Fatalf("%+v, %v", f.Header, err)
				}
				got = append(got, f.Payload...)
			}
			if string(got) != tt.write {
				t.Errorf("got %q", got)
			}
		})
	}
}

// How a message is split changes nothing.
func FuzzWebsocketInflate(f *testing.F) {
	f.Add([]byte(deflated("Hello, Hello")), uint8(1))
	f.Add([]byte("\xf3\x48\xcd\xc9\xc9\x07\x00\x00"), uint8(3))
	f.Fuzz(func(t *testing.T, payload []byte, chunk uint8) {
		raw := compressedFrame(string(payload))
		whole, wholeErr := readAllCompressed(raw, len(raw), 4096)
		split, splitErr := readAllCompressed(raw, int(chunk)+1, 4096)
		if !bytes.Equal(whole, split) || errors.Is(wholeErr, io.EOF) != errors.Is(splitErr, io.EOF) {
			t.Errorf("%d bytes and %v, but %d bytes and %v", len(whole), wholeErr, len(split), splitErr)
		}
	})
}
