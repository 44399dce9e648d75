package edge

import (
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/linnetmq/linnet/internal/socket"
)

// Nodes of different releases exchange these bytes.
func TestFrameFormat(t *testing.T) {
	const want = "\x00\x00\x01\x02\x02\x00\x00\x03abc"
	if got := string(appendFrame(nil, 258, kindData, []byte("abc"))); got != want {
		t.Errorf("encoded %q, want %q", got, want)
	}
	if f, rest, ok := cutFrame([]byte(want + "x")); !ok || f.stream != 258 || f.kind != kindData || string(f.body) != "abc" || string(rest) != "x" {
		t.Errorf("decoded %+v, %q, %t", f, rest, ok)
	}
}

func TestWindowGrowsOnlyForFastStreams(t *testing.T) {
	for _, tt := range []struct {
		step uint32
		want int32
	}{{0, maxWindow}, {1, initialWindow}} {
		w, credit, period := window{size: initialWindow}, initialWindow, uint32(0)
		for range 20 {
			if period += tt.step; !w.receive(credit) {
				t.Fatalf("%d bytes exceed the credit: %+v", credit, w)
			}
			credit = int(w.consume(credit, period, true))
		}
		if w.size != tt.want || credit != int(tt.want) || w.receive(credit+1) {
			t.Errorf("%d periods for each window: %+v with a credit of %d, want a size of %d", tt.step, w, credit, tt.want)
		}
	}
}

// discarding is a consumer that ignores its input.
type discarding struct{}

func (discarding) Consume(_ socket.LinkReader, b []byte) bool { return len(b)%2 == 0 }
func (discarding) Wake(socket.LinkReader, []byte)             {}
func (discarding) Trim()                                      {}

// Whatever the other end sends, both ends of a link shut down cleanly.
func FuzzFrames(f *testing.F) {
	open := appendFrame(nil, 0, kindOpen, []byte(`{"listener":"l","tls":true,"remote":{"network":"udp","text":"192.0.2.1:5"}}`))
	for k := range kindSettings + 2 {
		f.Add(appendFrame(nil, 0, k, []byte{2, 0, 0, 1}))
		f.Add(appendFrame(nil, 0, k, []byte{0, 0, 0, 0, 0, 0, 0, 1}))
		f.Add(appendFrame(slices.Clip(open), 0, k, []byte("192.0.2.2:6")))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) {
			var wg sync.WaitGroup
			defer wg.Wait()
			send := func(conn net.Conn) {
				wg.Go(func() { io.Copy(io.Discard, conn) })
				synctest.Wait()
				conn.Write(input)
				synctest.Wait()
				conn.Close()
			}
			near, far := net.Pipe()
			down := NewDownlink(far, DownlinkOptions{Accept: func(_ string, conn net.Conn) error {
				conn.(socket.Stream).Attach(discarding{})
				return nil
			}})
			send(near)
			down.Close()

			near, far = net.Pipe()
			up := NewUplink(near, UplinkOptions{})
			client, conn := net.Pipe()
			defer client.Close()
			wg.Go(func() { up.Carry(t.Context(), "l", conn) })
			send(far)
			up.Close()
		})
	})
}
