package mqtt

import (
	"slices"
	"time"

	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/packets"
)

// Backpressure from the store. Writes that wait for a slow disk take memory, so the connections that add them are
// paused, and no others.
//
//   - While the store is behind, a connection that writes more than lightWriter is paused until its writes are done.
//   - While it is saturated, every writer is. A PUBLISH that is expected to be stored then waits before it is handled,
//     since each new connection could otherwise add one. So do a stored session's download and its next read of the queue,
//     since their deliveries and acknowledgments are writes too. Pausing those earlier would let queues grow behind a slow disk.

// storeLoad classifies the memory of the pending writes.
type storeLoad byte

const (
	storeKeepsUp storeLoad = iota
	storeBehind
	storeSaturated
)

// The store is behind at one part in pendingShare of the memory budget, within these limits, and saturated at
// saturationFactor times that.
const (
	pendingShare        = 8
	minimumStorePending = 1 << 20
	maximumStorePending = 64 << 20
	saturationFactor    = 4

	// commitOverhead is the memory that a pending transaction holds besides its encoding.
	commitOverhead = 1 << 10
	// heapGrowth is the memory that a live byte costs with the default GOGC; see https://go.dev/doc/gc-guide#GOGC.
	heapGrowth = 2
)

// lightWriter is in bytes, including commitOverhead.
var lightWriter = ratelimit.Rate{PerSecond: 16 << 10, Burst: 64 << 10}

func (s *Server) storeLoad() storeLoad {
	store := s.options.Store
	if store == nil {
		return storeKeepsUp
	}
	pending := store.Pending()
	if pending == 0 {
		return storeKeepsUp
	}
	pending = heapGrowth * (pending + s.memory.largeInput.Load())
	if counter, ok := store.(PendingCounter); ok {
		pending += commitOverhead * counter.PendingTransactions()
	}
	switch limit := min(max(s.memory.limit()/pendingShare, minimumStorePending), maximumStorePending); {
	case pending > saturationFactor*limit:
		return storeSaturated
	case pending > limit:
		return storeBehind
	}
	return storeKeepsUp
}

// pendingDone returns a channel that is closed when the writes that are pending now have succeeded or failed. Paused
// writers thus continue in the order in which they were paused.
func (s *Server) pendingDone() <-chan struct{} {
	done := make(chan struct{})
	s.options.Store.Begin().Commit(StoreWritten, func(error) { close(done) })
	return done
}

// awaitPending pauses a writer without a connection while the store is behind.
func (s *Server) awaitPending() {
	if s.storeLoad() == storeKeepsUp {
		return
	}
	select {
	case <-s.pendingDone():
	case <-s.done:
	}
}

// writeRateKey is the key of a client's ratelimit.Bucket for lightWriter.
type writeRateKey struct{}

// pauseAfterWrite is called after a packet of the given size has caused a write.
func (in *inbound) pauseAfterWrite(size int) {
	in.wrote = false
	load := in.server.storeLoad()
	if load == storeKeepsUp || (load == storeBehind && in.chargeLightWrite(size)) {
		return
	}
	in.pauseUntil(in.server.pendingDone())
}

// chargeLightWrite counts a write, and reports whether the connection may continue.
func (in *inbound) chargeLightWrite(size int) bool {
	bucket, ok := in.client.Value(writeRateKey{}).(*ratelimit.Bucket)
	if !ok {
		bucket = new(ratelimit.Bucket)
		in.client.SetValue(writeRateKey{}, bucket)
	}
	cost := float64(size + commitOverhead)
	return cost <= lightWriter.Burst && bucket.Take(lightWriter, cost, time.Now())
}

// mustPauseBefore reports whether a PUBLISH that is retained or has QoS 1 or 2 waits before it is handled.
func (in *inbound) mustPauseBefore(pk *packets.Publish) bool {
	s := in.server
	switch {
	case in.handle == nil: // an injector has no connection to pause
		return false
	case in.finishLarge != nil: // it has waited already
		return false
	case s.storeLoad() == storeSaturated:
		return in.expectsWrite(pk)
	}
	return pk.Retain && s.pausedTopics.inUse.Load() && s.pausedTopics.has(in.client.ns.FullTopic(pk.Topic))
}

// publishAfterPause handles a PUBLISH after the pending writes, and after the paused messages on its topic.
func (in *inbound) publishAfterPause(pk *packets.Publish, frame []byte) error {
	leave := in.awaitStoreAndTopic(pk.Topic)
	if leave == nil {
		in.server.stats.drop(DropThrottled, in.session())
		return nil
	}
	defer leave()
	return in.publishNow(pk, frame)
}

// pauseIfSaturated returns false if the connection is stopped during the pause.
func (in *inbound) pauseIfSaturated() bool {
	return in.server.storeLoad() != storeSaturated || in.pauseUntil(in.server.pendingDone())
}

// awaitStoreAndTopic returns the function that lets the topic's next message continue, or nil if the connection is stopped.
func (in *inbound) awaitStoreAndTopic(topic string) func() {
	s := in.server
	previous, leave := s.pausedTopics.join(in.client.ns.FullTopic(topic))
	continues := in.pauseIfSaturated()
	if continues && previous != nil {
		continues = in.pauseUntil(previous)
	}
	if continues {
		return leave
	}
	passesOn := previous != nil && s.spawn(func() {
		<-previous
		leave()
	})
	if !passesOn {
		leave()
	}
	return nil
}

// expectsWrite reports whether a PUBLISH is retained or has a stored receiver. pauseAfterWrite covers all other writes.
func (in *inbound) expectsWrite(pk *packets.Publish) bool {
	if pk.Retain || pk.Topic == "" { // a connection's first PUBLISH has a topic
		return pk.Retain
	}
	rt := in.lookup(in.client.ns.FullTopic(pk.Topic))
	return len(rt.collectors) > 0 || slices.ContainsFunc(rt.receivers, func(rc receiver) bool {
		if rc.session == nil {
			return rc.group != nil && (rc.group.declaredQueue() != nil || rc.group.allDurable())
		}
		return rc.qos > 0 && rc.session.backlog != nil
	})
}

// pausedAtKey is the key of the last instant at which a client was in pauseUntil.
type pausedAtKey struct{}

// waitsForStore reports whether the connection is paused, or has had too little time since to handle its input.
func (c *Client) waitsForStore() bool {
	at, ok := c.Value(pausedAtKey{}).(instant)
	return ok && c.stopReason() == nil && c.server.clock.Now()-at < instant(inputWaitTime)
}

// pauseUntil sends the reader's output, and blocks it between two packets until it can receive from resume. The pause
// does not count against the client's Keep Alive. It returns false if the connection or the server is stopped first.
func (in *inbound) pauseUntil(resume <-chan struct{}) bool {
	c, s := in.client, in.server
	in.leaveLoop()
	in.endSubscriptionChange()
	in.queueAcks()
	c.received.add(&in.traffic, in.now)
	in.flush()
	c.flush()
	tick := time.NewTicker(pauseSlice)
	defer tick.Stop()
	for resumed := false; c.stopReason() == nil; {
		in.now = s.clock.Now()
		c.lastReceived.Store(int64(in.now))
		c.SetValue(pausedAtKey{}, in.now)
		if resumed {
			return true
		}
		select {
		case <-resume:
			resumed = true
		case <-tick.C:
		case <-s.done:
			return false
		}
	}
	return false
}
