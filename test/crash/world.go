package crash

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
)

// phase determines what the clients do.
type phase int

const (
	working   phase = iota // act at random
	resting                // receive, but start nothing new
	settling               // reconnect, complete open flows, and receive
	finishing              // the final settling, in which the mute client acknowledges too
	over                   // disconnect
)

// dialer opens a connection to a broker that is up.
type dialer func(context.Context) (net.Conn, error)

// world is the state that the clients of one run share.
type world struct {
	history  *history
	refusals bool         // the broker may refuse what it cannot store
	links    atomic.Int64 // connections so far

	mu      sync.Mutex
	phase   phase
	dial    dialer        // nil while the broker is down
	changed chan struct{} // closed and replaced at every change
}

func newWorld() *world { return &world{history: newHistory(), changed: make(chan struct{})} }

// now returns the phase, how to reach the broker (nil if it is down) and a
// channel that is closed when either changes.
func (w *world) now() (phase, dialer, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.phase, w.dial, w.changed
}

func (w *world) enter(p phase) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.phase = p
	w.notify()
}

// setDialer publishes the broker's current dialer, or nil while it is down.
func (w *world) setDialer(d dialer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.dial = d
	w.notify()
}

// notify wakes all waiting clients. The caller must hold w.mu.
func (w *world) notify() {
	close(w.changed)
	w.changed = make(chan struct{})
}

var errDown = errors.New("the broker is down")

// clientKey is the context key for the ClientID that a dialer connects.
type clientKey struct{}

// open opens a connection for a client, or fails at once if the broker is down.
func (w *world) open(clientID string) (net.Conn, error) {
	_, dial, _ := w.now()
	if dial == nil {
		return nil, errDown
	}
	ctx, cancel := context.WithTimeout(context.Background(), responseTimeout)
	defer cancel()
	return dial(context.WithValue(ctx, clientKey{}, clientID))
}
