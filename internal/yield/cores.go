package yield

import (
	"sync"
	"time"
)

// briefWork is the longest computation for which a connected client may have to wait.
const briefWork = 2 * time.Millisecond

// Cores lets computations that cannot pause, such as password hashes, use the CPUs that the rest of the program does
// not need. Half of the CPUs are theirs in any case. A further computation starts only after Go has polled the network,
// and the last CPU is used only while computations are brief. The caller runs at most one per CPU. It is safe for
// concurrent use, and holds no descriptors while it is idle.
type Cores struct {
	half int
	long chan struct{} // one token per computation that is expected to be long

	mu      sync.Mutex
	running int
	brief   bool     // the last computation was
	points  []*Point // not in use
}

// NewCores returns a Cores for n CPUs.
func NewCores(n int) *Cores {
	return &Cores{half: max(1, n/2), long: make(chan struct{}, max(1, n-1))}
}

// Run calls f, possibly after waiting for one other computation. A nil Cores calls it at once.
func (c *Cores) Run(f func()) {
	if c == nil {
		f()
		return
	}
	point, brief := c.enter()
	if !brief {
		c.long <- struct{}{}
		defer func() { <-c.long }()
	}
	point.Pass()
	defer c.leave(point, time.Now())
	f()
}

// enter counts a computation. It returns a Point if that has to yield.
func (c *Cores) enter() (point *Point, brief bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running++
	switch last := len(c.points) - 1; {
	case c.running <= c.half:
	case last < 0:
		point = New()
	default:
		point, c.points = c.points[last], c.points[:last]
	}
	return point, c.brief
}

func (c *Cores) leave(point *Point, began time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.brief = time.Since(began) <= briefWork; point != nil {
		c.points = append(c.points, point)
	}
	if c.running--; c.running == 0 {
		for _, p := range c.points {
			p.Close()
		}
		c.points = nil
	}
}
