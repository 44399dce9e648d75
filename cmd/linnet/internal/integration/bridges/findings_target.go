package bridges

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

// maxUnstored is how many messages of a rule may wait for one write of their alarms.
const maxUnstored = 1000

// alarmTarget raises alarms, and leaves each message in its rule's queue until its alarm is stored. Messages share a
// write, so that the alarms of a whole fleet do not wait for the disk one by one.
type alarmTarget struct {
	findings    *findings
	applyLocked func(*bridge.Message)

	run atomic.Pointer[alarmTargetRun]
}

// alarmTargetRun is the state of an alarmTarget between Open and Close.
type alarmTargetRun struct {
	unstored chan func(error) // the callbacks of Send
	closing  <-chan struct{}
	close    context.CancelFunc
	abort    context.CancelFunc // cancels a write

	completing sync.WaitGroup
}

// Open implements bridge.Target. It starts the goroutine that completes messages until Close.
func (t *alarmTarget) Open(link bridge.Link) error {
	writing, abort := context.WithCancel(context.Background())
	open, stop := context.WithCancel(writing)
	r := &alarmTargetRun{unstored: make(chan func(error), maxUnstored), closing: open.Done(), close: stop, abort: abort}
	t.run.Store(r)
	link.Up()
	r.completing.Go(func() {
		for {
			var batch []func(error)
			select {
			case done := <-r.unstored:
				batch = append(batch, done)
			case <-r.closing:
			}
			for range len(r.unstored) {
				batch = append(batch, <-r.unstored)
			}
			if len(batch) == 0 || !t.store(writing, r.closing, link) {
				return
			}
			for _, done := range batch {
				done(nil)
			}
		}
	})
	return nil
}

// store retries until the alarms are stored or the target is closing, and reports whether they are stored.
func (t *alarmTarget) store(ctx context.Context, closing <-chan struct{}, link bridge.Link) bool {
	pauses := retry.Backoff{First: 100 * time.Millisecond, Longest: 5 * time.Second}
	for {
		err := t.findings.save(ctx)
		if err == nil {
			link.Up()
			return true
		}
		link.Down(err)
		select {
		case <-closing:
			return false
		case <-time.After(pauses.Next()):
		}
	}
}

// Send implements bridge.Target.
func (t *alarmTarget) Send(m *bridge.Message, done func(error)) {
	r := t.run.Load()
	t.findings.mu.Lock()
	t.applyLocked(m)
	t.findings.mu.Unlock()
	select {
	case r.unstored <- done:
	case <-r.closing:
	}
}

// Close implements bridge.Target.
func (t *alarmTarget) Close(ctx context.Context) error {
	if r := t.run.Load(); r != nil {
		defer r.abort()
		defer context.AfterFunc(ctx, r.abort)()
		r.close()
		r.completing.Wait()
	}
	return nil
}

var _ bridge.Target = (*alarmTarget)(nil)
