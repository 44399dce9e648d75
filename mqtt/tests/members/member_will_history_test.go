package members

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// TestRandomHistoriesOfMembersWithWills lets one device connect, disconnect and die while members stop, crash and start.
// Each connection has its own Will. It must be published once if the device died, or if the broker ended the connection
// and the device never returned, and otherwise not at all.
func TestRandomHistoriesOfMembersWithWills(t *testing.T) {
	t.Parallel()
	seeds := []uint64{545, 906, 2019} // a merge brings a Will before a third member reports the same connection
	seeds = append(seeds, need.Seeds(t, 1, 2, 500)...)
	for _, seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testkit.InMesh(t, func(t *testing.T) { newWillHistory(t, seed).run() })
		})
	}
}

type willHistory struct {
	*testkit.Mesh
	random  *rand.Rand
	durable bool

	conn        net.Conn     // nil while the device is offline
	via         string       // the member that it has connected to
	closed      *atomic.Bool // by the broker
	connections int
	interrupted bool // the broker has ended the latest connection
	want        []string
}

const (
	// historyWillDelay is longer than a history, so every return is in time.
	historyWillDelay = 150 * time.Second
	// lazyWriteTime lets the store write what no client waits for: a DISCONNECT, and the Will of a session that is not durable.
	lazyWriteTime = time.Second
)

func newWillHistory(t *testing.T, seed uint64) *willHistory {
	t.Helper()
	m := testkit.NewMeshWith(t, func(_ string, o *mqtt.Options) { o.WillRestartDelay = historyWillDelay }, "a", "b", "c", "watch")
	return &willHistory{Mesh: m, random: rand.New(rand.NewPCG(seed, 0)), durable: seed%4 != 0}
}

func (h *willHistory) run() {
	watcher := h.Clean("watch", "watcher")
	watcher.Subscribe("will", 1)
	for range 16 {
		h.step(h.Names[h.random.IntN(3)])
		h.wait([]time.Duration{10 * time.Millisecond, time.Second, 6 * time.Second}[h.random.IntN(3)])
	}
	for _, i := range h.random.Perm(3) {
		if h.At(h.Names[i]) == nil {
			h.T.Log("start", h.Names[i])
			h.Start(h.Names[i])
			h.wait(time.Second)
		}
	}
	h.wait(historyWillDelay + 20*time.Second)
	if h.interrupted {
		h.want = append(h.want, h.will())
	}
	testkit.Publish(h.T, h.At("watch"), "will", "end", 1, false)
	var got []string
	for pk := watcher.Message(); string(pk.Payload) != "end"; pk = watcher.Message() {
		got = append(got, string(pk.Payload))
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, h.want) { // QoS 1 may be repeated after a crash
		h.T.Errorf("the Wills of connections %v were published, want %v", got, h.want)
	}
}

func (h *willHistory) will() string { return fmt.Sprintf("%02d", h.connections) }

func (h *willHistory) step(member string) {
	switch n := h.random.IntN(10); {
	case h.At(member) == nil:
		h.T.Log("start", member)
		h.Start(member)
	case h.conn == nil && n < 7:
		if h.connect(member); !h.durable {
			h.wait(lazyWriteTime)
		}
	case h.conn != nil && n < 2:
		h.T.Log("disconnect")
		h.send(new(packets.Disconnect))
		h.hangUp()
		h.wait(lazyWriteTime)
	case h.conn != nil && n < 4:
		h.T.Log("die")
		h.want = append(h.want, h.will())
		h.hangUp()
	case h.isProxy(member): // the mesh's proxy cannot tell its own end from the client's
	case n%2 == 0:
		h.T.Log("kill", member)
		h.Kill(member)
	default:
		h.T.Log("stop", member)
		h.Stop(member)
	}
}

func (h *willHistory) isProxy(member string) bool {
	_, serves := h.At(member).Client("x")
	return h.conn != nil && h.via == member && !serves
}

func (h *willHistory) connect(member string) {
	h.connections++
	h.T.Log("connection", h.will(), "at", member)
	pk := testkit.DeviceWithWill(true, 0, 0)
	if h.durable {
		pk = testkit.DeviceWithWill(false, 3600, 0)
	}
	pk.Version, pk.WillFlag, pk.Will.Payload = packets.V5, true, []byte(h.will())
	conn, closed := h.Open(member), new(atomic.Bool)
	h.conn, h.via, h.closed, h.interrupted = conn, member, closed, false
	h.send(pk)
	r := packets.NewReader(conn, 0)
	r.SetVersion(packets.V5)
	if ack, err := r.ReadPacket(); err != nil || ack.(*packets.Connack).Code.Failed() {
		h.T.Fatalf("%+v, %v", ack, err)
	}
	h.Running.Go(func() {
		r.ReadPacket() // a DISCONNECT, or the end
		closed.Store(true)
	})
}

func (h *willHistory) send(pk packets.Packet) {
	b, err := pk.Append(nil, packets.V5)
	if err == nil {
		_, err = h.conn.Write(b)
	}
	if err != nil {
		h.T.Fatal(err)
	}
}

func (h *willHistory) hangUp() {
	h.conn.Close()
	h.conn = nil
}

// wait lets time pass, and notices if the broker has ended the connection.
func (h *willHistory) wait(d time.Duration) {
	h.T.Log("wait", d)
	testkit.Advance(d)
	synctest.Wait()
	if h.conn != nil && h.closed.Load() {
		h.T.Log("interrupted")
		h.interrupted = true
		h.hangUp()
	}
}
