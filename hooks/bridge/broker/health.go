package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/internal/client"
)

// This file detects a connection that is open but does only part of its work.

// reportHealth reports an open connection to the bridge: as up, unless a subscription is refused, an
// acknowledgment is overdue, or messages only close connections.
func (t *Target) reportHealth() {
	t.mu.Lock()
	err := t.refusal
	if t.fruitless >= maxFruitless {
		err = errCausesDisconnect
	}
	if t.overdue != nil {
		err = errOverdue
	}
	t.mu.Unlock()
	if err != nil {
		t.reportDown(err)
	} else {
		t.reportUp()
	}
}

// maxFruitless is how many connections in a row the remote broker may close without having accepted one of their
// messages. The bridge then counts as down until a message gets through.
const maxFruitless = 2

// hasDelivered reports whether a message is known to have arrived. The caller holds Target.mu.
func (c *conn) hasDelivered() bool { return c.acked || c.qos0Ping > 0 && c.pingresps >= c.qos0Ping }

// countFruitless is called for a connection that the remote broker has closed. The caller holds t.mu.
func (t *Target) countFruitless(c *conn) {
	if c.published && !c.hasDelivered() {
		t.fruitless++
	}
}

// hasRecovered reports whether an answer on c has ended a problem with outbound messages. The caller holds t.mu.
func (t *Target) hasRecovered(c *conn) (recovered bool) {
	if t.fruitless > 0 && c.hasDelivered() {
		recovered, t.fruitless = t.fruitless >= maxFruitless, 0
	}
	return t.clearOverdue() || recovered
}

// clearOverdue reports whether the overdue message has just left the outbox. The caller holds t.mu.
func (t *Target) clearOverdue() bool {
	if f := t.overdue; f == nil || t.outbox.slots[f.id] == f && !f.parked {
		return false
	}
	t.overdue = nil
	return true
}

// handlePingresp returns an error if an acknowledgment is overdue. Only a new connection may resend the
// packet [MQTT-4.4.0-1]. A PINGRESP shows that the remote broker has read all that preceded the PINGREQ, so
// the time that a slow link takes does not count.
func (t *Target) handlePingresp(c *conn) error {
	t.mu.Lock()
	c.pingresps++
	c.countPingresp()
	t.confirm(c)
	recovered, err := t.hasRecovered(c), t.checkOverdue(c)
	t.mu.Unlock()
	if recovered || err != nil {
		t.reportHealth()
	}
	return err
}

// checkOverdue returns an error if the same message has been the oldest unacknowledged one for
// Options.Timeout, or if a SUBACK is missing for as long. The caller holds t.mu.
func (t *Target) checkOverdue(c *conn) error {
	if c.awaitedCodes > 0 && c.subscribePings+1 < c.pingresps && time.Since(c.subscribedAt) >= t.o.Timeout {
		t.refusal = fmt.Errorf("the remote broker did not answer a subscription within %s", t.o.Timeout)
		return t.refusal
	}
	if time.Since(c.checkedAt) < time.Second { // confirmations make pings frequent
		return nil
	}
	c.checkedAt = time.Now()
	var oldest *outbound
	for _, f := range t.outbox.slots {
		if f != nil && f.conn == c && f.pingreqs < c.pingresps && (oldest == nil || f.seq < oldest.seq) {
			oldest = f
		}
	}
	if oldest == nil || oldest != c.oldest {
		c.oldest, c.oldestSince = oldest, time.Now()
		return nil
	}
	if time.Since(c.oldestSince) < t.o.Timeout {
		return nil
	}
	t.overdue = oldest
	return errOverdue
}

// reportSearch reports a connection that a message may have closed. An overdue acknowledgment was reported already.
func (t *Target) reportSearch(err error) {
	if _, explicit := errors.AsType[*client.DisconnectedError](err); explicit {
		t.reportDown(err)
	} else if hungUp(err) {
		t.reportDown(errCausesDisconnect)
	}
}
