package mqtt

import (
	"sync"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// A large PUBLISH that must wait for the store does so as soon as its topic is known, so that its payload stays in the
// network. Such packets then continue a few at a time, since together they could need any amount of memory.
const (
	largeReaders = 4
	// largeReadTime is how long other messages wait for the rest of such a packet to arrive.
	largeReadTime = time.Second
)

// pauseBeforeLarge is called with the part of a large packet's body that has arrived.
func (in *inbound) pauseBeforeLarge(first byte, body []byte) {
	s := in.server
	isClientPublish := packets.Type(first>>4) == packets.TypePublish && in.session() != nil
	isAnyPaused := s.storeLoad() == storeSaturated || s.pausedTopics.inUse.Load()
	if !isClientPublish || !isAnyPaused {
		return
	}
	var pk packets.Publish
	if err := pk.Decode(first&15, body, in.client.version); err != nil {
		return // the header is incomplete, or the whole packet will be rejected
	}
	mayWrite := pk.QoS > 0 || pk.Retain
	if !mayWrite || !in.mustPauseBefore(&pk) {
		return
	}
	leave := in.awaitStoreAndTopic(pk.Topic)
	if leave == nil {
		return
	}
	permits := s.pausedTopics.largePermits()
	hasPermit := in.pauseUntil(permits)
	in.pauseIfSaturated()
	in.finishLarge = sync.OnceFunc(func() {
		leave()
		if hasPermit {
			permits <- struct{}{}
		}
	})
	time.AfterFunc(largeReadTime, in.finishLarge) // also if the connection ends
}

// largePermits returns a semaphore from which a reader receives its permit.
func (p *pausedTopics) largePermits() chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.permits == nil {
		p.permits = make(chan struct{}, largeReaders)
		for range largeReaders {
			p.permits <- struct{}{}
		}
	}
	return p.permits
}
