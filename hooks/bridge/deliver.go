package bridge

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/linnetmq/linnet/internal/lease"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Deliver returns a Target that calls f for one message at a time. A nil result means that the message was
// delivered. After an error the message is retried, with a backoff of up to five seconds, while later
// messages wait. An error from Refuse dead-letters the message instead, as does one from Defer or Suspect if the
// message turns out to be at fault. ctx is canceled when the bridge stops. f must not modify the message.
func Deliver(f func(ctx context.Context, m *Message) error) Target {
	return &funcTarget{f: f, sem: make(chan struct{}, 1)}
}

// funcTarget is the Target that Deliver returns. It can be reopened after Close.
type funcTarget struct {
	f   func(context.Context, *Message) error
	sem chan struct{} // a semaphore, held while Send runs
	run atomic.Pointer[funcTargetRun]
}

// funcTargetRun is the state of a funcTarget between Open and Close.
type funcTargetRun struct {
	link     Link
	ctx      context.Context
	cancel   context.CancelFunc
	stopping chan struct{} // closed when f must no longer be called
	closing  sync.Once
}

// Open implements Target.
func (t *funcTarget) Open(link Link) error {
	if t.f == nil {
		return errors.New("the function passed to Deliver is nil")
	}
	r := &funcTargetRun{link: link, stopping: make(chan struct{})}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	t.run.Store(r)
	link.Up()
	return nil
}

// Send implements Target.
func (t *funcTarget) Send(m *Message, done func(error)) {
	r := t.run.Load()
	t.sem <- struct{}{}
	defer func() { <-t.sem }()
	recovery := retry.Recovery{Report: r.link.Down}
	for !wakeup.IsClosed(r.stopping) && lease.Of(r.link).Err() == nil {
		err := t.f(r.ctx, m)
		if err != nil && r.ctx.Err() != nil {
			return // the shutdown is not the message's fault
		}
		if err == nil || refusalOf(err) != nil || IsSuspect(err) || errors.Is(err, ErrNoNews) || errors.Is(err, ErrExpired) {
			r.link.Up()
			done(err)
			return
		}
		recovery.Failed(r.stopping, err)
	}
}

// Close waits for a running call of f, and cancels it when ctx is done.
func (t *funcTarget) Close(ctx context.Context) error {
	r := t.run.Load()
	if r == nil {
		return nil
	}
	r.closing.Do(func() { close(r.stopping) })
	defer r.cancel()
	defer context.AfterFunc(ctx, r.cancel)()
	t.sem <- struct{}{}
	<-t.sem
	return nil
}
