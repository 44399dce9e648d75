// Package gate lets calls into a store until it is closed, and lets Close wait
// for those inside. A call may enter again while it is inside (a Range whose
// callback calls Get), which a read lock would not allow. For engines only.
package gate

import (
	"sync"

	"github.com/linnetmq/linnet/hooks/storage/kv"
)

// Gate lets calls in until it is closed. The zero value is open.
type Gate struct {
	mu     sync.Mutex
	inside int
	closed bool
	empty  chan struct{} // created by Close; closed when the last call leaves
}

// Enter reports whether the caller may proceed; if so it must call Leave.
func (g *Gate) Enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	g.inside++
	return true
}

// EnterUnless is Enter for a store that may have failed, as reported by failure. Without
// an error the caller must call Leave.
func (g *Gate) EnterUnless(failure func() error) error {
	if !g.Enter() {
		return kv.ErrClosed
	}
	err := failure()
	if err != nil {
		g.Leave()
	}
	return err
}

// Leave ends a call that Enter has let in.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inside--
	if g.closed && g.inside == 0 {
		close(g.empty)
	}
}

// Close rejects further calls and returns when all have left. It reports whether this was the first call;
// later ones return at once.
func (g *Gate) Close() bool {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return false
	}
	g.closed, g.empty = true, make(chan struct{})
	if g.inside == 0 {
		close(g.empty)
	}
	g.mu.Unlock()
	<-g.empty
	return true
}
