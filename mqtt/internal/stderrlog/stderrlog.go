// Package stderrlog is the logger of a server that has none: it writes warnings and errors to standard error. Each message
// has its own rate limit, so that a frequent one hides no other. All servers of a process share those limits.
package stderrlog

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/boundedmap"
)

const (
	linesPerPeriod  = 5
	period          = time.Minute
	maximumMessages = 1024 // hooks may log messages that are not constant
)

// limits counts the lines that were written to one file.
type limits struct {
	file *os.File

	mu       sync.Mutex
	messages boundedmap.Map[string, count]
}

type count struct {
	since             time.Time
	lines, suppressed int
}

// shared has the limits of the current os.Stderr, which a program may replace.
var shared struct {
	sync.Mutex
	limits *limits
}

// New returns a logger for the current standard error.
func New() *slog.Logger {
	shared.Lock()
	defer shared.Unlock()
	if shared.limits == nil || shared.limits.file != os.Stderr {
		shared.limits = &limits{file: os.Stderr, messages: boundedmap.New[string, count](maximumMessages)}
	}
	return slog.New(handler{slog.NewTextHandler(shared.limits.file, &slog.HandlerOptions{Level: slog.LevelWarn}), shared.limits})
}

// take reports whether a line may be written, and how many like it were suppressed before it.
func (l *limits) take(message string, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.messages.Get(message)
	if now.Sub(c.since) >= period {
		c.since, c.lines = now, 0
	}
	if c.lines == linesPerPeriod {
		c.suppressed++
		return 0, false
	}
	c.lines++
	suppressed, c.suppressed = c.suppressed, 0
	return suppressed, true
}

type handler struct {
	slog.Handler
	limits *limits
}

// Handle implements slog.Handler.
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	suppressed, ok := h.limits.take(r.Message, r.Time)
	if !ok {
		return nil
	}
	if suppressed > 0 {
		r = r.Clone()
		r.AddAttrs(slog.Int("suppressed", suppressed))
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.limits}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.limits}
}
