package broker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/hookext"
	"github.com/linnetmq/linnet/internal/retry"
	"github.com/linnetmq/linnet/packets"
)

// A broker with a new store may resume the remote session of the one that it replaces, but lacks that one's subscriptions.
// This file leaves inbound messages unacknowledged until the clients have subscribed again. See docs/dev/mqtt-bridge.md.

// Only the time with a connection counts.
const (
	holdSeconds   = 180      // longer than the two minutes that clients commonly back off
	reportSeconds = 60       // follows the hold, for the messages that were behind the remote in-flight window
	maxHeldBytes  = 16 << 20 // more ends the hold
)

var (
	errAwaitsSubscribers = errors.New("this broker has a new store, so inbound messages stay on the remote broker until a client subscribes to their topic, " +
		"and are lost after three minutes")
	errNoSubscriber = errors.New("no client has subscribed to an inbound topic since this broker started with a new store; " +
		"publish the messages again when the device is back")
)

// replacement is the state of the wait for subscribers.
type replacement struct {
	secondsLeft atomic.Int32 // a copy of syncState.SubscriberWait

	// Guarded by Target.mu.
	held      map[string][]*inbound // by topic, in order
	heldBytes int
}

func (r *replacement) isHolding() bool { return r.secondsLeft.Load() > reportSeconds }

// initialWait returns the syncState.SubscriberWait of a new bridge.
func (t *Target) initialWait() int32 {
	link, ok := t.link.(hookext.NewStoreReporter)
	if !ok || len(t.in) == 0 || !link.HasNewStore() {
		return 0
	}
	return holdSeconds + reportSeconds
}

func (t *Target) setWait(seconds int32) {
	t.replacement.secondsLeft.Store(seconds)
	t.notes.update(func(s *syncState) { s.SubscriberWait = seconds })
}

// skipWaitForNewSession cancels the wait if the first connection shows that there was no earlier broker.
func (t *Target) skipWaitForNewSession(c *conn) {
	if !c.sessionPresent && t.replacement.secondsLeft.Load() == holdSeconds+reportSeconds {
		t.setWait(0)
	}
}

// lacksSubscriber reports whether the wait applies to a message. A retained one reaches later subscribers anyway.
func (t *Target) lacksSubscriber(pk *packets.Publish) bool {
	r := &t.replacement
	return r.secondsLeft.Load() > 0 && !pk.Retain && !t.queue.HasSubscriber(pk.Topic, r.isHolding())
}

// holdForSubscriber holds a message that lacks a subscriber or follows one that is held, and reports whether it did.
// The caller holds Target.mu.
func (r *replacement) holdForSubscriber(a *inbound) bool {
	earlier, isHeld := r.held[a.packet.Topic]
	mustWait := a.noSubscriber && r.isHolding()
	if !isHeld && !mustWait {
		return false
	}
	r.held[a.packet.Topic] = append(earlier, a)
	r.heldBytes += len(a.packet.Payload)
	return true
}

// holdsRetained reports whether a retained message is behind a topic's held ones. The caller holds Target.mu.
func (r *replacement) holdsRetained(topic string) bool {
	return slices.ContainsFunc(r.held[topic], func(a *inbound) bool { return a.packet.Retain })
}

// awaitSubscribers counts the wait down and releases messages. It is started by serve, and returns when the wait is over
// or the connection closes.
func (t *Target) awaitSubscribers(ctx context.Context) {
	r := &t.replacement
	held, _ := t.heldTopics()
	reported := false
	for (r.secondsLeft.Load() > 0 || len(held) > 0) && retry.Wait(ctx.Done(), time.Second) {
		topics, size := t.heldTopics()
		left := max(0, r.secondsLeft.Load()-1)
		if size > maxHeldBytes {
			left = min(left, reportSeconds)
		}
		t.setWait(left)
		for _, topic := range topics {
			t.releaseHeld(ctx, topic)
		}
		held, _ = t.heldTopics()
		changed := len(topics)+len(held) > 0 && (!reported || len(held) == 0)
		if changed && ctx.Err() == nil {
			t.reportHealth()
			reported = len(held) > 0
		}
	}
}

func (t *Target) heldTopics() (topics []string, size int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.replacement.held)), t.replacement.heldBytes
}

// releaseHeld publishes a topic's messages if it has a subscriber, or if the hold has ended.
func (t *Target) releaseHeld(ctx context.Context, topic string) {
	holding := t.replacement.isHolding()
	subscribed := t.queue.HasSubscriber(topic, holding)
	for more := subscribed || !holding; more && ctx.Err() == nil; {
		var a *inbound
		a, more = t.takeHeld(topic, subscribed)
		if a != nil {
			t.publish(a)
		}
	}
}

// takeHeld removes a topic's first message, and returns it unless it joins a backlog. The topic stays held until the next
// call, so that a new message cannot overtake the last one.
func (t *Target) takeHeld(topic string, subscribed bool) (a *inbound, more bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.replacement
	if t.closed { // the next Target will receive it
		return nil, false
	}
	if len(r.held[topic]) == 0 {
		delete(r.held, topic)
		return nil, false
	}
	a, r.held[topic] = r.held[topic][0], r.held[topic][1:]
	r.heldBytes -= len(a.packet.Payload)
	a.noSubscriber = !subscribed && !a.packet.Retain
	return t.admit(a), true
}
