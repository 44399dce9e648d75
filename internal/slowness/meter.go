// Package slowness has the one rule for when something that the broker waits for counts as slow, and a way to read
// from such a part without waiting for it. It raises no alarms itself.
package slowness

import (
	"math/bits"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A part is slow if operations that take at least threshold were running in slowSeconds of the last windowSeconds.
const (
	threshold     = 500 * time.Millisecond
	slowSeconds   = 10
	windowSeconds = 30
)

// IgnoreVariable is the environment variable with which a test declares that its host may be overloaded. If it is 1, no
// part counts as slow. Failures are still reported.
const IgnoreVariable = "LINNET_TEST_IGNORE_SLOWNESS"

var ignored = os.Getenv(IgnoreVariable) == "1"

// IsIgnored reports whether the process was started with IgnoreVariable. A test that sets it affects only its children.
func IsIgnored() bool { return ignored }

// Meter decides whether a part is slow. The zero value is ready for concurrent use. Quick operations take no lock.
type Meter struct {
	origin  atomic.Pointer[time.Time]
	running [32]atomic.Int64 // when operations began, or 0; if there are more, the later ones count once they end

	mu      sync.Mutex
	seconds uint32 // a bit for each slow second; the lowest is for latest
	latest  int64
}

// now is positive.
func (m *Meter) now() time.Duration {
	if m.origin.Load() == nil {
		m.origin.CompareAndSwap(nil, new(time.Now()))
	}
	return time.Since(*m.origin.Load()) + 1
}

// Operation is a use of the part that has begun.
type Operation struct {
	meter *Meter
	slot  *atomic.Int64 // nil if none was free
	began time.Duration
}

// Begin starts an operation, which counts even if it never ends.
func (m *Meter) Begin() Operation {
	o, first := Operation{meter: m, began: m.now()}, rand.IntN(len(m.running))
	for i := 0; i < len(m.running) && o.slot == nil; i++ {
		slot := &m.running[(first+i)%len(m.running)]
		if slot.CompareAndSwap(0, int64(o.began)) {
			o.slot = slot
		}
	}
	return o
}

// End must be called once.
func (o Operation) End() {
	o.meter.Observe(o.meter.now() - o.began)
	if o.slot != nil {
		o.slot.Store(0)
	}
}

// Observe records an operation that has taken this long until now.
func (m *Meter) Observe(took time.Duration) {
	if took >= threshold {
		m.mark(min(int(took.Round(time.Second)/time.Second), windowSeconds))
	}
}

// mark marks the last n seconds as slow, and returns how many in the window are.
func (m *Meter) mark(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := int64(m.now() / time.Second)
	m.seconds = (m.seconds<<(now-m.latest) | (1<<n - 1)) & (1<<windowSeconds - 1)
	m.latest = now
	return bits.OnesCount32(m.seconds)
}

// IsSlow reports whether the part is slow or has stopped.
func (m *Meter) IsSlow() bool {
	now := m.now()
	for i := range m.running {
		if began := m.running[i].Load(); began != 0 {
			m.Observe(now - time.Duration(began))
		}
	}
	return m.mark(0) >= slowSeconds && !IsIgnored()
}

// Group is a set of named meters. The zero value is empty.
type Group struct {
	mu     sync.Mutex
	meters map[string]*Meter
}

// Meter returns the meter with a name, and creates it if necessary.
func (g *Group) Meter(name string) *Meter {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.meters == nil {
		g.meters = make(map[string]*Meter)
	}
	if g.meters[name] == nil {
		g.meters[name] = new(Meter)
	}
	return g.meters[name]
}

// Slow returns the sorted names of the slow parts.
func (g *Group) Slow() (names []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, m := range g.meters {
		if m.IsSlow() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
