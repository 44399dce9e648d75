//go:build acceptance

package edge_test

import (
	"runtime"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtttest"
)

// The cost is that of the node and the leader together.
func TestMemoryOfAnIdleKeptConnection(t *testing.T) {
	const clients, limit = 5000, 512
	heap := func() int {
		<-time.After(time.Minute)
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	var each [2]int
	for _, i := range []int{0, 0, 1} { // the runtime never frees what the first run allocates for goroutines
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, resume.Durable)
			c.withoutKeeper = i == 0
			c.elect()
			before := 0
			for n := range 2 * clients {
				if n == clients { // by now, the buffers of the link have grown
					before = heap()
				}
				pk := mqtttest.Login("device-"+strconv.Itoa(n), "device-"+strconv.Itoa(n), "a password of 24 letters")
				pk.KeepAlive, pk.Properties.SessionExpiryInterval = 0, 3600
				c.dialAt(0, pk).Ping()
			}
			each[i] = (heap() - before) / clients
		})
	}
	if t.Logf("%d more bytes per client", each[1]-each[0]); each[1]-each[0] > limit {
		t.Errorf("want at most %d", limit)
	}
}
