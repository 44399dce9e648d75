package broker

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/pause"
	"github.com/linnetmq/linnet/packets"
)

// A connection is dead if no bytes have moved between two pings. Received bytes count, and so do sent ones while they
// are part of a backlog (client.WatchedConn), because a PINGREQ or PINGRESP may wait behind a large message.
//
// Some buffers are invisible, such as those of a proxy. Written bytes are assumed to leave them at a minimum rate, which
// is lowered each time that a connection falls silent with the same large message in flight.

const (
	// maxBufferedBytes is how many written bytes are assumed to fit into those buffers.
	maxBufferedBytes = 8 << 20
	// largeMessage is the payload size from which a message may be the cause of a silence.
	largeMessage = 16 << 10
	// progressInterval is the longest time between two checks for progress. The bridge expects a report once a minute.
	progressInterval = 15 * time.Second
)

// assumedRates are in bytes per second, by outbound.silences.
var assumedRates = [...]int64{256 << 10, 16 << 10, 2 << 10, 256}

// keepAlive sends pings, and returns an error when the connection is dead. It is started by serve.
func (t *Target) keepAlive(ctx context.Context, c *conn) error {
	checksPerPing := (c.pingInterval() + progressInterval - 1) / progressInterval
	checks := time.NewTicker(c.pingInterval() / checksPerPing)
	defer checks.Stop()
	for {
		for range checksPerPing {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-checks.C:
				t.checkProgress(c)
			}
		}
		if err := t.pingWithGrace(ctx, c); err != nil {
			return err
		}
	}
}

// checkProgress records whether bytes have moved, and tells the bridge if a long transfer explains why no message is finished.
func (t *Target) checkProgress(c *conn) {
	received, sent := c.watched.Progress()
	c.moved = c.moved || received || sent
	isDownloading := !c.gotPacket.Swap(false) && received
	for _, state := range []bridge.OfflineState{t.offline, t.lane.offline} {
		if reporter, ok := state.(bridge.TransferReporter); ok && (sent || isDownloading) {
			reporter.ReportTransfer()
		}
	}
}

// pingInterval returns the time between two PINGREQs.
func (c *conn) pingInterval() time.Duration { return c.keepAlive * 3 / 4 }

// pingWithGrace repeats a failed ping after a pause of this process, when the answer may not have been read yet.
func (t *Target) pingWithGrace(ctx context.Context, c *conn) error {
	err := t.ping(c)
	if grace := pause.Grace(c.pingedAt.Add(c.pingInterval())); err != nil && grace > 0 && pause.Sleep(grace, nil, ctx.Done()) {
		t.checkProgress(c)
		return t.ping(c)
	}
	return err
}

// ping sends a PINGREQ, or returns an error if nothing has moved since the previous one.
func (t *Target) ping(c *conn) error {
	if time.Since(c.pingedAt) < c.pingInterval()/2 { // a pause delayed the previous tick
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	drained := t.assumedRate() * c.pingInterval().Milliseconds() / 1000
	c.bufferedBytes = max(0, min(c.bufferedBytes+c.written.Swap(0), maxBufferedBytes)-drained)
	if !c.pingedAt.IsZero() && c.bufferedBytes == 0 && !c.moved && !c.busy.Load() {
		return errSilent
	}
	c.pingedAt, c.moved = time.Now(), false
	c.sendPingreq()
	return nil
}

// assumedRate returns the rate at which written bytes leave invisible buffers. The caller holds t.mu.
func (t *Target) assumedRate() int64 {
	silences := 0
	for _, f := range t.outbox.slots {
		if f != nil {
			silences = max(silences, f.silences)
		}
	}
	return assumedRates[min(silences, len(assumedRates)-1)]
}

// countSilence is called when a connection has fallen silent. The caller holds t.mu.
func (t *Target) countSilence() {
	for _, f := range t.outbox.slots {
		if f != nil && len(f.message.Payload) >= largeMessage {
			f.silences++
		}
	}
}

// sendPingreq queues a PINGREQ and returns its number. The caller holds Target.mu.
func (c *conn) sendPingreq() int {
	c.pingreqs, c.sincePing = c.pingreqs+1, 0
	c.append(&packets.Pingreq{})
	if c.bytes != nil {
		c.bytes.pings = append(c.bytes.pings, c.bytes.mark())
	}
	return c.pingreqs
}
