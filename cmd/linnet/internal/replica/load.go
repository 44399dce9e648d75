package replica

import (
	"math"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/cluster"
)

// load returns the load of a node that does not lead.
func (g *gateway) load() cluster.Load {
	return cluster.Load{Clients: g.links.clients(), CPU: g.cpu.read(time.Now(), cpuTime), Cores: runtime.GOMAXPROCS(0), Memory: memoryInUse()}
}

// load returns the load of a data node. The leader counts only the connections that it has accepted itself.
func (m *Replica) load() cluster.Load {
	select {
	case <-m.started:
	default:
		return cluster.Load{}
	}
	l := m.gateway.load()
	if b := m.broker.Load(); b != nil {
		l.Clients += max((*b).Connections()-m.downlinks.clients(), 0)
	}
	return l
}

// cpuInterval is the shortest period over which CPU use is averaged.
const cpuInterval = 2 * time.Second

// cpuMeter measures how many cores the process uses. The zero value is ready.
type cpuMeter struct {
	mu    sync.Mutex
	at    time.Time     // when the current period began
	used  time.Duration // the CPU time until then
	cores float64       // the average of the previous period
}

// read returns the average of the last complete period. total returns the process's CPU time so far.
func (m *cpuMeter) read(now time.Time, total func() time.Duration) float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() {
		m.at, m.used = now, total()
	} else if period := now.Sub(m.at); period >= cpuInterval {
		used := max(total(), m.used)
		m.at, m.used, m.cores = now, used, math.Round(1000*(used-m.used).Seconds()/period.Seconds())/1000
	}
	return m.cores
}

// memoryInUse returns the bytes that the Go runtime holds from the operating system. It does not stop the world.
func memoryInUse() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}
