package webhook

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/internal/eventpost"
)

// run sends batches until Stop, and then what is still queued. It is started by New; canceling ctx stops it
// at once.
func (h *Hook) run(ctx context.Context) {
	for ctx.Err() == nil {
		var first Notice
		select {
		case first = <-h.queue:
		case <-h.stop:
			select {
			case first = <-h.queue:
			default:
				return
			}
		}
		h.post(ctx, h.gather(first))
	}
}

// gather waits a moment for more events.
func (h *Hook) gather(first Notice) []Notice {
	events := []Notice{first}
	timer := time.NewTimer(h.options.BatchDelay)
	defer timer.Stop()
	for len(events) < h.options.BatchSize {
		select {
		case n := <-h.queue:
			events = append(events, n)
		case <-timer.C:
			return events
		case <-h.stop:
			for len(events) < h.options.BatchSize && len(h.queue) > 0 {
				events = append(events, <-h.queue)
			}
			return events
		}
	}
	return events
}

// post posts a batch until each event is accepted or given up, or ctx ends.
func (h *Hook) post(ctx context.Context, notices []Notice) {
	left := int64(len(notices))
	events := make([]eventpost.Event, len(notices))
	for i := range notices {
		n := &notices[i]
		events[i] = eventpost.Event{Notice: n, Done: func(err error) {
			left--
			h.bytes.Add(-n.size)
			h.recordResult(n, err)
		}}
	}
	h.sender.Deliver(ctx, (*link)(h), events)
	h.failed.Add(left)
}

// recordResult counts a finished event.
func (h *Hook) recordResult(n *Notice, err error) {
	if err == nil {
		h.posted.Add(1)
		return
	}
	h.failed.Add(1)
	if refused, isNews := h.receiver.Refuse(err); isNews {
		h.options.Logger.Warn("webhook: endpoint rejected event; event dropped",
			"event", n.Event, "topic", n.Topic, "client_id", n.ClientID, "refused", refused, "err", err)
	}
}

// link logs the state of the receiver.
type link Hook

// Up logs that the receiver is responding.
func (l *link) Up() {
	if l.receiver.Up() {
		l.options.Logger.Info("webhook: endpoint reachable")
	}
}

// Down logs why the receiver is not responding.
func (l *link) Down(err error) {
	if l.receiver.Down(err) {
		l.options.Logger.Warn("webhook: endpoint not accepting events; events stay queued", "err", err)
	}
}

// Sign returns the signature of a batch, for receivers that check it: they
// should compare in constant time, and refuse old timestamps.
func Sign(secret, timestamp string, body []byte) string {
	return eventpost.Sign(secret, timestamp, body)
}
