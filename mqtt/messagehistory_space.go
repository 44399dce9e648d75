package mqtt

import (
	"github.com/linnetmq/linnet/mqtt/internal/history"
	"github.com/linnetmq/linnet/packets"
)

// A history without MaximumBytes deletes nothing for lack of space. Like a lossless queue (collector_limits.go), it
// records no QoS 0 messages above half of its space, and refuses publishers when it is full.

var errHistoryFull = protocolErrorf(packets.ErrQuotaExceeded, "the topic's message history is full")

// admitToHistory follows admit. It refuses a message that its history has no space for, or has it delivered without
// a record if its publisher cannot be refused.
func (p *publisher) admitToHistory(h *history.History, pub *publication) error {
	used, isUnlimited := h.UnlimitedSize()
	if !isUnlimited || pub.unrecorded {
		return nil
	}
	s := p.server
	space, size := s.queueSpace(), pub.size()
	mayRefuse := pub.admitted && !pub.mustQueue
	var err error
	switch limit := space.limit(); {
	case used == 0:
	case !pub.admitted && space.isAboveHalf(used), mayRefuse && used+size > limit, used+size > limit+limit/lastMargin:
		err = errHistoryFull
	case !s.histories.chargeReserve(h, pub, size, used, limit):
		err = &tenantLimitError{errHistoryFull}
	}
	if err == nil || (mayRefuse && s.histories.mayOverdraw(h, pub, size, space.limit())) {
		return nil
	}
	if h.MayWarn() {
		s.log.Warn("message history is running out of space; it records no QoS 0 messages above half, and refuses publishers when it is full",
			"name", h.Name, "bytes", used, "limit", space.limit())
	}
	switch {
	case mayRefuse && pub.due:
		return errDueNeedsRoom
	case mayRefuse:
		return err
	}
	pub.unrecorded = true
	s.stats.drop(DropQueueFull, nil)
	return nil
}

// chargeReserve counts a message against its tenant's share of a history, and reports whether it is within that share.
func (hs *messageHistories) chargeReserve(h *history.History, pub *publication, size, used, limit int64) bool {
	id := pub.competitor()
	if id == "" {
		return true
	}
	r := hs.reserveOf(h)
	if r.exceeds(id, size, used, limit) && !pub.isExempt() {
		return false
	}
	r.charge(id, size, used, limit)
	return true
}

// mayOverdraw reports whether a full history takes a message all the same, because tenants share the history.
func (hs *messageHistories) mayOverdraw(h *history.History, pub *publication, size, limit int64) bool {
	return pub.router.server.tenants.haveSeveral() && hs.reserveOf(h).overdraw(pub.competitor(), size, limit)
}

func (hs *messageHistories) reserveOf(h *history.History) *reserve {
	stored, ok := hs.reserves.Load(h)
	if !ok {
		stored, _ = hs.reserves.LoadOrStore(h, new(reserve))
	}
	r, _ := stored.(*reserve) // it holds no other type
	return r
}

// competitor is Tenants.competitor for a publication.
func (pub *publication) competitor() string {
	return pub.router.server.tenants.competitor(&Message{Topic: pub.topic, Origin: pub.originID, properties: pub.properties})
}
