package delivery

import (
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// fromAddress is a connection from an address of its own.
type fromAddress struct {
	net.Conn
	remote string
}

func (c fromAddress) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.remote))
}

// What strangers have sent of a large CONNECT takes a bounded memory, of which one address gets
// half. Clients whose CONNECT comes in one piece go on meanwhile.
func TestPartsOfConnectsAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const most = 32 << 20
		s := mqtttest.NewServerWith(t, &mqtt.Options{SysTopicResendInterval: -1})
		connect := testkit.CleanConnect(packets.V5, "c")
		connect.WillFlag, connect.Will = true, packets.Will{Topic: "t", Payload: make([]byte, 60_000)}
		part := testkit.Encode(t, packets.V5, connect)[:60_000]
		open := func(from string, sent []byte) net.Conn {
			here, there := net.Pipe()
			t.Cleanup(func() { here.Close() })
			go func() { _ = s.EstablishConnection("memory", fromAddress{there, from + ":5"}) }()
			_, _ = here.Write(sent) // the server may end it in the middle
			synctest.Wait()
			return here
		}
		refused := func() int64 { return s.Stats().Refused[packets.ErrServerBusy.String()] }
		fit := func(from string) (n int) {
			for before := refused(); n < 2*most/len(part); n++ {
				if open(from, part); refused() != before {
					break
				}
			}
			return n
		}
		const half = most / 2 / 60_000
		for _, from := range []string{"192.0.2.1", "192.0.2.2"} {
			if n := fit(from); n != half {
				t.Errorf("%d from %s, want %d", n, from, half)
			}
		}
		if ack := mqtttest.Expect[*packets.Connack](mqtttest.NewClient(t, open("192.0.2.1", testkit.Encode(t, packets.V5, testkit.CleanConnect(packets.V5, "small"))), packets.V5)); ack.Code.Failed() {
			t.Errorf("a small CONNECT: %v", ack.Code)
		}
		<-time.After(time.Minute) // their time is over
		synctest.Wait()
		if n := fit("192.0.2.1"); n != half {
			t.Errorf("%d when the others have gone, want %d", n, half)
		}
	})
}
