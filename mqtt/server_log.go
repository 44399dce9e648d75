package mqtt

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt/internal/clock"
	"github.com/linnetmq/linnet/packets"
)

// limitedLog rate-limits log lines that clients can trigger. It allows a fixed number per period, counts the
// rest and reports the count later. Each level has its own, so that less important lines cannot use up the
// budget for warnings.
type limitedLog struct {
	log     *slog.Logger
	clock   clock.Clock
	level   slog.Level
	period  time.Duration
	summary string // the message that reports suppressed lines

	mu         sync.Mutex
	current    int64 // number of the current period
	lines      int
	suppressed int
}

const linesPerPeriod = 20

// allows reports whether the caller may log a line in the current period.
func (l *limitedLog) allows() bool {
	now := int64(l.clock.Now()) / int64(l.period)
	l.mu.Lock()
	silent := 0
	if now != l.current {
		l.current, l.lines = now, 0
		silent, l.suppressed = l.suppressed, 0
	}
	l.lines++
	tooMany := l.lines > linesPerPeriod
	if tooMany {
		l.suppressed++
	}
	l.mu.Unlock()
	if silent > 0 {
		l.log.Log(context.Background(), l.level, l.summary, "lines", silent) //nolint:sloglint // one of a few constants
	}
	return !tooMany
}

// logEnd logs the end of a connection.
func (c *Client) logEnd(reason error, connected bool) {
	if _, notResumed := errors.AsType[resume.Reason](reason); notResumed { // the client's node counts it
		c.server.log.Debug("connection closed", c.endAttributes(reason)...)
		return
	}
	code, bad := errors.AsType[packets.Code](reason)
	bad = bad && code != packets.ErrSessionTakenOver && code != packets.ErrServerShuttingDown && code != packets.ErrAdministrativeAction
	if bad {
		c.server.stats.refuse(code)
	}
	limited := c.server.limitedInfo
	if !connected {
		limited = c.server.unauthenticatedLog
	}
	switch log := c.server.log; {
	case !bad && connected:
		c.logDisconnected(reason)
	case !bad && isNormalClose(reason):
		if log.Enabled(context.Background(), slog.LevelDebug) {
			log.Debug("connection closed", c.endAttributes(reason)...)
		}
	case !limited.allows():
	case errors.Is(reason, packets.ErrServerUnavailable) || errors.Is(reason, packets.ErrServerBusy):
		log.Info("connection closed: server busy or unavailable", c.endAttributes(reason)...)
	default:
		log.Info("connection closed: client error", c.endAttributes(reason)...)
	}
}

// logRefused logs a rejected filter and the reason.
func (c *Client) logRefused(what, filter string, err error) {
	if c.server.limitedInfo.allows() {
		c.server.log.Info(what, "client_id", c.clientID, "username", c.username, "filter", filter, "err", err) //nolint:sloglint // one of two constants
	}
}

// endAttributes returns the log attributes for the end of a connection.
func (c *Client) endAttributes(reason error) []any {
	return []any{"client_id", c.clientID, "username", c.username, "remote", c.RemoteAddr(), "listener", c.listener, "err", reason}
}

// isNormalClose reports whether the peer ended the connection normally.
func isNormalClose(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syserr.ECONNRESET) || errors.Is(err, syserr.EPIPE)
}

// logsConnections reports whether a connect or disconnect may be logged now. Beyond linesPerPeriod per
// second, only a count is logged.
func (s *Server) logsConnections() bool {
	return s.log.Enabled(context.Background(), slog.LevelInfo) && s.connectionLog.allows()
}

func (c *Client) logStart() {
	if c.server.logsConnections() {
		c.server.log.Info("client connected", "client_id", c.clientID, "username", c.username, "remote", c.RemoteAddr(),
			"listener", c.listener, "version", c.version.String())
	}
}

func (c *Client) logDisconnected(reason error) {
	if c.server.logsConnections() {
		c.server.log.Info("client disconnected", "client_id", c.clientID, "username", c.username, "remote", c.RemoteAddr(),
			"listener", c.listener, "version", c.version.String(), "reason", describeEnd(reason))
	}
}

// describeEnd describes how a connection ended, for the log.
func describeEnd(reason error) string {
	if reason == nil || errors.Is(reason, errDisconnected) {
		return "the client sent DISCONNECT"
	}
	return hangup.Describe(reason)
}
