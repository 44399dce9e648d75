package delivery

import (
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
)

// A connection that has nothing to say costs what its session does, not buffers,
// a goroutine and the room that a busy one would need.
func TestIdleConnectionsCostLittle(t *testing.T) { // not parallel: it measures memory
	const clients, most = 1000, 8 << 10 // bytes each, with the client's end, which is in this process
	s, address := serveTCP(t, &mqtt.Options{SysTopicResendInterval: -1})
	used := func() int64 {
		runtime.GC() // what pools hold goes with the second one
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc + m.StackInuse)
	}
	idle := runtime.NumGoroutine()
	before := used()
	for i := range clients {
		conn := testkit.DialPlain(t, address, fmt.Sprint("idle", i))
		send(t, conn, &packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: fmt.Sprint("idle/", i)}}})
		if _, err := io.ReadFull(conn, make([]byte, 5)); err != nil { // SUBACK
			t.Fatal(err)
		}
	}
	testkit.Until(t, func() bool { return runtime.NumGoroutine() <= idle+10 }) // all are parked
	if each := (used() - before) / clients; each > most {
		t.Errorf("an idle connection takes %d bytes, want at most %d", each, most)
	} else {
		t.Logf("an idle connection takes %d bytes", each)
	}
	if n := s.Stats().ClientsConnected; n != clients {
		t.Errorf("%d clients are connected, want %d", n, clients)
	}
}
