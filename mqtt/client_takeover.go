package mqtt

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/packets"
)

// Session takeover. A client may reconnect while its old connection is still open. Scripts do this all the
// time: the last message and the DISCONNECT have arrived, but have not been read yet. Everything that one
// connection sent must take effect before anything from the next connection with the same ClientID. So a
// CONNECT that finds another connection waits
//
//   - for earlier CONNECTs with that ClientID (registry.awaitTurn),
//   - until all input of the old connection has been handled. That input often ends with a DISCONNECT, so
//     that nothing is left to take over,
//   - until hooks have been notified of the old connection's end.
//
// Most clients have no earlier connection and do not wait.

// inputWaitTime limits how long a CONNECT waits for earlier connections, which a hook may block or a rate
// limit may slow down. After that the old connection is closed, and its unread input is discarded. The limit does not
// apply while the store has paused that connection: the CONNECT then waits until its own timeout.
const inputWaitTime = 5 * time.Second

// minimumInputWait is how long a CONNECT waits for each connection even after inputWaitTime has passed. It is
// enough for most, and CONNECTs further back in the queue have used up their time waiting too.
const minimumInputWait = 100 * time.Millisecond

// maximumAwaitedInput limits how many bytes a CONNECT waits for if the old connection keeps sending. It
// exceeds the kernel's receive buffer, 6 MiB by default (net.ipv4.tcp_rmem).
const maximumAwaitedInput = 8 << 20

// lastReadTime is the timeout of the final read. That read is needed if the transport cannot tell whether
// more input is available, or has data that may not be a control packet, such as a WebSocket ping or half a
// TLS record.
const lastReadTime = 10 * time.Millisecond

// lastReadTries is how many final reads must time out if the transport cannot tell. On a busy machine the
// deadline can pass before the reader runs, and a read after its deadline does not check for input.
const lastReadTries = 3

// inputWait is shared by all CONNECTs that wait until the input of a connection is handled.
type inputWait struct {
	done      chan struct{} // closed when all input is handled, or when hooks have been notified of the end
	read      int           // bytes read since the wait began; used only by the reader
	lastReads int           // number of final reads started; used only by the reader
}

// endedInputWait is the inputWait of a connection whose end has been reported to hooks.
var endedInputWait = new(inputWait)

// attach gives c the session of its client identifier, after waiting for all
// input on the connection that holds it to be handled.
func (s *Server) attach(c *Client, cleanStart bool, until time.Time) (attachment, error) {
	a, err := s.registry.attach(s, c, cleanStart, "", nil)
	if err != nil && a.holder != nil { // another user's session, which may be about to end; wait outside the ClientID's queue
		a.holder.awaitInput(until)
		a, err = s.registry.attach(s, c, cleanStart, "", nil)
	}
	var formerOwner string
	if a.owner != "" && c.mayReplaceSession(a.owner) {
		formerOwner = a.owner
		a, err = s.registry.attach(s, c, cleanStart, formerOwner, nil)
		if err == nil && s.limitedWarnings.allows() {
			s.log.Warn("replacing the session of a user that does not exist", "client_id", c.clientID, "username", c.username, "owner", formerOwner)
		}
	}
	if err != nil || a.session != nil {
		return a, err
	}
	turn := s.registry.awaitTurn(c.clientID)
	defer turn.leave()
	for {
		if reason := c.endingReason(); reason != nil {
			return a, reason // its own CONNECT timeout expired meanwhile
		}
		a, err = s.registry.attach(s, c, cleanStart, formerOwner, turn)
		if err != nil || a.session != nil {
			return a, err
		}
		turn.awaited = a.holder
		handled := a.holder.awaitInput(until)
		for !handled && a.holder.waitsForStore() && c.endingReason() == nil {
			handled = a.holder.awaitInput(time.Now().Add(time.Second))
		}
		turn.timedOut = turn.timedOut || !handled
	}
}

func (c *Client) mayReplaceSession(owner string) bool {
	return slices.ContainsFunc(c.hooks().hooks, func(hook any) bool {
		checker, ok := hook.(OwnerChecker)
		return ok && checker.MayReplaceSession(c, owner)
	})
}

// takeOver ends the connection or session that a CONNECT replaces. The old connection's input is handled, its
// Will is published if due, and hooks are notified of its end, all before the CONNACK and anything that
// follows it [MQTT-3.1.4-3].
func (s *Server) takeOver(c *Client, a *attachment, until time.Time, changes *storeChanges) {
	switch {
	case a.ended != nil:
		a.ended.cancelRestartWill()
		if last := s.endSession(a.ended, changes); last != nil {
			c.recordTakeover(last)
			last.awaitHandled(true)
			last.awaitInput(until)
		}
	case a.old != nil:
		c.recordTakeover(a.old)
		a.old.stop(protocolErrorf(packets.ErrSessionTakenOver, "another connection is using this client ID"))
		a.will = a.old.awaitHandled(false)
		a.old.awaitInput(until)
	case a.will != nil && a.will.client.awaitHandled(a.will.isDue(s.clock.Now()) && !c.Resumed()) == nil:
		a.will = nil
	case a.will != nil && a.will.client.mayReturn():
		s.recordReturn(a.will.client)
	}
}

