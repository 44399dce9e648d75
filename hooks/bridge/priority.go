package bridge

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/internal/wakeup"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Messages with high priority have a bridge of their own, with its queue, forwarder and dead letters. The main bridge
// starts, changes, pauses and stops it. Both targets share one connection, and each queue skips the other's topics.

// PrioritySuffix follows a bridge's name in the name of its priority bridge.
const PrioritySuffix = "~high"

// priorityNotebook has a record for each bridge that may have a priority queue in the store, by name. Attach cannot look
// for the session itself, because that would load the store before the other hooks are added.
const priorityNotebook = "priority"

// PriorityTarget is a Target that sends some topics ahead of the others.
type PriorityTarget interface {
	// PriorityFilters returns those of Options.Filters that only the priority queue needs. It may be empty.
	PriorityFilters() []string
	// HasPriority reports whether a topic belongs in that queue. It must not block.
	HasPriority(topic string) bool
	// PriorityLane returns the target of that queue. It is opened before this one.
	PriorityLane() Target
}

// priority is a main bridge's state for its priority bridge.
type priority struct {
	bridge   atomic.Pointer[Bridge]   // nil until a topic has priority; then it stays, to empty its queue
	handover atomic.Pointer[handover] // of the last Change; nil before the first
}

// handover lets a queue keep its former topics during a Change. The queues get their new options one after the other,
// so both could otherwise skip a message.
type handover struct {
	from  PriorityTarget // nil if the former target had no priorities
	ended atomic.Pointer[time.Time]
}

// handoverGrace is the time for messages whose receivers were looked up before the Change ended. Both queues may
// get those that arrive meanwhile.
const handoverGrace = 250 * time.Millisecond

func (h *handover) isActive() bool {
	end := h.ended.Load()
	return end == nil || time.Since(*end) < handoverGrace
}

// beginHandover is called before either queue is changed, and end after both are.
func (p *priority) beginHandover(former Target) (end func()) {
	h := new(handover)
	h.from, _ = former.(PriorityTarget)
	p.handover.Store(h)
	return func() { h.ended.Store(new(time.Now())) }
}

// belongs reports whether a message is for the priority queue, if high is set, or else for the main queue.
func (p *priority) belongs(t PriorityTarget, high bool, topic string, about *mqtt.Collected) bool {
	if t.HasPriority(topic) == high {
		return true
	}
	h := p.handover.Load()
	if h == nil || about.At.IsZero() || !h.isActive() { // a stored retained message has no time
		return false
	}
	hadPriority := h.from != nil && h.from.HasPriority(topic)
	return hadPriority == high
}

// Priority returns the bridge that queues the messages with high priority. Use it for its status and its dead letters.
// It is nil if no topic has priority, and no such message is left.
func (b *Bridge) Priority() *Bridge {
	high := b.priority.bridge.Load()
	if high == nil || hasPriorityTopics(b.Options().Target) {
		return high
	}
	if s := high.Status(); s.Waiting == 0 && s.Refused == 0 {
		return nil
	}
	return high
}

func hasPriorityTopics(target Target) bool {
	t, ok := target.(PriorityTarget)
	return ok && len(t.PriorityFilters()) > 0
}

// skipFunc returns the function that selects the messages that are not for this queue, or nil.
func (b *Bridge) skipFunc(o *Options) func(*packets.Publish, *mqtt.Collected) bool {
	tooFar, isForOther := b.hopLimit(o), o.skip
	if t, ok := o.Target.(PriorityTarget); ok && len(t.PriorityFilters()) > 0 {
		isForOther = func(pk *packets.Publish, about *mqtt.Collected) bool {
			return !b.priority.belongs(t, false, pk.Topic, about)
		}
	}
	if isForOther == nil {
		return tooFar
	}
	return func(pk *packets.Publish, about *mqtt.Collected) bool {
		return isForOther(pk, about) || (tooFar != nil && tooFar(pk, about))
	}
}

// mainFilters returns the filters of the main queue. It has no others, because a full queue rejects all that they match.
func (o *Options) mainFilters() []string {
	t, ok := o.Target.(PriorityTarget)
	if !ok {
		return o.Filters
	}
	urgent := t.PriorityFilters()
	return slices.DeleteFunc(slices.Clone(o.Filters), func(filter string) bool { return slices.Contains(urgent, filter) })
}

// startPriority starts or changes the priority bridge. It is called before the main queue gets the options o.
func (b *Bridge) startPriority(o *Options) error {
	t, ok := o.Target.(PriorityTarget)
	if !ok {
		b.stopPriority()
		return nil
	}
	own, mainID := *o, SessionPrefix+o.Name
	own.Name, own.Filters, own.Events, own.Target = o.Name+PrioritySuffix, t.PriorityFilters(), nil, t.PriorityLane()
	own.Logger = o.Logger.With("priority", "high")
	own.skip = func(pk *packets.Publish, about *mqtt.Collected) bool {
		return about.ClientID == mainID || !b.priority.belongs(t, true, pk.Topic, about) // inbound messages do not go back
	}
	high := b.priority.bridge.Load()
	if high == nil {
		return b.attachPriority(&own)
	}
	if former, ok := b.Options().Target.(PriorityTarget); ok { // for the handover
		own.Filters = slices.Concat(own.Filters, former.PriorityFilters())
	}
	return high.Change(own)
}

// attachPriority creates the priority bridge if it has topics, or may have messages from an earlier configuration.
func (b *Bridge) attachPriority(o *Options) error {
	record, err := b.server.Notebook(priorityNotebook).Get(b.Name())
	if record == nil && err == nil && len(o.Filters) == 0 {
		return nil
	}
	high, err := New(*o)
	if err != nil {
		return err
	}
	high.log, high.options.Logger = o.Logger, o.Logger // New has named the bridge a second time
	if !wakeup.IsClosed(b.gate()) {
		high.Pause()
	}
	if record == nil {
		b.recordPriority([]byte{1})
	}
	if err := high.Attach(b.server); err != nil {
		return err
	}
	b.priority.bridge.Store(high)
	return nil
}

// recordPriority writes the bridge's record in priorityNotebook, or deletes it if record is nil.
func (b *Bridge) recordPriority(record []byte) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := b.server.Notebook(priorityNotebook).Write(ctx, mqtt.Note{Key: b.Name(), Value: record}); err != nil {
		b.log.Warn("cannot store whether the bridge has a priority queue", "err", err)
	}
}

// beginPriorityReload keeps the priority bridge from taking the end of the shared connection for an outage.
func (b *Bridge) beginPriorityReload() {
	high := b.priority.bridge.Load()
	if high == nil {
		return
	}
	high.mu.Lock()
	c := high.forwarder
	high.mu.Unlock()
	if c != nil {
		c.queue.beginReload()
	}
}

// stopPriority stops the priority bridge, and deletes its record if it gets no more messages and both queues are empty.
// Until then, the main queue may hold a retained value that a later one has overtaken.
func (b *Bridge) stopPriority() {
	high := b.priority.bridge.Swap(nil)
	if high == nil {
		return
	}
	_ = high.Stop() // it never fails
	main, isLoaded := b.collector.Session()
	isNeeded := wakeup.IsClosed(b.collector.Stopping()) && hasPriorityTopics(b.Options().Target)
	if s := high.Status(); isLoaded && !isNeeded && s.Waiting+s.Refused+main.Queued+main.Inflight == 0 {
		b.recordPriority(nil)
	}
}
