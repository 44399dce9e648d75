package listeners

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/internal/yield"
)

const (
	// maxSlotHold frees the slot of a handshake that is blocked, for example in a GetCertificate that
	// contacts a CA.
	maxSlotHold = 100 * time.Millisecond
	// slowSlotWait is the queueing time after which we log, and check whether the client is still there.
	slowSlotWait = time.Second
)

var errGaveUp = errors.New("the client disconnected while its handshake was queued")

// HandshakeStats holds the statistics of a listener's TLS handshakes.
type HandshakeStats struct {
	// Full and Resumed count successful handshakes. A resumed handshake used a session ticket.
	Full, Resumed uint64
	// Waiting is the number of handshakes that are currently queued.
	Waiting int
}

// Handshakes returns the statistics of the listener's TLS handshakes, all 0 without TLS.
func (a *acceptor) Handshakes() HandshakeStats {
	a.mu.Lock()
	h := a.steps.handshakes
	a.mu.Unlock()
	if h == nil {
		return HandshakeStats{}
	}
	return HandshakeStats{Full: h.full.Load(), Resumed: h.resumed.Load(), Waiting: h.queue.Waiting()}
}

// handshakeLimiter limits concurrent TLS handshakes to what the CPUs can compute. Thousands at once would all
// finish late, and would delay the messages of connected clients. A handshake holds a slot only from the
// complete ClientHello until the response is written, so a slow client holds none.
type handshakeLimiter struct {
	cfg        *Config
	queue      *ratelimit.Queue
	yieldPoint *yield.Point    // lets other goroutines run between back-to-back handshakes
	done       <-chan struct{} // closed with the listener; ends all waits
	log        *slog.Logger
	logLimit   logLimiter

	full, resumed atomic.Uint64
}

// limitHandshakes modifies c so that its handshakes wait for a slot, and determine the size of records.
func limitHandshakes(c *tls.Config, cfg *Config, done <-chan struct{}, log *slog.Logger) *handshakeLimiter {
	slots := cfg.ConcurrentHandshakes
	if slots == 0 {
		slots = max(1, runtime.GOMAXPROCS(0)*3/4)
	}
	h := &handshakeLimiter{cfg: cfg, queue: ratelimit.NewQueue(slots), yieldPoint: yield.New(), done: done, log: log}
	own := c.GetConfigForClient
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if j, ok := hello.Conn.(*rawTransport); ok {
			j.limitRecords(hello, cfg.MaximumTLSRecord)
			if err := h.begin(j); err != nil {
				return nil, err
			}
		}
		if own == nil {
			return nil, nil
		}
		return own(hello)
	}
	return h
}

// begin acquires a slot for a connection, which holds it until its next read.
func (h *handshakeLimiter) begin(j *rawTransport) error {
	waited, err := h.await(j)
	if err != nil {
		return err
	}
	overdue := time.AfterFunc(maxSlotHold, h.queue.Leave)
	j.freeSlot = func() {
		if overdue.Stop() {
			h.queue.Leave()
		}
	}
	if waited < slowSlotWait {
		return nil
	}
	if _, ok := h.logLimit.allow(); ok {
		h.log.Info("connection burst; queuing handshakes", "waiting", h.queue.Waiting(), "waited", waited.Round(time.Millisecond).String())
	}
	if hangup.Detected(j) {
		return errGaveUp
	}
	return nil
}

// await acquires a slot. If the client had to wait, its handshake timeout restarts.
func (h *handshakeLimiter) await(j *rawTransport) (waited time.Duration, err error) {
	if h.queue.TryTake() {
		return 0, nil
	}
	began := time.Now()
	if !h.queue.Take(ratelimit.SourcePrefix(h.cfg.sourceAddr(j)), h.done) {
		return 0, errClosedBefore
	}
	h.yieldPoint.Pass()
	_ = j.SetDeadline(time.Now().Add(h.cfg.HandshakeTimeout)) // the next write reports any error
	return time.Since(began), nil
}

// run does the handshake of a connection, and counts it.
func (h *handshakeLimiter) run(secured *tls.Conn, under *rawTransport) error {
	defer under.releaseSlot()
	if err := secured.Handshake(); err != nil { //nolint:noctx // the deadline ends it, and a context would cost a goroutine
		return err
	}
	if secured.ConnectionState().DidResume {
		h.resumed.Add(1)
	} else {
		h.full.Add(1)
	}
	return nil
}
