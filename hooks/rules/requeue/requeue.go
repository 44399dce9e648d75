// Package requeue moves the messages of one bridge's queue to another queue of the same broker, in batches that share a commit.
// It knows neither queue. Rules use it between their stages.
package requeue

import (
	"context"
	"sync"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

// Target returns a target that passes its messages to store, in order. store returns true when it has stored the batch, and
// false only after ctx has ended.
func Target(store func(ctx context.Context, batch []*bridge.Message) bool) bridge.Target {
	return &target{store: store}
}

// Until calls f once a second until it returns true, and returns false if ctx ends first. It reports no failures, because
// a full queue and a store that refuses writes have their own alarms.
func Until(ctx context.Context, f func() bool) bool {
	for !f() {
		if !retry.Wait(ctx.Done(), time.Second) {
			return false
		}
	}
	return true
}

type target struct {
	store func(context.Context, []*bridge.Message) bool

	pending chan pendingMessage
	closed  <-chan struct{}
	cancel  context.CancelFunc
	worker  sync.WaitGroup
}

type pendingMessage struct {
	*bridge.Message
	done func(error)
}

// Open implements bridge.Target.
func (t *target) Open(link bridge.Link) error {
	const batchSize = 1000
	ctx, cancel := context.WithCancel(context.Background())
	t.pending, t.closed, t.cancel = make(chan pendingMessage, batchSize), ctx.Done(), cancel
	link.Up()
	t.worker.Go(func() {
		for t.moveBatch(ctx) {
		}
	})
	return nil
}

// moveBatch waits for messages and stores them. It returns false when ctx has ended.
func (t *target) moveBatch(ctx context.Context) bool {
	var batch []pendingMessage
	select {
	case <-ctx.Done():
		return false
	case first := <-t.pending:
		batch = append(batch, first)
	}
	for range len(t.pending) {
		batch = append(batch, <-t.pending)
	}
	messages := make([]*bridge.Message, len(batch))
	for i, m := range batch {
		messages[i] = m.Message
	}
	if !t.store(ctx, messages) {
		return false
	}
	for _, m := range batch {
		m.done(nil)
	}
	return true
}

// Send implements bridge.Target.
func (t *target) Send(m *bridge.Message, done func(error)) {
	select {
	case t.pending <- pendingMessage{m, done}:
	case <-t.closed:
	}
}

// Close implements bridge.Target.
func (t *target) Close(context.Context) error {
	t.cancel()
	t.worker.Wait()
	return nil
}
