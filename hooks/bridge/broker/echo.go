package broker

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Mosquitto 2.0.11 keeps the No Local option of an existing subscription, such as one of release 0.5. Replacing the
// subscription would lose the messages that are published between UNSUBSCRIBE and SUBSCRIBE. The bridge therefore relies on
// the echo only in a session that began with it or has shown it. Until a two-way message is sent, its absence does no harm.

var errEchoIgnored = errors.New("the remote broker ignores a change of the echo on two-way topics in an existing session; " +
	"connect once with clean_start while no inbound messages are expected")

// echoProbe watches whether a connection's messages come back.
type echoProbe struct {
	due            bool          // the request may be ignored, and the replay has ended; guarded by Target.mu
	sent, returned atomic.Bool   // a message on a two-way topic was sent since; one has come back
	wake           chan struct{} // signals a change; capacity 1
	warned         bool          // owned by synchronize

	watching bool                      // the next two-way message is the first after the refresh, and needs the echo; guarded by Target.mu
	firstAt  atomic.Pointer[time.Time] // when that message was published
}

// noteSent is called for each outbound message. The caller holds t.mu.
func (t *Target) noteSent(c *conn, m *bridge.Message) {
	if c.sync == nil {
		return
	}
	p := &c.sync.probe
	if (!p.due && !p.watching) || !t.isTwoWayTopic(m.Topic) {
		return
	}
	if p.watching {
		p.firstAt.Store(new(t.publishedAt(m).Truncate(time.Millisecond)))
		t.notes.update(func(s *syncState) { s.NeedsEcho = true })
		wakeup.Signal(p.wake)
	}
	p.sent.Store(p.due)
	p.due, p.watching = false, false
}

// noteEcho is called for each message of this bridge that comes back. During the replay, an older retained one proves nothing.
func (p *echoProbe) noteEcho(retained bool, publishedAt time.Time) {
	first := p.firstAt.Load()
	followsRefresh := first != nil && (!retained || (!first.IsZero() && !publishedAt.Before(*first)))
	if (p.sent.Load() || followsRefresh) && !p.returned.Load() {
		p.returned.Store(true)
		wakeup.Signal(p.wake)
	}
}

// checkEcho records what the probe has found.
func (t *Target) checkEcho(ctx context.Context, c *conn) {
	r, p := c.sync, &c.sync.probe
	if !p.sent.Load() && p.firstAt.Load() == nil {
		return
	}
	if !p.returned.Load() && !p.warned && r.echo {
		t.awaitGap(ctx, c, longGap, longGap) // allows for the echo to arrive
	}
	returned := p.returned.Load()
	if returned && r.echo {
		t.notes.update(func(s *syncState) { s.Echo = true })
	} else if returned != r.echo && !p.warned && ctx.Err() == nil {
		p.warned = true
		t.queue.Warn(errEchoIgnored)
	}
}
