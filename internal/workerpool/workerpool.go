// Package workerpool runs functions on reused goroutines. A new goroutine starts with a
// small stack, and for many short-lived ones, growing it costs more than
// everything else the runtime does for them.
package workerpool

import (
	"sync"
	"sync/atomic"
)

// maxIdle is how many goroutines may wait for work.
const maxIdle = 64

// Pool is like a sync.WaitGroup whose goroutines are reused. Create it with New.
type Pool struct {
	work      chan func()
	done      chan struct{} // closed when there will be no more work
	closeOnce sync.Once
	idle      atomic.Int32
	workers   sync.WaitGroup
}

// New returns a Pool without goroutines.
func New() *Pool {
	return &Pool{work: make(chan func()), done: make(chan struct{})}
}

// Go runs f on a goroutine of its own. It must not be called after Wait has
// returned. f must not panic.
func (p *Pool) Go(f func()) {
	select {
	case p.work <- f:
	default:
		p.start(f)
	}
}

// start starts a worker. It is a separate function because its f lives on the heap.
func (p *Pool) start(f func()) {
	p.workers.Go(func() {
		for f != nil {
			f()
			f = nil // do not keep its references alive until the next one
			f = p.next()
		}
	})
}

// next waits for work, and returns nil if enough others are already waiting.
func (p *Pool) next() (f func()) {
	defer p.idle.Add(-1)
	if p.idle.Add(1) > maxIdle {
		return nil
	}
	select {
	case f = <-p.work:
	case <-p.done:
	}
	return f
}

// Wait waits until all functions have returned, and lets the goroutines end.
func (p *Pool) Wait() {
	p.closeOnce.Do(func() { close(p.done) })
	p.workers.Wait()
}
