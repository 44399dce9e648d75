package mqtt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// A collector is an internal durable consumer: a session that belongs to the embedding program. Bridges and
// the rule engine are built on it. Its queue, in-flight window, persistence and statistics are those of any
// other session, and the program consumes it as an MQTT 5.0 client over an in-memory connection. The
// differences are:
//
//   - A route lists collectors apart from other receivers. They get a copy of the publication whose first
//     User Property holds metadata about the publisher (collector_messages.go).
//   - QoS 0 is upgraded to QoS 1, in a commit that the publisher does not wait for.
//   - Skip and Choose can filter and transform a message before it is stored. collector_plan.go caches those
//     callbacks per route.
//   - While its queue is empty, a collector can republish inside the publisher's commit instead of queuing
//     the message (collector_republish.go).
//   - It can leave a message in the queue, and go on with later ones (collector_deferral.go).
//
// This file has the options and the life cycle, and collector_limits.go decides when the queue is full.

// CollectorPrefix is the prefix of collectors' ClientIDs. No client may connect with
// such an ID.
const CollectorPrefix = "linnet:"

// errCollectorExists is returned by AddCollector for a ClientID that is in use.
var errCollectorExists = errors.New("mqtt: a collector with this client ID already exists")

// errOrphanedQueue refuses a packet on behalf of an orphaned session; see session.isOrphaned.
var errOrphanedQueue = errors.New("mqtt: the session is a leftover queue, which cannot subscribe or publish")

// CollectorOptions specify which messages a Collector receives, and the limits of its queue. For every field
// except Filters, the zero value selects the default.
type CollectorOptions struct {
	// Filters select the messages to receive. Shared subscriptions are not allowed. Retained messages are
	// delivered when a filter is first added. The collector does not receive what it publishes itself.
	Filters []string
	// Outcomes, if not 0, makes the collector receive what becomes of the QoS 1 and 2 messages that match Filters,
	// instead of the messages themselves; see [Outcomes]. Choose may then run on any goroutine. Skip, Shortcut and
	// TransientQoS0 do not apply. It cannot be combined with RejectPublish.
	Outcomes Outcomes
	// Observers are the ClientIDs that do not count as receivers for Outcomes, such as that of a monitor. They have no
	// outcomes, and a message that only they get has the reason "no_subscriber".
	Observers []string
	// ToBroker means that the messages go to another MQTT broker, so that they have outcomes like those of a client. A
	// PUBACK gives the reason "bridged". One with the Reason Code 0x10 gives "expired": the message was not passed on.
	ToBroker bool
	// RetainedOnce keeps a new filter from delivering the retained messages that an earlier filter has delivered.
	RetainedOnce bool
	// MaximumMessages and MaximumBytes limit the queue. By default, only its space does; see Capabilities.GuaranteedQueueBytes.
	// Without a Store the queue is in memory.
	MaximumMessages int
	MaximumBytes    int64
	// QueuePolicy specifies what a full queue does: DropNewest, DropOldest or RejectPublish. With a limit or with Outcomes,
	// the default is DropNewest. Otherwise it is RejectPublish, and the queue takes no QoS 0 messages above half of its space.
	// Messages that Choose or Skip would leave out are rejected too.
	QueuePolicy QueuePolicy
	// Postpone, if not nil, returns the ClientID of another collector, or "". That collector gets the messages instead,
	// unchanged, while undecided is true, and then until its queue is empty. It must not block.
	Postpone func() (clientID string, undecided bool)
	// TransientQoS0 means that messages published at QoS 0 are neither queued nor acknowledged. By default
	// they are as safe as QoS 1 messages once the server has received them.
	TransientQoS0 bool
	// Choose, if not nil, is called for each message that matches Filters, before it is stored. The collector
	// receives one message for each payload that Choose returns, so it can drop, pass, transform or split the
	// message. It runs on the publisher's goroutine and may be called concurrently. The packet must not be
	// kept or modified, and has a Message Expiry Interval only if it is retained. With Choose, stored
	// retained messages are not delivered for new filters.
	Choose func(pk *packets.Publish, about *Collected) [][]byte
	// Shortcut, if not nil, lets a program that publishes one message for each message received bypass the
	// queue. While the collector's queue is empty, it is called with each payload that Choose returned, and
	// may call publish. That message is published in the collector's name, in the same commit as the message
	// it was derived from. If Shortcut returns false, as it should when publish fails, the message is queued
	// as usual. Neither packet may be kept. QoS 2 messages, and messages published by collectors, always go
	// through the queue.
	Shortcut func(pk *packets.Publish, about *Collected, publish func(*packets.Publish) error) (done bool)
	// Skip, if not nil, is called for each message that matches Filters, including retained ones, before it
	// is stored. If it returns true, the collector does not receive the message. It must not block or call
	// the server, and must not keep or modify the packet.
	Skip func(pk *packets.Publish, about *Collected) bool
	// Retries, if not nil, reports whether the program republishes a message that the server has rejected
	// with this packets.Code. Such a rejection is not counted as a dropped message. It must not block.
	Retries func(code error) bool
}

