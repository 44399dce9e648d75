// Package bridgetest provides helpers for testing a bridge.Target. Open and Send drive a target without a
// broker, and Link records what it reports. A Load exercises a target behind a real bridge, with rejected
// messages mixed in or while processes are killed, and Arrivals verifies what the remote system has received.
package bridgetest

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// Link is a bridge.Link that records what a target reports.
type Link struct {
	mu        sync.Mutex
	changed   chan struct{} // closed at the next change
	state     error
	published []*packets.Publish
}

var (
	errNotYet = errors.New("the target has not said anything yet")
	errIdle   = errors.New("the target has nothing to connect for")
)

// NewLink returns a Link that is not up.
func NewLink() *Link { return &Link{changed: make(chan struct{}), state: errNotYet} }

func (l *Link) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
	close(l.changed)
	l.changed = make(chan struct{})
}

// Up records that the remote system is reachable.
func (l *Link) Up() { l.change(func() { l.state = nil }) }

// Down records why the remote system is unreachable.
func (l *Link) Down(err error) {
	if err == nil {
		err = errIdle
	}
	l.change(func() { l.state = err })
}

// Publish records an inbound message.
func (l *Link) Publish(pk *packets.Publish, done func(error)) {
	l.change(func() { l.published = append(l.published, pk.Clone()) })
	if done != nil {
		done(nil)
	}
}

// Await waits until ok returns true for the link's state (nil means up) and the messages published so far.
func (l *Link) Await(t testing.TB, ok func(state error, published []*packets.Publish) bool) {
	t.Helper()
	ctx := t.Context()
	for {
		l.mu.Lock()
		state, published, changed := l.state, l.published, l.changed
		l.mu.Unlock()
		if ok(state, published) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			t.Fatalf("the link did not get there: state %v, %d messages published", state, len(published))
		}
	}
}

// AwaitUp waits until the remote system is reported reachable.
func (l *Link) AwaitUp(t testing.TB) {
	t.Helper()
	l.Await(t, func(state error, _ []*packets.Publish) bool { return state == nil })
}

// AwaitDown waits until the remote system is reported down with an error that contains all the words.
func (l *Link) AwaitDown(t testing.TB, words ...string) {
	t.Helper()
	l.Await(t, func(state error, _ []*packets.Publish) bool {
		if state == nil {
			return false
		}
		for _, w := range words {
			if !strings.Contains(state.Error(), w) {
				return false
			}
		}
		return true
	})
}

// Open opens a target, and closes it when the test ends.
func Open(t testing.TB, target bridge.Target) *Link {
	t.Helper()
	link := NewLink()
	if err := target.Open(link); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if err := target.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return link
}

// Send sends messages to a target, waits until all are done, and returns the result of each.
func Send(t testing.TB, target bridge.Target, messages ...*bridge.Message) []error {
	t.Helper()
	type result struct {
		place int
		err   error
	}
	results := make(chan result, len(messages))
	var sending sync.WaitGroup
	sending.Go(func() {
		for i, m := range messages {
			target.Send(m, func(err error) { results <- result{i, err} })
		}
	})
	errs := make([]error, len(messages))
	for range messages {
		select {
		case r := <-results:
			errs[r.place] = r.err
		case <-t.Context().Done():
			t.Fatal(context.Cause(t.Context()))
		}
	}
	sending.Wait()
	return errs
}
