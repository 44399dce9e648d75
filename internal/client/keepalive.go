package client

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/packets"
)

var errPingTimeout = errors.New("the server did not respond to PINGREQ within the keep alive interval")

// ping keeps the connection alive [MQTT-3.1.2-20]: it sends PINGREQ when nothing was sent
// for three quarters of the Keep Alive, and ends a connection on which no bytes
// have then moved for as long. Started by Connect, ends with the connection.
func (c *Client) ping() {
	period := c.keepAlive * 3 / 4
	timer := time.NewTimer(period)
	defer timer.Stop()
	var answerDue time.Time
	for {
		select {
		case <-c.done:
			return
		case <-timer.C:
		}
		if c.unanswered.Load() && !pause.Sleep(pause.Grace(answerDue), nil, c.done) { // the answer may not have been read yet
			return
		}
		received, sent := c.conn.Progress() // the PINGREQ or its answer may be behind a large message
		if c.unanswered.Load() && !c.busy.Load() && !received && !sent {
			c.finish(errPingTimeout)
			return
		}
		idle := time.Since(time.Unix(0, c.lastWrite.Load()))
		if idle < period {
			timer.Reset(period - idle)
			continue
		}
		c.unanswered.Store(true)
		if c.write(&packets.Pingreq{}) != nil {
			return // the connection is closed
		}
		answerDue = time.Now().Add(period)
		timer.Reset(period)
	}
}
