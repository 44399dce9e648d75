package listeners

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/internal/wakeup"
)

const (
	minAcceptBackoff = 5 * time.Millisecond
	maxAcceptBackoff = time.Second
	logLimitPeriod   = 10 * time.Second
)

// retryAcceptor accepts from a net.Listener and retries temporary errors with backoff: out of file
// descriptors, out of memory, or a peer that disconnected before it was accepted. It is not safe for
// concurrent use.
type retryAcceptor struct {
	ln   net.Listener
	log  *slog.Logger
	id   string
	done <-chan struct{} // closed by the listener's Close
}

// accept returns the next connection, or a permanent error. It logs the first of a series of errors
// immediately, and their number after recovery.
func (p *retryAcceptor) accept() (net.Conn, error) {
	conn, err := p.ln.Accept()
	if err == nil || permanent(err) || p.closed() {
		return conn, err
	}
	p.log.Warn("accept failed; retrying", "listener", p.id, "err", err)
	start, failures := time.Now(), 1
	pauses := retry.Backoff{First: minAcceptBackoff, Longest: maxAcceptBackoff}
	for {
		if !pauses.Wait(p.done) {
			return nil, net.ErrClosed
		}
		if conn, err = p.ln.Accept(); err == nil || permanent(err) || p.closed() {
			break
		}
		failures++
	}
	if err == nil {
		p.log.Info("accept recovered", "listener", p.id, "failures", failures, "after", time.Since(start))
	}
	return conn, err
}

func (p *retryAcceptor) closed() bool { return wakeup.IsClosed(p.done) }

// permanent reports whether the socket itself is gone, so that retrying cannot help.
func permanent(err error) bool {
	for _, gone := range []error{net.ErrClosed, io.EOF, syscall.EBADF, syscall.EINVAL, syserr.ENOTSOCK} {
		if errors.Is(err, gone) {
			return true
		}
	}
	return false
}

// logLimiter allows one log line per period and counts the rest, so that a port scanner cannot fill the disk.
type logLimiter struct {
	mu         sync.Mutex
	next       time.Time
	suppressed int
}

// allow reports whether to log now, and how many lines were suppressed since the last one.
func (q *logLimiter) allow() (suppressed int, ok bool) {
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	if now.Before(q.next) {
		q.suppressed++
		return 0, false
	}
	suppressed, q.suppressed = q.suppressed, 0
	q.next = now.Add(logLimitPeriod)
	return suppressed, true
}
