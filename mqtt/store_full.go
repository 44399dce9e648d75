package mqtt

import (
	"errors"
	"slices"

	"github.com/linnetmq/linnet/packets"
)

// A message is normally delivered while it is being stored. This file refuses it beforehand if the store is
// known to be full, since subscribers would otherwise get a copy with each of the publisher's attempts.

var errNoSpace = protocolErrorf(packets.ErrQuotaExceeded, "the server's storage is full")

// refusesForSpace reports whether a QoS 1 or 2 message must be stored, and there is no space for it.
func (p *publisher) refusesForSpace(to *route, pub *publication) bool {
	if p.isWill { // nobody retries it, so it goes to the subscribers that need no space
		return false
	}
	return pub.durability != DurabilityNone && p.certainlyStores(to, pub) && p.server.repair.stillFull()
}

// certainlyStores reports whether a QoS 1 or 2 message needs space, whichever subscriber a shared subscription
// selects, and whatever the callbacks of collectors decide.
func (p *publisher) certainlyStores(to *route, pub *publication) bool {
	return pub.retain && len(pub.payload) > 0 && !isSystemTopic(pub.topic) && p.server.retained.sizeOf(pub.topic) == 0 || // a full store still replaces records
		pub.sentQoS == 2 && p.self != nil && p.self.backlog != nil ||
		p.server.histories.Match(pub.topic) != nil && !pub.unrecorded ||
		slices.ContainsFunc(to.receivers, func(rc receiver) bool {
			if rc.session == nil {
				if q := rc.group.declaredQueue(); q != nil {
					return q.session.wouldStore(pub)
				}
				return rc.group != nil && rc.group.allDurable()
			}
			return rc.qos > 0 && rc.session.wouldStore(pub)
		}) ||
		slices.ContainsFunc(to.collectors, func(rc receiver) bool {
			o := rc.session.collector.options.Load()
			return o != nil && o.Choose == nil && o.Skip == nil && rc.session.wouldStore(pub)
		})
}

// wouldStore reports whether the session has a stored queue that would not drop the message.
func (s *session) wouldStore(pub *publication) bool {
	return s.backlog != nil && (s.ownLimits().policy == DropOldest || !s.full(pub.size(), false))
}

// allDurable reports whether every subscriber keeps its messages in the store.
func (g *shareGroup) allDurable() bool {
	slots := g.subscribers.slots()
	for i := range slots {
		if m := slots[i].Load(); m != nil && (m.qos == 0 || m.session.backlog == nil) {
			return false
		}
	}
	return true
}

// stillFull tries a small write, which makes the store check its space. An earlier failure is not enough to
// refuse a message: space may have been freed, or that write may have been large.
func (r *storeRepair) stillFull() bool {
	result := make(chan error, 1)
	r.server.totalsTx().Commit(DurabilityOS.level(), func(err error) { result <- err })
	full := errors.Is(<-result, ErrStoreFull) || r.server.storeRefuses() && !r.down.Load()
	r.wasFull.Store(full)
	return full
}

// storeRefuses reports whether the store is full or down.
func (s *Server) storeRefuses() bool {
	limited, ok := s.options.Store.(LimitedStore)
	return (ok && limited.Full()) || s.repair.down.Load()
}
