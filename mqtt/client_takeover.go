package mqtt

import (
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A client may reconnect while its old connection is still open, as scripts do: its last
// message and its DISCONNECT have arrived, and nobody has read them yet. Whatever one
// connection sent must take effect before anything the next one with that client identifier
// does. So a CONNECT that finds another connection waits
//
//   - for those that came before it (registry.awaitTurn),
//   - until all input on that connection is handled. Often that input ends
//     with its DISCONNECT, and nothing is left to take over,
//   - until hooks have been told of its end, before they are told of the new one.
//
// Most clients have no earlier connection and do not wait.

// inputWaitTime bounds how long a CONNECT waits for earlier connections: a hook may block one, or
// a rate limit may slow down reading. After that the old connection ends, whatever it has sent.
const inputWaitTime = 5 * time.Second

// minimumInputWait is how long a CONNECT waits for each connection even then. Most need no more, and
// the CONNECTs behind it have waited as long.
const minimumInputWait = 100 * time.Millisecond

// maximumAwaitedInput is how many bytes a CONNECT waits for if the old connection goes on sending:
// more than the kernel buffers for a connection, 6 MiB by default (net.ipv4.tcp_rmem).
const maximumAwaitedInput = 8 << 20

// lastReadTime is how long the last read takes where the transport does not know whether there is
// more, or has data that may not be a control packet: a WebSocket ping, or half a TLS record.
const lastReadTime = 10 * time.Millisecond

// lastReadTries is how often that time must pass where the transport does not know. On a busy machine
// it can pass before the reader reads, and a read after its deadline does not look for input.
const lastReadTries = 3

// inputWait is shared by all CONNECTs that wait until the input of a connection is handled.
type inputWait struct {
	done      chan struct{} // closed when all input is handled, or when hooks know of the end
	read      int           // bytes read since it began; only the reader uses it
	lastReads int           // how many of the last reads have begun; only the reader uses it
}

// endedInputWait is the inputWait of a connection whose end has been reported to hooks.
var endedInputWait = new(inputWait)

// attach gives c the session of its client identifier, after waiting for all
// input on the connection that holds it to be handled.
func (s *Server) attach(c *Client, cleanStart bool, until time.Time) (attachment, error) {
	a, err := s.registry.attach(s, c, cleanStart, nil)
	if err != nil && a.holder != nil { // another user's session, which may be about to end; nobody else waits for this
		a.holder.awaitInput(until)
		a, err = s.registry.attach(s, c, cleanStart, nil)
	}
	if err != nil || a.session != nil {
		return a, err
	}
	turn := s.registry.awaitTurn(c.clientID)
	defer turn.leave()
	for {
		if reason := c.endingReason(); reason != nil {
			return a, reason // its own timeout expired meanwhile
		}
		a, err = s.registry.attach(s, c, cleanStart, turn)
		if err != nil || a.session != nil {
			return a, err
		}
		turn.awaited = a.holder
		if !a.holder.awaitInput(until) {
			turn.timedOut = true
		}
	}
}

// takeOver ends what the CONNECT replaces. The old connection's input is handled, its
// Will Message is published if due, and hooks are told of its end, all before the
// CONNACK and anything that follows it [MQTT-3.1.4-3].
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
		a.old.stop(protocolErrorf(packets.ErrSessionTakenOver, "another connection uses this client identifier"))
		a.will = a.old.awaitHandled(false)
		a.old.awaitInput(until)
	case a.will != nil && a.will.client.awaitHandled(a.will.due <= s.clock.now()) == nil:
		a.will = nil
	}
}

// awaitInput waits until all input received on the connection is handled, or until it has
// ended and hooks know; for one that was stopped, only the latter will do. It returns false
// if that takes too long.
func (c *Client) awaitInput(until time.Time) bool {
	if c.conn == nil {
		return true
	}
	timer := time.NewTimer(max(time.Until(until), minimumInputWait))
	defer timer.Stop()
	for {
		stopped := c.stopReason() != nil
		if !stopped && c.isParkedWithoutInput() {
			return true
		}
		wait := c.joinInputWait()
		if wait == endedInputWait {
			return true
		}
		if !stopped {
			_ = c.conn.SetReadDeadline(time.Now()) // an error means that the connection is gone already
			c.wake(nil)
		}
		select {
		case <-wait.done:
			if !stopped {
				return true
			}
		case <-timer.C:
			return false
		case <-c.server.done:
			return false
		}
	}
}

// joinInputWait returns the wait that is under way, or begins one.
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

// isParkedWithoutInput reports whether the connection is parked and nothing has come since, as is
// usual in a takeover: the device has lost its network.
func (c *Client) isParkedWithoutInput() bool {
	return c.parked.Load() && c.hasNoInput() && c.parked.Load()
}

// hasNoInput reports whether the connection is known to have nothing to read.
func (c *Client) hasNoInput() bool {
	more, known := c.transport.Unread()
	return known && !more
}

// endInputWait tells a CONNECT that waits for it that the connection has ended.
func (c *Client) endInputWait() {
	if wait := c.inputWait.Swap(endedInputWait); wait != nil && wait != endedInputWait {
		close(wait.done)
	}
}

// releaseInputWait is called by the reader when it has handled some bytes, or found none. It releases
// the CONNECTs that wait, unless there is more to read: then it returns false.
func (in *inbound) releaseInputWait(fresh int) bool {
	c := in.client
	wait := c.inputWait.Load()
	if wait == nil || c.stopReason() != nil { // its end is the answer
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
			_ = c.conn.SetReadDeadline(time.Now().Add(lastReadTime)) // an error shows at the next read
		}
		return false
	}
	c.inputWait.Store(nil)
	close(wait.done)
	return true
}

// takeoverLoopTime is the threshold for logging that two clients share an identifier: a connection
// that took over is itself taken over within this time.
const takeoverLoopTime = time.Minute

type tookOverKey struct{}

// recordTakeover notes that c replaces a connection of its client identifier. Two clients that
// have the same one do that to each other forever, and neither knows why.
func (c *Client) recordTakeover(old *Client) {
	now := c.server.clock.now()
	c.SetValue(tookOverKey{}, now)
	before, ok := old.Value(tookOverKey{}).(instant)
	if ok && now-before < instant(takeoverLoopTime) && c.server.limitedWarnings.allows() {
		c.server.log.Warn("clients with the same client identifier keep disconnecting each other: give each client its own",
			"client_id", c.clientID, "remote", c.RemoteAddr(), "other", old.RemoteAddr())
	}
}
