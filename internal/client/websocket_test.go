package client

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/gobwas/ws"
)

func serverFrame(op ws.OpCode, fin, compressed bool, payload string) []byte {
	f := ws.NewFrame(op, fin, []byte(payload))
	f.Header.Rsv = ws.Rsv(compressed, false, false)
	return ws.MustCompileFrame(f)
}

func TestWebSocketCompression(t *testing.T) {
	t.Parallel()
	const accept = "permessage-deflate; server_no_context_takeover"
	const hello = "\xf2\x48\xcd\xc9\xc9\x07\x00" // RFC 7692, 7.2.3.1
	whole, plain := serverFrame(ws.OpBinary, true, true, hello), serverFrame(ws.OpBinary, true, false, "!")
	first := serverFrame(ws.OpBinary, false, true, hello[:3])
	for _, tt := range []struct {
		name, response string
		frames         []byte
		want, err      string
		compresses     bool
	}{
		{name: "declined", frames: plain, want: "!"},
		{name: "RSV1 although declined", frames: whole, err: "reserved bit"},
		{name: "context takeover demanded", response: "permessage-deflate", frames: plain, want: "!"},
		{name: "smaller window demanded", response: accept + "; client_max_window_bits=9", frames: plain, want: "!"},
		{name: "mixed", response: accept, frames: slices.Concat(whole, plain, whole), want: "Hello!Hello", compresses: true},
		{name: "fragments and a ping", response: accept, want: "Hello!", compresses: true, frames: slices.Concat(first, serverFrame(ws.OpPing, true, false, ""),
			serverFrame(ws.OpContinuation, false, false, hello[3:]), serverFrame(ws.OpContinuation, true, false, ""), plain)},
		{name: "malformed", response: accept, frames: serverFrame(ws.OpBinary, true, true, "\x06"), err: "malformed"},
		{name: "RSV1 in a continuation", response: accept, frames: slices.Concat(first, serverFrame(ws.OpContinuation, true, true, "")), err: "reserved bit"},
		{name: "new message inside one", response: accept, frames: slices.Concat(first, plain), err: "inside another"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			received := make(chan ws.Header, 1) // the client writes once
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				u := ws.HTTPUpgrader{Protocol: func(string) bool { return true }}
				if tt.response != "" && r.Header.Get("Sec-WebSocket-Extensions") != "" {
					u.Header = http.Header{"Sec-WebSocket-Extensions": {tt.response}}
				}
				conn, _, _, err := u.Upgrade(r, w)
				if err != nil {
					t.Error(err)
					return
				}
				defer conn.Close()
				if f, err := ws.ReadFrame(conn); err == nil { //nolint:staticcheck // the peer is the code under test
					received <- f.Header
					conn.Write(slices.Concat(tt.frames, ws.CompiledCloseNormalClosure))
					io.Copy(io.Discard, conn)
				}
			}))
			defer server.Close()
			target := Target{Scheme: "ws", Address: server.Listener.Addr().String(), Path: "/mqtt", Compress: true}
			conn, err := target.Dial(t.Context(), new(net.Dialer), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write(make([]byte, 1000)); err != nil {
				t.Fatal(err)
			}
			got, err := io.ReadAll(conn)
			if tt.err != "" {
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("got %q, %v; want %q", got, err, tt.err)
				}
				return
			}
			if string(got) != tt.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, tt.want)
			}
			if h := <-received; h.Rsv1() != tt.compresses || (h.Length < 1000) != tt.compresses {
				t.Errorf("the client sent %+v", h)
			}
		})
	}
}
