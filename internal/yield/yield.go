// Package yield lets a long run of work, such as accepting thousands of connections, yield to connections
// that have input. Go polls the network only when a processor has nothing to run, or else every 10 ms, and
// runtime.Gosched does not change that. So the worker waits for a byte that it sends to itself through a
// pipe: it resumes after Go has polled, along with all other goroutines that were ready.
package yield

import (
	"os"
	"sync"
	"time"
)

// yieldInterval is how long the work runs between two pauses.
const yieldInterval = time.Millisecond

// Point is a place in a loop where it may yield. It is safe for concurrent use. A nil Point never yields.
type Point struct {
	r, w *os.File

	mu   sync.Mutex
	next time.Time // time of the next pause
}

// New returns a Point, which holds two descriptors until Close. It returns nil if none are available, or the
// system cannot poll a pipe.
func New() *Point {
	r, w, err := os.Pipe()
	if err != nil {
		return nil
	}
	p := &Point{r: r, w: w}
	if r.SetReadDeadline(time.Time{}) != nil { // only what can be polled has deadlines
		p.Close()
		return nil
	}
	return p
}

// Pass yields if it is time to, and no other goroutine is doing so. On a host that is always busy, the work
// keeps a fifth of the time.
func (p *Point) Pass() {
	if p == nil || !p.mu.TryLock() {
		return
	}
	defer p.mu.Unlock()
	start := time.Now()
	if start.Before(p.next) {
		return
	}
	p.awaitPoll()
	now := time.Now()
	p.next = now.Add(max(yieldInterval, now.Sub(start)/4))
}

// awaitPoll returns when Go has polled the network, or at once after Close.
func (p *Point) awaitPoll() {
	raw, err := p.r.SyscallConn()
	if err != nil {
		return
	}
	var b [1]byte
	sent := false
	err = raw.Read(func(uintptr) (done bool) { // a plain Read would find the byte without waiting
		if sent {
			return true
		}
		_, err := p.w.Write(b[:])
		sent = err == nil
		return !sent
	})
	if err == nil && sent {
		_, _ = p.r.Read(b[:]) // it fails only after Close
	}
}

// Close releases the descriptors.
func (p *Point) Close() {
	if p != nil {
		_, _ = p.r.Close(), p.w.Close() // nothing was written that matters
	}
}