// awaitInput waits until all input received on the connection has been handled, or until the connection has
// ended and hooks have been notified. For a stopped connection only the latter counts. It returns false on
// timeout.
func (c *Client) awaitInput(until time.Time) bool {
	if c.conn == nil {
		return true
	}
	if stream, ok := c.transport.(*streamClient); ok && c.stopReason() == nil { // some input may still be at another node
		stream.Sync(time.Now().Add(max(time.Until(until), minimumInputWait)))
	}
	due := time.Now().Add(max(time.Until(until), minimumInputWait))
	timer := time.NewTimer(time.Until(due))
	defer timer.Stop()
	for extended := false; ; {
		stopped := c.stopReason() != nil
		if !stopped && c.isParkedWithoutInput() {
			return true
		}
		wait := c.joinInputWait()
		if wait == endedInputWait {
			return true
		}
		if !stopped {
			_ = c.conn.SetReadDeadline(time.Now()) // an error means the connection is already closed
			c.wake(nil)
		}
		select {
		case <-wait.done:
			if !stopped {
				return true
			}
		case <-timer.C:
			grace := pause.Grace(due)
			if grace == 0 || extended {
				return false
			}
			extended = true
			timer.Reset(grace)
		case <-c.server.done:
			return false
		}
	}
}

// joinInputWait returns the wait in progress, or starts one.
func (c *Client) joinInputWait() *inputWait {
	begun := &inputWait{done: make(chan struct{})}
	for {
		if wait := c.inputWait.Load(); wait != nil {
			return wait
		}
		if c.inputWait.CompareAndSwap(nil, begun) {
			return begun
		}
	}
}

// isParkedWithoutInput reports whether the connection is parked and has no unread input. That is the usual
// case in a takeover: the device lost its network.
func (c *Client) isParkedWithoutInput() bool {
	return c.parked.Load() && c.hasNoInput() && c.parked.Load()
}

// hasNoInput reports whether the connection is known to have nothing to read.
func (c *Client) hasNoInput() bool {
	more, known := c.transport.Unread()
	return known && !more
}

// endInputWait releases the CONNECTs that wait for this connection, which has ended.
func (c *Client) endInputWait() {
	if wait := c.inputWait.Swap(endedInputWait); wait != nil && wait != endedInputWait {
		close(wait.done)
	}
}

// releaseInputWait is called by the reader after it has handled fresh bytes, or found none. It releases the
// waiting CONNECTs, or returns false if there is more to read.
func (in *inbound) releaseInputWait(fresh int) bool {
	c := in.client
	wait := c.inputWait.Load()
	if wait == nil || c.stopReason() != nil { // endInputWait will release them
		return true
	}
	wait.read += fresh
	more, known := c.transport.Unread()
	if !known {
		more = fresh > 0 || wait.lastReads < lastReadTries
	}
	if more && wait.read < maximumAwaitedInput {
		if fresh == 0 {
			wait.lastReads++
			_ = c.conn.SetReadDeadline(time.Now().Add(lastReadTime)) // an error surfaces on the next read
		}
		return false
	}
	c.inputWait.Store(nil)
	close(wait.done)
	return true
}

// takeoverLoopTime is the threshold for warning that two clients share a ClientID: a connection that took
// over a session is itself taken over within this time.
const takeoverLoopTime = time.Minute

type tookOverKey struct{}

// recordTakeover records that c replaces old, and warns about takeover loops. Two clients with the same
// ClientID disconnect each other forever, and neither can see why.
func (c *Client) recordTakeover(old *Client) {
	now := c.server.clock.Now()
	c.SetValue(tookOverKey{}, now)
	before, ok := old.Value(tookOverKey{}).(instant)
	if ok && now-before < instant(takeoverLoopTime) && c.server.limitedWarnings.allows() {
		c.server.log.Warn("clients with the same client ID keep disconnecting each other; give each client a unique ID",
			"client_id", c.clientID, "remote", c.RemoteAddr(), "other", old.RemoteAddr())
	}
}

// OwnerChecker is a hook that knows which users exist.
type OwnerChecker interface {
	// MayReplaceSession reports whether an authenticated client may discard the offline session of another username.
	MayReplaceSession(c *Client, owner string) bool
}
