package broker

import (
	"errors"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
)

// A broker with a new store may resume the remote session of the one that it replaces, but lacks that one's subscriptions.
// This file finds the inbound messages that are lost for that reason. See docs/dev/mqtt-bridge.md.

// reportSeconds is how long a resumed session is taken to deliver its queue.
const reportSeconds = 60

var errNoSubscriber = errors.New("no client has subscribed to an inbound topic since this broker started with a new store; " +
	"publish the messages again when the device is back")

// initialWait returns the syncState.SubscriberWait of a new bridge.
func (t *Target) initialWait() int32 {
	link, ok := t.link.(bridge.NewStoreReporter)
	if !ok || len(t.in) == 0 || !link.HasNewStore() {
		return 0
	}
	return reportSeconds
}

// detectReplacement begins the report if the bridge's first connection has found a session. It is called before the
// connection is read.
func (t *Target) detectReplacement(c *conn) {
	if !t.neverConnected {
		return
	}
	t.neverConnected = false
	t.notes.update(func(s *syncState) { s.SubscriberWait = 0 })
	if c.sessionPresent {
		t.reportUntil = time.Now().Add(reportSeconds * time.Second)
	}
}

// lacksSubscriber reports whether a message must be reported as lost. A retained one reaches later subscribers anyway.
func (t *Target) lacksSubscriber(pk *packets.Publish) bool {
	isReporting := !t.reportUntil.IsZero() && time.Now().Before(t.reportUntil)
	return isReporting && !pk.Retain && !t.queue.HasSubscriber(pk.Topic)
}
