package edge

import (
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/socket"
)

// timedConsumer takes as long as its input says: s is slow, f is fast, and w needs a goroutine that is slow to start.
// It records R for input that the link's reader has handled, and G for input that was left to a goroutine.
type timedConsumer struct{ handled string }

func (c *timedConsumer) Consume(_ socket.LinkReader, b []byte) bool {
	switch b[0] {
	case 'w':
		return false
	case 's':
		<-time.After(2 * slowTime)
	}
	c.handled += "R"
	return true
}

func (c *timedConsumer) Wake(_ socket.LinkReader, b []byte) {
	if len(b) > 0 {
		c.handled += "G"
		<-time.After(2 * slowTime)
	}
}

func (*timedConsumer) Trim() {}

func TestOnlySlowStreamsGetGoroutines(t *testing.T) {
	for _, tt := range []struct{ name, input, want string }{
		{"slow now and then", "sffffsff", "RRRRRRRR"},
		{"slow twice", "sfsff", "RRRGG"},
		{"fast again", "ssffffffffffffffffff", "RRGGGGGGGGGGGGGGGGRR"},
		{"other frames are slow", "wfwfwff", "GRGRGRR"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var consumer timedConsumer
				var wg sync.WaitGroup
				near, far := net.Pipe()
				wg.Go(func() { io.Copy(io.Discard, near) })
				link := NewDownlink(far, DownlinkOptions{Accept: func(_ string, conn net.Conn) error {
					conn.(socket.Stream).Attach(&consumer)
					return nil
				}})
				near.Write(appendFrame(nil, 0, kindOpen, []byte("{}")))
				synctest.Wait()
				var frames []byte
				for _, b := range []byte(tt.input) {
					frames = appendFrame(frames, 0, kindData, []byte{b})
				}
				near.Write(frames)
				link.Close()
				wg.Wait()
				if consumer.handled != tt.want {
					t.Errorf("%s was handled as %s, want %s", tt.input, consumer.handled, tt.want)
				}
			})
		})
	}
}
