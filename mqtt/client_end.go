package mqtt

import (
	"errors"
	"io"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/packets"
)

// errDisconnected is the close reason of a connection whose client sent DISCONNECT.
var errDisconnected = errors.New("client disconnected")

// Close closes the connection. An MQTT 5.0 client is sent Reason Code 0x98 (administrative action). Close
// returns immediately and may be called from any hook.
func (c *Client) Close() {
	c.stop(packets.ErrAdministrativeAction)
}

// stop starts closing the connection: an MQTT 5.0 client is sent a DISCONNECT with the reason's code, and the
// reader is woken to tear down. Only the first reason is recorded. The caller must hold no session lock.
func (c *Client) stop(reason error) {
	if !c.setEnding(reason) || c.conn == nil {
		return
	}
	if c.session.Load() != nil { // checked first: the identity is written before the session is set
		c.sendDisconnect()
	}
	_ = c.conn.SetReadDeadline(time.Now()) // an error means the connection is already closed
	c.wake(nil)
}

// sendDisconnect sends a DISCONNECT to an MQTT 5.0 client that has a session, if the close reason has a
// Reason Code. A client that disconnected or hung up needs none [MQTT-4.13.2-1]. At least one of stop and
// establishSession sees both the reason and the session. The second caller blocks until the first has sent
// the packet, so that the reader does not close the connection too early.
func (c *Client) sendDisconnect() {
	c.disconnectSent.Do(func() {
		reason := c.endingReason()
		code, has := errors.AsType[packets.Code](reason)
		if c.handOver() || !has || c.version != packets.V5 {
			return
		}
		pk := &packets.Disconnect{Code: code}
		pk.Properties.ReasonString = c.reasonFor(reason)
		_ = c.send(pk) // fails only if the outbound queue is closed
	})
}

// kill closes the connection without sending anything.
func (c *Client) kill(reason error) {
	c.setEnding(reason)
	if c.conn != nil {
		c.handOver()
		_ = c.conn.Close() // the connection is being abandoned
		c.wake(nil)
	}
}

func (c *Client) setEnding(reason error) (first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending != nil && !c.peerClosed {
		return false
	}
	c.ending, c.peerClosed = reason, false
	c.endingFlag.Store(true)
	c.cancelContextLocked()
	return true
}

// setPeerClosed records that the client closed the connection, unless a close reason is already set. Input
// that has arrived, especially a DISCONNECT, is still read, and may replace the reason.
func (c *Client) setPeerClosed(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending == nil {
		c.ending, c.peerClosed = reason, true
		c.endingFlag.Store(true)
	}
}

// stopReason returns why the reader must stop, or nil. Unlike endingReason it returns nil if the peer closed
// the connection, since the reader must drain the input and detect that itself.
func (c *Client) stopReason() error {
	if !c.Ending() {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.peerClosed {
		return nil
	}
	return c.ending
}

func (c *Client) endingReason() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ending
}

// Ending reports whether the connection is closed or closing. It takes no lock, so it may be called from any
// hook.
func (c *Client) Ending() bool { return c.endingFlag.Load() }

// HoldBack closes the connection because a hook cannot currently decide what the client may receive, for
// example because its authorization service is down. The client is sent the reason's packets.Code. No further
// messages are sent, and those queued in its session stay there for its next connection. Any hook may call
// it, and so may the function that OnDeliveryCheck returns. That function runs with locks held, and should
// then return true so that the message is kept. HoldBack does nothing for a client without a connection.
func (c *Client) HoldBack(reason error) {
	if c.conn == nil {
		return
	}
	reason = withCode(reason)
	first := c.setEnding(reason)
	if c.session.Load() != nil { // otherwise the CONNACK carries the reason
		c.closeOutbound()
	}
	if first {
		c.server.spawn(func() { // waking the reader takes other locks
			_ = c.conn.SetReadDeadline(time.Now()) // an error means the connection is already closed
			c.wake(nil)
		})
	}
}

// closeOutbound queues a final DISCONNECT for an MQTT 5.0 client and closes the outbound queue. Hooks do not
// see the packet, because locks may be held.
func (c *Client) closeOutbound() {
	if code, has := errors.AsType[packets.Code](c.endingReason()); has && c.version == packets.V5 {
		if b, err := (&packets.Disconnect{Code: code}).Append(nil, c.version); err == nil {
			_ = c.appendBytes(packets.TypeDisconnect, b) // a DISCONNECT may already be queued
		}
	}
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.closed = true
}

// teardown runs when the reader stops. It notifies the client, detaches the session, publishes the Will,
// calls the hooks and closes the connection.
func (in *inbound) teardown(err error) {
	c, s := in.client, in.server
	in.releaseHeldCommit()
	reason := err
	if ending := c.stopReason(); ending != nil {
		reason = ending
	}
	c.setEnding(reason)
	s.deadlines.Retire(&c.deadline)
	buffer.Release(in.buf)
	in.buf = nil
	in.releaseMemory()
	connected := c.session.Load() != nil
	if connected {
		c.sendDisconnect()
	}
	if c.handOver() && connected {
		c.logEnd(errHandedOver, connected)
		s.handedOver(c)
	} else if c.logEnd(reason, connected); connected {
		if !c.session.Load().durable() {
			c.revokeTicket()
		}
		s.disconnected(c, reason)
	}
	c.endInputWait()
	in.close(reason)
}

// close closes the connection gracefully, so that the last packet arrives.
func (in *inbound) close(reason error) {
	c := in.client
	if errors.Is(reason, net.ErrClosed) {
		c.closeAndDrain(0)
		return
	}
	if errors.Is(reason, io.EOF) { // the peer may have half-closed and be waiting for replies
		if !c.out.isDrained() { // only if needed: setting a deadline unparks the socket
			_ = c.conn.SetWriteDeadline(time.Now().Add(lingerTime)) // an error surfaces on the next write
		}
		c.closeAndDrain(lingerTime)
		return
	}
	if errors.Is(reason, packets.ErrServerShuttingDown) {
		c.closeAndDrain(forever) // Shutdown aborts the connection when it times out
	} else {
		_ = c.conn.SetWriteDeadline(time.Now().Add(lingerTime)) // an error surfaces on the next write
		c.closeAndDrain(lingerTime)
	}
	if t, layered := c.transport.(socket.Layered); layered {
		t.Block()
	}
	if !errors.Is(reason, errDisconnected) {
		socket.Linger(c.conn, c.server.current.Load().Capabilities.Compatibilities.PassiveClientDisconnect && c.version == packets.V5)
	}
}

// lingerTime limits how long a client that the server disconnects may take to read the last bytes.
const lingerTime = socket.LingerTime
