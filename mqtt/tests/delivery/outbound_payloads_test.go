package delivery

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// largePayload has a number and bytes that follow from it, some of it small.
func largePayload(from byte, number int) []byte {
	seed := rand.New(rand.NewPCG(uint64(from), uint64(number)))
	size := 64 + seed.IntN(40<<10)
	b := make([]byte, 0, size+8)
	b = append(b, from)
	b = binary.BigEndian.AppendUint32(b, uint32(number))
	for len(b) < size {
		b = binary.LittleEndian.AppendUint64(b, seed.Uint64())
	}
	return b
}

// What leaves from where it was read arrives as it was sent, though its place is used
// again at once, receivers read slowly, and several publishers have the same ones.
func TestLargePayloadsArriveUnaltered(t *testing.T) {
	t.Parallel()
	const publishers, receivers = 3, 4
	messages := need.Quick(t, 30, 100)
	for _, qos := range []byte{0, 1} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			options := &mqtt.Options{SysTopicResendInterval: -1}
			options.Capabilities.MaximumClientWritesPending = 256 << 20 // nothing of QoS 0 is to be dropped
			s, address := serveTCP(t, options)
			var read atomic.Int64
			if err := s.AddHook(fnPause(func(_ *mqtt.Client, publishes, _ int) time.Duration {
				read.Add(int64(publishes))
				return 0
			}), nil); err != nil {
				t.Fatal(err)
			}
			clients := make([]*mqtttest.Client, receivers)
			for i := range clients {
				clients[i] = mqtttest.NewClient(t, testkit.DialPlain(t, address, fmt.Sprint("receiver ", i)), packets.V311)
				clients[i].Subscribe("large/+", qos)
			}
			var sending sync.WaitGroup
			for p := range byte(publishers) {
				conn := testkit.DialPlain(t, address, fmt.Sprint("publisher ", p))
				sending.Go(func() {
					for i := range messages {
						pk := &packets.Publish{Topic: fmt.Sprint("large/", p), Payload: largePayload(p, i), QoS: qos}
						if qos > 0 {
							pk.PacketID = uint16(i + 1)
						}
						b, err := pk.Append(nil, packets.V311)
						if err == nil {
							_, err = conn.Write(b)
						}
						if err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			for i, c := range clients { // the later ones read when the earlier ones have everything
				var next [publishers]int
				for range publishers * messages {
					got := c.Message().Payload
					from := got[0]
					if want := largePayload(from, next[from]); !bytes.Equal(got, want) {
						t.Fatalf("receiver %d: message %d of publisher %d is not what was sent (%d bytes, want %d)", i, next[from], from, len(got), len(want))
					}
					next[from]++
				}
			}
			sending.Wait()
			if read.Load() != int64(publishers*messages) {
				t.Errorf("the hook was told of %d messages", read.Load())
			}
		})
	}
}

// To many receivers, smaller payloads leave from where they were read, too.
func TestPayloadsToManyArriveUnaltered(t *testing.T) {
	t.Parallel()
	const receivers, messages = 120, 60
	for _, qos := range []byte{0, 1} {
		t.Run(fmt.Sprint("QoS ", qos), func(t *testing.T) {
			t.Parallel()
			_, address := serveTCP(t, &mqtt.Options{SysTopicResendInterval: -1})
			clients := make([]*mqtttest.Client, receivers)
			for i := range clients {
				clients[i] = mqtttest.NewClient(t, testkit.DialPlain(t, address, fmt.Sprint("receiver ", i)), packets.V311)
				clients[i].Subscribe("many", qos)
			}
			conn, payload := testkit.DialPlain(t, address, "publisher"), func(i int) []byte {
				return bytes.Repeat([]byte{byte(i)}, 100*i) // none, small ones, large ones
			}
			var b []byte
			for i := range messages {
				pk := &packets.Publish{Topic: "many", Payload: payload(i), QoS: qos}
				if qos > 0 {
					pk.PacketID = uint16(i + 1)
				}
				var err error
				if b, err = pk.Append(b, packets.V311); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := conn.Write(b); err != nil {
				t.Fatal(err)
			}
			for i, c := range clients {
				for k := range messages {
					if got := c.Message().Payload; !bytes.Equal(got, payload(k)) {
						t.Fatalf("receiver %d: message %d is not what was sent", i, k)
					}
				}
			}
		})
	}
}

// A hook may use the place of the payload that it has made again, for the next message.
func TestLargePayloadsOfHooksArriveUnaltered(t *testing.T) {
	t.Parallel()
	s, address := serveTCP(t, &mqtt.Options{SysTopicResendInterval: -1})
	var place []byte
	if err := s.AddHook(testkit.FnPublish(func(_ *mqtt.Client, p *packets.Publish) (*packets.Publish, error) {
		place = append(place[:0], p.Payload...)
		p.Payload = place
		return p, nil
	}), nil); err != nil {
		t.Fatal(err)
	}
	receiver := mqtttest.NewClient(t, testkit.DialPlain(t, address, "receiver"), packets.V311)
	receiver.Subscribe("a", 0)
	const messages = 4
	var b []byte
	for i := range byte(messages) {
		pk := &packets.Publish{Topic: "a", Payload: bytes.Repeat([]byte{i}, 9000)}
		var err error
		if b, err = pk.Append(b, packets.V311); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := testkit.DialPlain(t, address, "publisher").Write(b); err != nil {
		t.Fatal(err)
	}
	for i := range byte(messages) {
		if got := receiver.Message().Payload; got[0] != i {
			t.Errorf("message %d has the payload of message %d", i, got[0])
		}
	}
}
