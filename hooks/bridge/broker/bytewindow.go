package broker

import "time"

const (
	// queueDelay is how long ordinary messages may occupy the link ahead of an urgent one.
	queueDelay = time.Second
	// minByteWindow is the size of a new or idle connection's window.
	minByteWindow = 4 << 10
	// batchesPerWindow makes a full window reopen in steps, so that messages share TCP segments and compress well.
	batchesPerWindow = 4
)

// byteWindow limits the bytes in flight to what the link carries in its round-trip time plus queueDelay, because nothing
// overtakes bytes that are written. Any answer confirms all the bytes before its packet. It is guarded by Target.mu.
type byteWindow struct {
	size            int64
	sent, confirmed int64 // totals, in bytes
	marked          int64 // where the last packet ends that will be answered
	full            bool
	roundTrip       time.Duration // the shortest so far
	pings           []byteMark    // of the unanswered PINGREQs
}

// byteMark is the state of the window when a packet was sent.
type byteMark struct {
	sent, confirmed int64
	at              time.Time
}

func (w *byteWindow) isFull() bool {
	inflight := w.sent - w.confirmed
	w.full = inflight >= w.size || (w.full && inflight > w.size-w.size/batchesPerWindow)
	return w.full
}

// mark is called for a packet that will be answered.
func (w *byteWindow) mark() byteMark {
	w.marked = w.sent
	return byteMark{w.sent, w.confirmed, time.Now()}
}

// confirm adapts the window to the rate since a packet was sent. It at most doubles in each round trip.
func (w *byteWindow) confirm(m byteMark) {
	fresh := m.sent - w.confirmed
	if fresh <= 0 {
		return
	}
	w.confirmed = m.sent
	took := max(time.Since(m.at), time.Microsecond)
	if w.roundTrip == 0 || took < w.roundTrip {
		w.roundTrip = took
	}
	rate := float64(w.confirmed-m.confirmed) / took.Seconds()
	w.size = max(minByteWindow, min(w.size+fresh, int64(rate*(w.roundTrip+queueDelay).Seconds())))
}

// countSent adds a PUBLISH to the window, if there is one. The caller holds Target.mu.
func (c *conn) countSent(f *outbound, size int, qos byte) {
	if c.bytes == nil {
		return
	}
	if c.bytes.sent += int64(size); qos > 0 {
		f.mark = c.bytes.mark()
	}
}

// countConfirmed handles the answer to a packet. The caller holds Target.mu.
func (c *conn) countConfirmed(m byteMark) {
	if c.bytes != nil {
		c.bytes.confirm(m)
		c.requestConfirmation()
	}
}

// countPingresp handles the answer to the oldest PINGREQ. The caller holds Target.mu.
func (c *conn) countPingresp() {
	if w := c.bytes; w != nil && len(w.pings) > 0 {
		m := w.pings[0]
		w.pings = w.pings[1:]
		c.countConfirmed(m)
	}
}

// requestConfirmation follows a batch of QoS 0 messages with a PINGREQ. The caller holds Target.mu.
func (c *conn) requestConfirmation() {
	if w := c.bytes; w != nil && w.sent-w.marked >= w.size/batchesPerWindow {
		c.sendPingreq()
	}
}
