package edge

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/linnetmq/linnet/internal/conninfo"
	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/resume"
)

// A client belongs to one link. When it loses its leader, it passes its connection to the Keeper, which creates a new
// client for it on a link to the next leader.

const (
	// keepWriteTimeout is closeWriteTimeout for a connection that may be kept.
	keepWriteTimeout = 5 * time.Second
	// resumeGrace is how long a resumed client may still be waiting for the answers that the pause has delayed.
	resumeGrace = 500 * time.Millisecond
)

// pause stops reading the clients that can be resumed, so that a leader that is stopping loses none of their QoS 0 messages.
func (l *Uplink) pause() {
	l.retired.Store(true)
	l.paused.Store(true)
	for _, c := range l.snapshot() {
		c.mu.Lock()
		if c.state == running {
			c.interruptLocked()
		}
		c.mu.Unlock()
	}
}

func (c *client) isPaused() bool { return c.link.paused.Load() && c.tracker.Check() == nil }

// passToKeeper reports whether the Keeper now owns the connection. The leader's remaining data has been written.
func (c *client) passToKeeper() bool {
	k := c.link.options.Keeper
	c.mu.Lock()
	keep, err := c.keep, c.tracker.CheckFinal()
	switch {
	case c.evicted:
		err = resume.Evicted
	case c.inputEnded:
		err = resume.ClientLeft
	case c.broken:
		err = resume.PartialPacket
	}
	c.mu.Unlock()
	if keep && err == nil && c.conn.SetWriteDeadline(time.Time{}) == nil {
		k.hold(&held{client: c, since: time.Now(), urgent: !c.tracker.IsIdle()})
		return true
	}
	if c.tracker.Close() && keep {
		k.countClosed(err)
	}
	return false
}

// resume is Carry for a held connection. The CONNECT is part of the opening, so that a leader that ignores the request
// cannot treat it as that of a new connection.
func (l *Uplink) resume(ctx context.Context, h *held) error {
	request, repeat := h.tracker.Resume()
	body, err := json.Marshal(opening{Info: *conninfo.Of(h.listener, h.conn), Keep: true, Resume: request})
	if err != nil || len(body) > maxBody {
		return resume.Unrecorded
	}
	c := &client{link: l, conn: h.conn, listener: h.listener, tracker: h.tracker, resuming: true}
	if err := l.offer(ctx, c, body, errEvicted); err != nil {
		if text, ok := errors.AsType[RefusedError](err); ok {
			return resume.Reason(text)
		}
		return err
	}
	if c.graceUntil.Store(int64(time.Since(l.began) + resumeGrace)); hangup.Detected(h.conn) {
		c.graceUntil.Store(math.MaxInt64) // its remaining input is still forwarded, since that may end with a DISCONNECT
	}
	h.link.pollers.remove(h.client)
	c.adopt(h.transport)
	l.wg.Go(func() {
		if len(repeat) > 0 && c.send(repeat) != nil {
			c.finish(errStreamClosed)
			return
		}
		c.resume()
	})
	return nil
}

// endBody returns the body of the client's kindEnd. A client that has given up because of the pause counts as interrupted,
// so that its Will Message is not published while it reconnects.
func (c *client) endBody(err error) []byte {
	if time.Since(c.link.began) < time.Duration(c.graceUntil.Load()) {
		err = errEvicted
	}
	return c.link.endBody(err)
}
