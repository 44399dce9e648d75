// Package batch is the code shared by bridge targets that deliver messages in
// batches, one batch at a time, so that they arrive in order. It does not know where
// they go.
package batch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Item is a message and its completion callback.
type Item struct {
	Message *bridge.Message
	Done    func(error)
}

// Options configures a Queue.
type Options struct {
	// Size is the maximum number of messages in a batch. Bytes is the total payload size at which a batch is
	// full; 0 means no limit.
	Size, Bytes int
	// Delay is how long the first message waits for others. With 0 a batch is what
	// arrived while the previous one was being delivered.
	Delay time.Duration
	// Templates are those that need a well-formed payload; see bridge.CheckPayload.
	Templates []*bridge.Template
	// Deliver delivers a batch and calls Done for each finished message. It returns when ctx is done;
	// unfinished messages stay in the bridge's queue. It also returns right after calling Done with an error
	// from bridge.Suspect, and the remaining messages are then returned to the bridge.
	Deliver func(ctx context.Context, items []Item)
	// Check, if not nil, is a health check. It is called at the start, and then between batches, each time
	// the duration that it returned has passed.
	Check func(ctx context.Context) time.Duration
}

// Queue collects messages into batches. Create one with New.
type Queue struct {
	options Options
	inbox   chan Item // has room for a batch, so one can build up while another is delivered

	ctx      context.Context // of Deliver and Check
	cancel   context.CancelFunc
	stopping chan struct{} // closed by Close
	closing  sync.Once
	running  sync.WaitGroup
}

// New returns a Queue, which Open starts.
func New(o Options) *Queue {
	return &Queue{options: o, inbox: make(chan Item, o.Size), stopping: make(chan struct{})}
}

// Open starts delivery.
func (q *Queue) Open() {
	q.ctx, q.cancel = context.WithCancel(context.Background())
	q.running.Go(q.run)
}

// Send implements bridge.Target's Send. Messages that were retained before the bridge
// existed are skipped and done at once.
func (q *Queue) Send(m *bridge.Message, done func(error)) {
	if m.Event == bridge.Published && m.At.IsZero() {
		done(bridge.ErrNoNews)
		return
	}
	if err := bridge.CheckPayload(m, q.options.Templates...); err != nil {
		done(bridge.Malformed(err))
		return
	}
	select {
	case q.inbox <- Item{m, done}:
	case <-q.stopping:
	}
}

// Close delivers the pending messages until ctx is done.
func (q *Queue) Close(ctx context.Context) {
	if q.cancel == nil {
		return
	}
	q.closing.Do(func() { close(q.stopping) })
	stop := context.AfterFunc(ctx, q.cancel)
	q.running.Wait()
	stop()
	q.cancel()
}

// run delivers batches until Close. It is started by Open.
func (q *Queue) run() {
	var check <-chan time.Time
	if q.options.Check != nil {
		check = time.After(0)
	}
	for q.ctx.Err() == nil {
		select {
		case first := <-q.inbox:
			q.deliver(first)
		case <-check:
			check = time.After(q.options.Check(q.ctx))
		case <-q.stopping:
			select {
			case first := <-q.inbox:
				q.deliver(first)
			default:
				return
			}
		}
	}
}

// deliver delivers the batch that starts with first, unless the bridge has recalled that message.
func (q *Queue) deliver(first Item) {
	if first.ReturnIfRecalled() {
		return
	}
	items := q.gather(first)
	var suspect atomic.Bool
	completions := make([]completion, len(items))
	for i := range items {
		completions[i].done, completions[i].suspect = items[i].Done, &suspect
		items[i].Done = completions[i].call
	}
	q.options.Deliver(q.ctx, items)
	for i := 0; suspect.Load() && i < len(completions); i++ {
		completions[i].call(bridge.ErrRecalled)
	}
}

// completion calls an item's Done at most once, and records whether the result was a suspect.
type completion struct {
	done    func(error)
	called  atomic.Bool
	suspect *atomic.Bool // shared by the whole batch
}

func (e *completion) call(err error) {
	if e.called.Swap(true) {
		return
	}
	if err != nil && bridge.IsSuspect(err) {
		e.suspect.Store(true)
	}
	e.done(err)
}

// gather builds a batch from first and the messages that arrive within the delay.
func (q *Queue) gather(first Item) []Item {
	batch, bytes := []Item{first}, len(first.Message.Payload)
	if first.Message.Alone() {
		return batch
	}
	delay := q.options.Delay
	if first.Message.Retried() {
		delay = 0
	}
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for len(batch) < q.options.Size && (q.options.Bytes == 0 || bytes < q.options.Bytes) {
		next, ok := q.next(timer.C)
		if !ok {
			break
		}
		batch, bytes = append(batch, next), bytes+len(next.Message.Payload)
	}
	return batch
}

// next waits for a message until the timer fires or the queue is closed.
func (q *Queue) next(timeout <-chan time.Time) (next Item, ok bool) {
	select {
	case next = <-q.inbox:
		return next, true
	default:
	}
	select {
	case next = <-q.inbox:
		return next, true
	case <-timeout:
	case <-q.stopping:
	}
	return next, false
}

// ReturnIfRecalled returns the message to the bridge if that wants it back, and reports whether it did. Call it before each attempt.
func (item Item) ReturnIfRecalled() bool {
	isRecalled := item.Message.Recalled()
	if isRecalled {
		item.Done(bridge.ErrRecalled)
	}
	return isRecalled
}

// Finish reports the outcome of all items.
func Finish(items []Item, err error) {
	for i := range items {
		items[i].Done(err)
	}
}
