package mqtt

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/internal/hangup"
	"github.com/linnetmq/linnet/internal/tcpprogress"
	"github.com/linnetmq/linnet/packets"
)

// A client is not at fault for input that the server has not read yet, so that input is handled before a timeout
// counts. If the client's socket is at a cluster node that hangs, the link ends first, which delays the Will. After a
// pause of the whole process, all timers also wait for a grace period; see package pause.

// expire is called when the CONNECT timeout expires, or when 1.5 times the Keep
// Alive may have passed [MQTT-3.1.2-22].
func (c *Client) expire(now instant) {
	switch {
	case c.session.Load() == nil:
		c.expireConnect()
	case c.keepAlive == 0: // the CONNECT was accepted just as it timed out
	case !c.renewKeepAlive(now):
		c.server.spawnExpiry(func() { c.expireKeepAlive(now) })
	}
}

// renewKeepAlive sets the timer again and returns true, unless the client has been silent for too long.
func (c *Client) renewKeepAlive(now instant) bool {
	due := instant(c.lastReceived.Load()) + c.keepAliveTimeout()
	if now < due {
		c.server.deadlines.Set(&c.deadline, due)
	}
	return now < due
}

// expireKeepAlive closes the connection, unless a packet has arrived that was not read yet.
func (c *Client) expireKeepAlive(due instant) {
	handled := c.awaitInput(time.Now().Add(inputWaitTime))
	if c.renewKeepAlive(due) {
		return
	}
	if !handled && !c.hasNoInput() && !hangup.Detected(c.conn) { // a hook or the store is blocking the reader
		c.server.watchKeepAlive(c)
		return
	}
	if c.renewForDownload() {
		return
	}
	c.stop(protocolErrorf(packets.ErrKeepAliveTimeout, "no packet received within 1.5 times the Keep Alive of %d s", c.keepAlive))
}

// downloadKey is the key of the tcpprogress.Watch of a client whose Keep Alive was extended.
type downloadKey struct{}

// renewForDownload sets the timer again and returns true if the client's link is still carrying a backlog of output.
// Many clients send nothing until they have read a whole packet, and would never get a large one over a slow link.
func (c *Client) renewForDownload() bool {
	watch, _ := c.Value(downloadKey{}).(tcpprogress.Watch)
	progress := watch.Check(c.conn)
	left := c.keepAliveTimeout() - instant(progress.Idle)
	if !progress.Sending || left <= 0 {
		return false
	}
	c.SetValue(downloadKey{}, watch)
	c.server.deadlines.Set(&c.deadline, c.server.clock.Now()+left)
	return true
}

var errConnectTimeout = errors.New("timed out waiting for CONNECT")

// keepAliveTimeout is one and a half times the Keep Alive.
func (c *Client) keepAliveTimeout() instant {
	return instant(time.Duration(c.keepAlive) * time.Second * 3 / 2)
}