// Check validates the options as AddCollector and SetOptions do.
func (o *CollectorOptions) Check() error {
	for _, filter := range o.Filters {
		if err := topics.ValidFilter(filter); err != nil {
			return fmt.Errorf("filter %q: %w", filter, err)
		}
		if _, _, shared := topics.SplitShare(filter); shared {
			return fmt.Errorf("filter %q: a collector cannot join a shared subscription", filter)
		}
	}
	switch {
	case o.MaximumMessages < 0 || o.MaximumBytes < 0:
		return errors.New("MaximumMessages and MaximumBytes must not be negative")
	case o.Outcomes != 0 && o.QueuePolicy == RejectPublish:
		return errors.New("an outcome cannot be rejected; use DropNewest or DropOldest")
	case o.QueuePolicy != DefaultQueuePolicy && o.QueuePolicy != DropNewest && o.QueuePolicy != DropOldest && o.QueuePolicy != RejectPublish:
		return fmt.Errorf("invalid QueuePolicy %d; use DropNewest, DropOldest or RejectPublish", o.QueuePolicy)
	}
	return nil
}

func (o CollectorOptions) withDefaults() (CollectorOptions, error) {
	o.Filters, o.Observers = slices.Clone(o.Filters), slices.Clone(o.Observers)
	return o, o.Check()
}

// Collector is an internal durable consumer: a session owned by the program itself, for receiving messages
// that must not be lost. They stay in the session's queue until they are acknowledged. The program talks MQTT
// 5.0 to it over an in-memory connection.
//
// ACLs do not apply to it, and hooks see only what it publishes. The first User Property of each PUBLISH that
// it receives holds metadata, which TakeCollected extracts.
type Collector struct{ *collectorState }

// collectorState is the state that belongs to a collector's ClientID. Like the session, it may outlive the
// Collector returned by AddCollector, and is then inherited by the next one.
type collectorState struct {
	server   *Server
	clientID string
	owner    atomic.Pointer[Collector]        // the handle from the last AddCollector; written under collectors.mu
	options  atomic.Pointer[CollectorOptions] // nil if not added yet, or removed; written under collectors.mu
	toBroker atomic.Bool                      // ToBroker of the latest options; the queue of a removed collector still has outcomes
	dropped  losses
	repeats  repeats
	latest   atomic.Pointer[Client] // the connection from the last call to Connect

	groupQueue atomic.Pointer[groupQueue] // nil unless the session is the queue of a consumer group
	deferral   atomic.Pointer[Deferral]   // see session.deferral
	orphaned   atomic.Int64               // its part of collectors.orphaned

	deadLetterBytes             atomic.Int64 // see SetDeadLetterBytes
	messageReserve, byteReserve reserve

	subscribing sync.Mutex // held while subscriptions change; taken before all other locks

	covered atomic.Pointer[[]string] // the filters whose retained messages new subscriptions omit; see RetainedOnce

	timestampMu   sync.Mutex // a leaf lock
	lastTimestamp time.Time  // of the last message that the collector published
}

