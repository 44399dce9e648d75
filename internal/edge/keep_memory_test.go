//go:build acceptance

//acceptance:part cluster

package edge_test

import (
	"math"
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
	// The runtime never frees what the first run allocates for goroutines, and any run can add about 100 bytes for each
	// client. So the lowest result counts.
	each := [2]int{math.MaxInt, math.MaxInt}
	for _, i := range []int{0, 0, 1, 0, 1, 0, 1, 0, 1} {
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
			each[i] = min(each[i], (heap()-before)/clients)
		})
	}
	if t.Logf("%d more bytes per client", each[1]-each[0]); each[1]-each[0] > limit {
		t.Errorf("want at most %d", limit)
	}
}
