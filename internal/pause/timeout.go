package pause

import (
	"context"
	"sync"
	"time"
)

// WithTimeout is like context.WithTimeout, but waits as Sleep does. The context has no deadline of its own; after the
// timeout, its cause is context.DeadlineExceeded.
func WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	var timer sync.WaitGroup
	timer.Go(func() {
		if Sleep(d, nil, ctx.Done()) {
			cancel(context.DeadlineExceeded)
		}
	})
	return ctx, func() { cancel(nil); timer.Wait() }
}