// collectors holds the collectors that have a session or will have one, by ClientID.
type collectors struct {
	server *Server
	mu     sync.Mutex // a leaf lock
	byID   map[string]*Collector

	epoch  atomic.Uint64 // incremented after any collector's options change
	memory atomic.Int64  // see Server.CountMemory

	orphaned atomic.Int64 // the part of stats.spilled that is in orphaned sessions
}

// get returns the collector that owns the session with this ClientID, creating its state if needed.
// It returns nil for an ordinary client's ID.
func (cs *collectors) get(clientID string) *Collector {
	if !strings.HasPrefix(clientID, CollectorPrefix) {
		return nil
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.getLocked(clientID)
}

// getLocked implements get. collectors.mu is held.
func (cs *collectors) getLocked(clientID string) *Collector {
	c := cs.byID[clientID]
	if c == nil {
		c = &Collector{&collectorState{server: cs.server, clientID: clientID}}
		if cs.byID == nil {
			cs.byID = make(map[string]*Collector)
		}
		cs.byID[clientID] = c
	}
	return c
}

// claim returns a new handle for a ClientID, or nil if the ID is in use.
func (cs *collectors) claim(clientID string, o *CollectorOptions) *Collector {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c := &Collector{cs.getLocked(clientID).collectorState}
	if !c.options.CompareAndSwap(nil, o) {
		return nil
	}
	c.owner.Store(c)
	c.toBroker.Store(o.ToBroker)
	if o.Outcomes != 0 {
		cs.indexOutcomes()
	}
	return c
}

// isRemoved reports whether Remove was called on this handle, even if its ClientID is in use again.
func (c *Collector) isRemoved() bool { return c.owner.Load() != c || c.options.Load() == nil }

// replaceOptions installs o, which may be nil. It returns false if the handle was removed.
func (c *Collector) replaceOptions(o *CollectorOptions) bool {
	cs := &c.server.collectors
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.isRemoved() {
		return false
	}
	old := c.options.Swap(o)
	if o != nil {
		c.toBroker.Store(o.ToBroker)
	}
	if old.Outcomes != 0 || (o != nil && o.Outcomes != 0) {
		cs.indexOutcomes()
	}
	cs.epoch.Add(1)
	return true
}

// AddCollector adds a collector. Its ClientID must begin with CollectorPrefix. A collector added before Serve
// resumes its queue from the Store and misses no message. If a stored collector has not been added by then,
// its queue is kept but receives nothing new.
func (s *Server) AddCollector(clientID string, o CollectorOptions) (*Collector, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("collector %q: %w", clientID, err)
	}
	if !strings.HasPrefix(clientID, CollectorPrefix) || !validIdentifier(clientID) {
		return nil, fmt.Errorf("collector %q: the client ID must be a valid string that starts with %s", clientID, CollectorPrefix)
	}
	c := s.collectors.claim(clientID, &o)
	if c == nil {
		return nil, fmt.Errorf("collector %q: %w", clientID, errCollectorExists)
	}
	s.collectors.epoch.Add(1)
	s.mu.Lock()
	if now := s.hooks.Load(); !now.selective { // from now on, some hooks do not apply to every client
		next := *now
		s.installHooks(&next)
	}
	serves := s.state == stateServing
	s.mu.Unlock()
	if serves {
		c.start()
	}
	return c, nil
}

// start creates the session, if needed, and its subscriptions.
func (c *Collector) start() {
	s := c.server
	sess := s.registry.find(c.clientID)
	if sess == nil {
		sess = s.newInternalSession(c.clientID)
	}
	if sess != nil {
		c.subscribe(sess)
	}
}

