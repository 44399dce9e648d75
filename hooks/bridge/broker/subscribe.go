package broker

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/internal/retainedmark"
	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/packets"
)

// This file sends SUBSCRIBE and UNSUBSCRIBE, one of each at a time. The callers of conn's methods hold Target.mu.

// maxFiltersPerPacket is AWS IoT Core's limit: https://docs.aws.amazon.com/general/latest/gr/iot-core.html.
const maxFiltersPerPacket = 8

// The values of Retain Handling.
const (
	replayAlways byte = iota
	replayIfNew
	replayNever
)

// subscriptionMode is what determines the options of a session's subscriptions.
type subscriptionMode struct {
	version packets.Version
	echo    bool
}

func (c *conn) mode() subscriptionMode {
	return subscriptionMode{c.version, c.sync != nil && c.sync.echo}
}

// isSubscribed reports whether the remote session is sure to have the subscriptions.
func (c *conn) isSubscribed() bool { return c.session.subscribed == c.mode() }

// subscribeInbound sends a connection's first subscriptions, and reports whether none is missing. The caller holds t.mu.
func (t *Target) subscribeInbound(c *conn) (complete bool) {
	all := subscriptionsFor(t.in)
	if c.sync != nil {
		all = t.planRefresh(c, all)
	} else if c.isSubscribed() {
		all = nil
	}
	if c.inherited = c.sessionPresent && !c.isSubscribed(); c.inherited {
		c.redundant = slices.Clone(t.formerFilters) // removed after the SUBACK, which leaves no gap
	}
	c.subscribe(all)
	if c.announced = len(all) == 0 && !c.incomplete; c.announced {
		t.refusal = nil
	}
	return c.announced
}

// subscribe queues subscriptions. They replace refused ones with the same filters.
func (c *conn) subscribe(all []subscription) {
	filters := filtersOf(all)
	c.subscribing = append(c.subscribing, all...)
	c.refused = slices.DeleteFunc(c.refused, func(s subscription) bool { return slices.Contains(filters, s.share+s.filter) })
	if c.awaitedCodes > 0 || len(c.subscribing) == 0 {
		return
	}
	pk, id := &packets.Subscribe{PacketID: subscribeID}, c.subscribing[0].id
	if id != 0 {
		pk.Properties.SubscriptionIDs = []uint32{id}
		if !c.mayBeEventGrid() {
			pk.Properties.User = []packets.UserProperty{retainedmark.Request}
		}
	}
	for _, s := range c.subscribing {
		if s.id != id || len(pk.Subscriptions) == maxFiltersPerPacket {
			break
		}
		pk.Subscriptions = append(pk.Subscriptions, packets.Subscription{
			Filter: s.share + s.filter, QoS: min(s.requestedQoS(), c.qos), RetainAsPublished: true, RetainHandling: s.retainHandling,
			NoLocal: s.share == "" && !s.echo, // [MQTT-3.8.3-4]
		})
	}
	c.awaitedCodes, c.subscribePings, c.subscribedAt = len(pk.Subscriptions), c.pingreqs, time.Now()
	c.append(pk)
}

func filtersOf(all []subscription) (filters []string) {
	for i := range all {
		filters = append(filters, all[i].share+all[i].filter)
	}
	return filters
}

// handleSuback processes SUBACK. Refused subscriptions are repeated with backoff, and other messages flow meanwhile.
func (t *Target) handleSuback(c *conn, pk *packets.Suback) {
	t.mu.Lock()
	expected := c.awaitedCodes > 0
	switch {
	case c.isReading():
		c.readRefused = slices.ContainsFunc(pk.Codes, packets.Code.Failed)
	case expected && c.sync != nil && c.subscribing[0].retainHandling == replayAlways:
		c.sync.replay.Begun = true
		c.sync.marked = c.sync.marked || reportsPending(&pk.Properties)
		c.sync.replay.Reported = c.sync.replay.Reported || c.sync.marked
		wakeup.Signal(t.notes.wake)
	}
	if c.applyCodes(pk.Codes); !expected || len(c.subscribing) > 0 || c.incomplete {
		t.mu.Unlock()
		return
	}
	if !t.o.NoUnsubscribe {
		c.unsubscribe(c.redundant)
	}
	first := !c.announced
	c.redundant, c.announced, t.refusal = nil, true, nil
	if len(c.refused) > 0 {
		c.session.subscribed = subscriptionMode{}
		t.refusal = fmt.Errorf("the remote broker refused subscriptions to %s: %w; grant the bridge's user read access there, or remove them from the bridge's topics",
			strings.Join(filtersOf(c.refused), ", "), c.refusedWith)
	} else if c.sync == nil || len(c.sync.deferred) == 0 || c.sync.pastBarrier {
		c.session.subscribed = c.mode()
	}
	c.wakeUp()
	t.mu.Unlock()
	if first {
		t.publishState(true)
	}
	t.reportHealth()
}

// applyCodes records the answers to the last SUBSCRIBE, and sends the next.
func (c *conn) applyCodes(codes []packets.Code) {
	var fallback []subscription
	for i, s := range c.subscribing[:c.awaitedCodes] {
		if i < len(codes) && codes[i].Failed() && !s.temporary {
			fallback = append(fallback, s.splitUp()...)
			c.refused, c.refusedWith = append(c.refused, s), codes[i]
		} else if c.inherited || s.split {
			for _, nested := range s.nested {
				c.redundant = append(c.redundant, nested.filter)
			}
		}
	}
	if c.subscribing, c.awaitedCodes = c.subscribing[c.awaitedCodes:], 0; len(fallback) > 0 {
		fallback = slices.Concat(c.refused, fallback)
	}
	c.subscribe(fallback)
}

func (t *Target) hasRefused(c *conn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(c.refused) > 0 && len(c.subscribing) == 0
}

// unsubscribe queues filters for removal.
func (c *conn) unsubscribe(filters []string) {
	idle := len(c.unsubscribing) == 0
	if c.unsubscribing = slices.AppendSeq(c.unsubscribing, slices.Chunk(filters, maxFiltersPerPacket)); idle {
		c.sendUnsubscribe()
	}
}

func (c *conn) sendUnsubscribe() {
	if len(c.unsubscribing) == 0 {
		return
	}
	pk := &packets.Unsubscribe{PacketID: unsubscribeID, Filters: c.unsubscribing[0]}
	if c.isAsking() {
		pk.Properties.User = []packets.UserProperty{retainedmark.Request}
	}
	c.append(pk)
}

func (c *conn) handleUnsuback(pk *packets.Unsuback) {
	if c.isAsking() {
		c.sync.pending = reportsPending(&pk.Properties)
	}
	if len(c.unsubscribing) > 0 {
		c.unsubscribing = c.unsubscribing[1:]
		c.sendUnsubscribe()
	}
}
