package mqtt

import (
	"errors"
	"io"
	"net"
	"time"

	"github.com/linnetmq/linnet/internal/buffer"
	"github.com/linnetmq/linnet/packets"
)

// errDisconnected is the end reason of a connection whose client sent DISCONNECT.
var errDisconnected = errors.New("client disconnected")

// Close ends the connection: a v5 client is told 0x98, administrative action.
// It returns at once and may be called from any hook.
func (c *Client) Close() {
	c.stop(packets.ErrAdministrativeAction)
}

// stop begins to end the connection for a reason: a v5 client is sent a
// DISCONNECT with the reason's code, and the reader is woken to finish. Only
// the first reason counts. No lock of a session may be held.
func (c *Client) stop(reason error) {
	if !c.setEnding(reason) || c.conn == nil {
		return
	}
	if c.session.Load() != nil { // asked first: identity is written before it is set
		c.sendDisconnect()
	}
	_ = c.conn.SetReadDeadline(time.Now()) // an error means that the connection is gone already
	c.wake(nil)
}

// sendDisconnect tells a v5 client that has a session why its connection ends, if the
// reason has a Reason Code: a client that disconnected or left on its own already
// knows [MQTT-4.13.2-1]. At least one of stop and establishSession sees both the
// reason and the session. The second caller waits until the first has sent it, so
// that the reader does not close the connection too early.
func (c *Client) sendDisconnect() {
	c.disconnectSent.Do(func() {
		reason := c.endingReason()
		code, has := errors.AsType[packets.Code](reason)
		if !has || c.version != packets.V5 {
			return
		}
		pk := &packets.Disconnect{Code: code}
		pk.Properties.ReasonString = c.reasonFor(reason)
		_ = c.send(pk) // a closed queue takes nothing any more
	})
}

// kill ends the connection without sending anything.
func (c *Client) kill(reason error) {
	c.setEnding(reason)
	if c.conn != nil {
		_ = c.conn.Close() // nothing is expected of it any more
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

// setPeerClosed ends a connection that its client has closed, if nothing else does. What the client
// had already sent, especially its DISCONNECT, is still read, and may give another reason.
func (c *Client) setPeerClosed(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ending == nil {
		c.ending, c.peerClosed = reason, true
		c.endingFlag.Store(true)
	}
}

// stopReason is endingReason for the reader: nil for a connection that was cut, since the
// reader detects that end itself.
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

// Ending reports whether the connection has ended, or is about to. It takes no lock, so
// that it may be called from any hook.
func (c *Client) Ending() bool { return c.endingFlag.Load() }

// expire is called when the CONNECT timeout expires, or when 1.5 times the Keep
// Alive may have passed [MQTT-3.1.2-22].
func (c *Client) expire(now instant) {
	if c.session.Load() == nil {
		c.expireConnect()
		return
	}
	if c.keepAlive == 0 {
		return // the CONNECT was accepted just as it timed out
	}
	due := instant(c.lastReceived.Load()) + c.keepAliveTimeout()
	if now < due {
		c.server.deadlines.set(&c.deadline, due)
		return
	}
	c.server.spawn(func() { // it may call hooks, which can block; deadlines must not
		c.stop(protocolErrorf(packets.ErrKeepAliveTimeout, "nothing received for 1.5 times the Keep Alive of %d s", c.keepAlive))
	})
}

var errConnectTimeout = errors.New("no CONNECT in time")

// keepAliveTimeout is one and a half times the Keep Alive.
func (c *Client) keepAliveTimeout() instant {
	return instant(time.Duration(c.keepAlive) * time.Second * 3 / 2)
}

// HoldBack ends the connection because a hook cannot currently decide what the client may
// receive, for example because its authorization service is down. The client is told the
// reason's packets.Code; no more messages are sent, and those queued in its session wait
// for its next connection. Any hook may call it. So may the function that OnDeliveryCheck
// returns, which runs with locks held and should then return true so that the message is
// kept. It does nothing to a client without a connection.
func (c *Client) HoldBack(reason error) {
	if c.conn == nil {
		return
	}
	reason = withCode(reason)
	first := c.setEnding(reason)
	if c.session.Load() != nil { // else the CONNACK tells it
		c.closeOutbound()
	}
	if first {
		c.server.spawn(func() { // waking it takes other locks
			_ = c.conn.SetReadDeadline(time.Now()) // an error means that the connection is gone already
			c.wake(nil)
		})
	}
}

// closeOutbound closes the queue to everything except the DISCONNECT that tells a v5 client
// why its connection ends. Hooks do not see it, as locks may be held.
func (c *Client) closeOutbound() {
	if code, has := errors.AsType[packets.Code](c.endingReason()); has && c.version == packets.V5 {
		if b, err := (&packets.Disconnect{Code: code}).Append(nil, c.version); err == nil {
			_ = c.appendBytes(packets.TypeDisconnect, b) // it may have been told already
		}
	}
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.closed = true
}

// teardown ends the connection: its session is detached, its Will Message sent,
// the client told, the hooks told.
func (in *inbound) teardown(err error) {
	c, s := in.client, in.server
	reason := err
	if ending := c.stopReason(); ending != nil {
		reason = ending
	}
	c.setEnding(reason)
	s.deadlines.retire(&c.deadline)
	buffer.GiveBack(in.buf)
	in.buf = nil
	in.releaseMemory()
	connected := c.session.Load() != nil
	if connected {
		c.sendDisconnect()
	}
	c.logEnd(reason, connected)
	if connected {
		s.disconnected(c, reason)
	}
	c.endInputWait()
	in.close(reason)
}

// close closes the connection so that the last packet arrives.
func (in *inbound) close(reason error) {
	c := in.client
	if errors.Is(reason, net.ErrClosed) {
		c.closeAndDrain(0)
		return
	}
	if errors.Is(reason, io.EOF) { // the peer may have half-closed and be waiting for replies
		if !c.out.isDrained() { // a deadline opens a parked socket
			_ = c.conn.SetWriteDeadline(time.Now().Add(lingerTime)) // an error shows at the next write
		}
		c.closeAndDrain(lingerTime)
		return
	}
	if errors.Is(reason, packets.ErrServerShuttingDown) {
		c.closeAndDrain(forever) // Shutdown cuts the connection when it times out
	} else {
		_ = c.conn.SetWriteDeadline(time.Now().Add(lingerTime)) // an error shows at the next write
		c.closeAndDrain(lingerTime)
	}
	if t, layered := c.transport.(interface{ Block() }); layered {
		t.Block()
	}
	if !errors.Is(reason, errDisconnected) {
		linger(c.conn, c.server.options.Capabilities.Compatibilities.PassiveClientDisconnect && c.version == packets.V5)
	}
}

// lingerTime bounds how long a connection that the server ends may take to
// receive the last bytes and to close its side.
const lingerTime = time.Second

// lingerBytes bounds what is read from a peer that goes on sending meanwhile.
const lingerBytes = 256 << 10

// linger lets the peer read the last packet before the connection goes away: a
// close with unread input would reset the connection and destroy it.
func linger(conn net.Conn, passive bool) {
	timeout := lingerTime
	if passive {
		timeout *= 2
	} else if half, ok := conn.(interface{ CloseWrite() error }); ok {
		if half.CloseWrite() != nil {
			return
		}
	}
	if conn.SetReadDeadline(time.Now().Add(timeout)) != nil {
		return
	}
	buf := buffer.Borrow(buffer.Small)
	defer buffer.GiveBack(buf)
	for read := 0; read < lingerBytes; {
		n, err := conn.Read(buf[:cap(buf)])
		if err != nil {
			return
		}
		read += n
	}
}