// newInternalSession creates a session that never expires, or returns the one that was created concurrently.
func (s *Server) newInternalSession(clientID string) *session {
	var b *backlog
	if s.options.Store != nil {
		b = newBacklog(s.lastSessionID.Add(1))
	}
	sess := s.restoreOffline(&StoredClient{ClientID: clientID, Version: packets.V5, SessionExpiryInterval: expiryNever}, b, false)
	if sess == nil {
		return s.registry.find(clientID)
	}
	sess.mu.Lock()
	defer sess.unlock()
	sess.save(nil)
	return sess
}

// subscribe reconciles the session's subscriptions with the configured filters. If a write to the store
// fails, storeRepair.rewriteAll repeats it.
func (c *Collector) subscribe(sess *session) { c.reconcile(sess, false) }

// ResendRetained delivers the retained messages that match the filters again, as when they were first added.
func (c *Collector) ResendRetained() {
	if sess := c.server.registry.find(c.clientID); sess != nil && !c.isRemoved() {
		c.reconcile(sess, true)
	}
}

// reconcile implements subscribe. With renew, it also repeats the existing subscriptions.
func (c *Collector) reconcile(sess *session, renew bool) {
	c.subscribing.Lock()
	defer c.subscribing.Unlock()
	var wanted []string
	var retainHandling byte
	var once bool
	if o := c.options.Load(); o != nil && o.Outcomes == 0 {
		wanted, once = o.Filters, o.RetainedOnce && !renew
		if o.Choose != nil {
			retainHandling = 2
		}
	}
	had := make(map[string]bool)
	sess.mu.Lock()
	sess.subscriptions.all(func(sub *subscription) { had[sub.filter] = true })
	sess.countOrphaned()
	switch {
	case !once:
		c.covered.Store(nil)
	case len(sess.cursors) == 0: // these filters have delivered all their retained messages
		c.covered.Store(new(slices.Collect(maps.Keys(had))))
	case slices.ContainsFunc(wanted, func(filter string) bool { return !had[filter] }): // it may have been removed in between
		c.covered.Store(nil)
	}
	sess.unlock()
	for _, filter := range wanted {
		if renew || !had[filter] {
			had[filter] = true
			wanted := packets.Subscription{Filter: filter, QoS: 1, NoLocal: true, RetainHandling: retainHandling} // No Local: skip what it published itself
			c.server.subscribe(sess, newSubscription(wanted, 1, nil), nil)
		}
	}
	for filter := range had { // remove last, leaving no gap: a new filter may match the same messages
		if !slices.Contains(wanted, filter) {
			c.server.unsubscribe(sess, filter, nil)
		}
	}
	sess.sendWaiting()
}

// isCovered reports whether an earlier filter has delivered a topic's retained message.
func (c *Collector) isCovered(topic string) bool {
	filters := c.covered.Load()
	return filters != nil && slices.ContainsFunc(*filters, func(filter string) bool { return topics.Match(filter, topic) })
}

func validIdentifier(clientID string) bool {
	_, err := (&packets.Connect{Version: packets.V5, ClientID: clientID}).Append(nil, packets.V5)
	return err == nil
}

// SetOptions replaces the filters, callbacks and queue limits. Messages that are already queued stay.
func (c *Collector) SetOptions(o CollectorOptions) error {
	o, err := o.withDefaults()
	if err != nil {
		return fmt.Errorf("collector %q: %w", c.clientID, err)
	}
	if !c.replaceOptions(&o) {
		return fmt.Errorf("collector %q has been removed", c.clientID)
	}
	if sess := c.server.registry.find(c.clientID); sess != nil {
		c.subscribe(sess)
	}
	return nil
}

// any reports whether there is a collector, or ever was one.
func (cs *collectors) any() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byID != nil
}

// find is like get, but creates nothing.
func (cs *collectors) find(clientID string) *Collector {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byID[clientID]
}

