package hosts

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"
)

// attemptTimeout is how long one of several hosts may take.
const attemptTimeout = 10 * time.Second

// List holds the hosts of a service, and remembers the last one that responded. It is safe for concurrent
// use.
type List struct {
	// Names are the hosts, as they appear in errors.
	Names []string

	first atomic.Int32
}

// Try calls connect for one host after the other until it succeeds, beginning with the one that
// succeeded last. An unresponsive host does not use up the time of ctx: each gets its share.
func (l *List) Try(ctx context.Context, connect func(ctx context.Context, host int) error) error {
	if len(l.Names) == 1 {
		return connect(ctx, 0)
	}
	var all failures
	first := int(l.first.Load())
	for i := range l.Names {
		host, share := (first+i)%len(l.Names), attemptTimeout
		if deadline, ok := ctx.Deadline(); ok {
			share = min(share, time.Until(deadline)/time.Duration(len(l.Names)-i))
		}
		attempt, cancel := context.WithTimeout(ctx, share)
		err := connect(attempt, host)
		cancel()
		if err == nil {
			l.first.Store(int32(host))
			return nil
		}
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("timed out")
		}
		if !strings.Contains(err.Error(), l.Names[host]) {
			err = fmt.Errorf("%s: %w", l.Names[host], err)
		}
		if all = append(all, err); ctx.Err() != nil {
			break
		}
	}
	return all
}

// failures are the errors of all hosts, on one line.
type failures []error

func (f failures) Unwrap() []error { return f }

func (f failures) Error() string {
	messages := make([]string, len(f))
	for i, err := range f {
		messages[i] = err.Error()
	}
	return strings.Join(messages, "; ")
}