// checkAttach refuses a collector's connection unless it is the latest one. The caller holds the registry's lock, so that an
// earlier connection cannot take over a later one, and Remove finds any session that is created.
func (cs *collectors) checkAttach(c *Client) error {
	if !c.isCollector {
		return nil
	}
	switch collector := cs.find(c.clientID); {
	case collector == nil || collector.options.Load() == nil:
		return protocolErrorf(packets.ErrClientIdentifierNotValid, "the collector was removed")
	case collector.latest.Load() != c:
		return protocolErrorf(packets.ErrSessionTakenOver, "replaced by a newer connection of the collector")
	}
	return nil
}

func (cs *collectors) all() []*Collector {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Collect(maps.Values(cs.byID))
}

// isOrphaned reports whether the session is that of a collector that has not been added, or was removed.
func (s *session) isOrphaned() bool { return s.collector != nil && s.collector.options.Load() == nil }

// countOrphaned keeps the stored queue of an orphaned session out of Capabilities.MaximumQueuedMessages. Nobody drains
// it, so it would take room from the clients permanently. s.mu is held.
func (s *session) countOrphaned() {
	if s.collector == nil || s.backlog == nil {
		return
	}
	var n int64
	if s.isOrphaned() && s.groupQueue() == nil { // a consumer group's queue is left out already
		n = int64(s.backlog.spilled)
	}
	if before := s.collector.orphaned.Swap(n); before != n {
		s.server.collectors.orphaned.Add(n - before)
	}
}

// countDropped counts a dropped message; c may be nil.
func (c *Collector) countDropped(reason DropReason) {
	if c != nil {
		c.dropped[reason].Add(1)
	}
}

// retries reports whether the session belongs to a collector that republishes messages rejected with this
// code; s may be nil.
func (s *session) retries(code packets.Code) bool {
	if s == nil || s.collector == nil {
		return false
	}
	o := s.collector.options.Load()
	return o != nil && o.Retries != nil && o.Retries(code)
}

// ClientID returns the collector's ClientID.
func (c *Collector) ClientID() string { return c.clientID }

// Session describes the collector's session; ok is false if there is none, which can happen before Serve.
func (c *Collector) Session() (info SessionInfo, ok bool) { return c.server.loadedSession(c.clientID) }

// Dropped returns the number of messages dropped for the collector since the server was created, by reason.
func (c *Collector) Dropped() map[string]int64 {
	if dropped := c.dropped.now().ByReason(); dropped != nil {
		return dropped
	}
	return map[string]int64{}
}

// Connect returns a connection to the session, on which the program sends an MQTT 5.0 CONNECT and then acts
// as a client. The ClientID, Session Expiry Interval and Keep Alive of that CONNECT are ignored. Clean Start
// only discards the QoS 2 packet identifiers that still await a PUBREL; a program that does not persist its
// packet identifiers sets it on its first connection. A new connection replaces the previous one. Connect
// blocks until the server is serving, and returns ErrServerClosed once it is stopping.
func (c *Collector) Connect(ctx context.Context) (net.Conn, error) {
	s := c.server
	select {
	case <-s.serving:
	case <-s.stopping:
		return nil, ErrServerClosed
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if c.isRemoved() {
		return nil, fmt.Errorf("connect collector %q: the collector has been removed", c.clientID)
	}
	ours, theirs := net.Pipe()
	cl := s.newClient(theirs, localRemote)
	cl.clientID, cl.isCollector, cl.inline = c.clientID, true, true
	c.latest.Store(cl)
	err := s.track(cl)
	if err == nil && !s.spawn(func() { s.newInbound(cl).serve() }) {
		s.untrack(cl)
		err = ErrServerClosed
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("connect collector %q: %w", c.clientID, err), ours.Close(), theirs.Close())
	}
	return ours, nil
}

// update calls f with the session's lock, unless the connection has ended.
func (d *Deferral) update(f func(*session)) {
	if d.client == nil {
		return
	}
	if s := d.client.session.Load(); s != nil {
		s.mu.Lock()
		defer s.unlock()
		if s.client == d.client {
			f(s)
		}
	}
}

// connectCollector handles the CONNECT of a collector, which needs no authentication.
func (in *inbound) connectCollector(pk *packets.Connect) error {
	c := in.client
	if pk.Version != packets.V5 || pk.WillFlag {
		return protocolErrorf(packets.ErrProtocolError, "a collector must use MQTT 5.0 and cannot have a Will")
	}
	fresh := pk.CleanStart
	pk.CleanStart, c.cleanStart, c.keepAlive = false, false, 0
	if c.receiveMaximum = pk.Properties.ReceiveMaximum; c.receiveMaximum == 0 {
		c.receiveMaximum = packetIDCount
	}
	if err := in.establishSession(pk, nil, nil); err != nil {
		return err
	}
	in.self.collector.subscribe(in.self) // the session may be new, if the previous one was deleted
	if fresh {
		in.discardReceived()
	}
	return nil
}

// discardReceived discards the incoming QoS 2 flows that await PUBREL. Otherwise a new message that reuses
// one of their packet identifiers would be treated as a duplicate.
func (in *inbound) discardReceived() {
	sess := in.session()
	sess.mu.Lock()
	left := slices.Collect(maps.Keys(sess.qos2.received))
	clear(sess.qos2.received)
	sess.unlock()
	for _, id := range left {
		in.deleteReceived(id)
	}
	in.commitRemaining()
}

// Stopping returns a channel that is closed when the server starts to shut down. With a Store, the program
// then has half a second to send its acknowledgements and a DISCONNECT; without one, it has until Shutdown
// times out.
func (c *Collector) Stopping() <-chan struct{} { return c.server.stopping }

// Remove removes the collector, which then receives no more messages. Queued messages stay in its session
// until AddCollector resumes it or DeleteSession deletes it. A session with an empty queue is deleted
// immediately. Afterward, calls on c have no effect, even on a later collector with the same ClientID.
func (c *Collector) Remove() {
	if !c.replaceOptions(nil) {
		return
	}
	c.retire()
	hasSession := c.server.registry.find(c.clientID) != nil
	cs := &c.server.collectors
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.owner.Load() == c { // otherwise its ClientID is in use again
		if c.latest.Store(nil); !hasSession {
			delete(cs.byID, c.clientID)
		}
	}
}

// startAll subscribes the added collectors before the first message arrives, and unsubscribes those
// that exist only in the store.
func (cs *collectors) startAll() {
	for _, c := range cs.all() {
		if c.options.Load() != nil {
			c.start()
		} else {
			c.retire()
		}
	}
}

// retire removes the collector's subscriptions, and its session if the queue is empty.
func (c *Collector) retire() {
	s := c.server
	sess := s.registry.find(c.clientID)
	if sess == nil {
		return
	}
	if c := sess.current(); c != nil {
		c.stop(administrative(packets.ErrAdministrativeAction, "the collector was removed"))
	}
	c.subscribe(sess)
	sess.mu.Lock()
	err := sess.openQueueLocked()
	pending, bytes := sess.queued()+int(sess.window.used)+sess.groupQueue().heldCount(), sess.queuedBytes()
	sess.unlock()
	if pending == 0 && err == nil {
		_, _ = s.deleteSessionOf(c.clientID) // fails only if it was deleted concurrently
		return
	}
	if strings.HasPrefix(c.clientID, ConsumerGroupPrefix) {
		s.log.Warn("messages queued for a consumer group that is no longer declared; declare it again with the same filter, or delete its session to discard them",
			"client_id", c.clientID, "messages", pending, "bytes", bytes)
		return
	}
	s.log.Warn("messages queued for a bridge, rule or other receiver that is no longer configured; restore it, or export the messages and delete its session",
		"client_id", c.clientID, "messages", pending, "bytes", bytes)
}
