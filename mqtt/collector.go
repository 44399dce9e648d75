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

// CollectorPrefix is the prefix of collectors' ClientIDs. No client may connect with
// such an ID.
const CollectorPrefix = "linnet:"

// ErrCollectorExists is returned by AddCollector for a ClientID that is in use.
var ErrCollectorExists = errors.New("mqtt: there is a collector with this client identifier")

// CollectorOptions say what a Collector gets and what may wait for it. The zero value of
// every field but Filters means its default.
type CollectorOptions struct {
	// Filters select the messages that it gets; none may be shared. Retained messages
	// are delivered when a filter is new. What it publishes itself does not come back.
	Filters []string
	// MaximumMessages and MaximumBytes bound the queue; default 1,000,000 messages and
	// 1 GiB. Without a Store the queue is in memory.
	MaximumMessages int
	MaximumBytes    int64
	// QueuePolicy says what happens at those bounds: DropNewest, DropOldest, or
	// RejectPublish, which refuses publishes that the collector cannot take.
	QueuePolicy QueuePolicy
	// TransientQoS0 means that messages published at QoS 0 are neither queued nor
	// acknowledged. By default they are as safe as those of QoS 1 once the server has them.
	TransientQoS0 bool
	// Choose, if it is not nil, is asked about each message that Filters match, before it is
	// stored. It returns the payloads with which the collector gets the message: none, its own,
	// or others, for each of which it gets a message. Publishers wait for it, several at a
	// time. The packet must not be kept or changed; it has a Message Expiry Interval only if it is
	// retained. With Choose, retained messages are not
	// delivered.
	Choose func(pk *packets.Publish, about *Collected) [][]byte
	// Shortcut, if it is not nil, lets a program that publishes one message for each it gets bypass
	// the queue. While nothing is queued for the collector, it is called with what Choose has chosen,
	// and may call publish: that message comes from the collector, and is stored together with the one
	// it was derived from. If it returns false, as it should when publish refuses, the collector gets
	// its message as usual. Neither packet may be kept. Messages of QoS 2, and those of collectors,
	// always go through the queue.
	Shortcut func(pk *packets.Publish, about *Collected, publish func(*packets.Publish) error) (done bool)
	// Skip, if it is not nil, is asked about each message that Filters match, retained ones too,
	// before it is stored. The collector does not get those for which it returns true. It must not
	// block or call the server; the packet must not be kept or changed.
	Skip func(pk *packets.Publish, about *Collected) bool
	// Retries, if it is not nil, reports whether the program publishes a message again after the server has
	// refused it with this packets.Code. Such a refusal does not count as a dropped message. It must not block.
	Retries func(code error) bool
}

// Check returns the error with which a Collector would refuse the options.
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
	case o.QueuePolicy != DropNewest && o.QueuePolicy != DropOldest && o.QueuePolicy != RejectPublish:
		return fmt.Errorf("QueuePolicy is %d, want DropNewest, DropOldest or RejectPublish", o.QueuePolicy)
	}
	return nil
}

func (o CollectorOptions) withDefaults() (CollectorOptions, error) {
	o.Filters = slices.Clone(o.Filters)
	setDefault(&o.MaximumMessages, 1_000_000)
	setDefault(&o.MaximumBytes, 1<<30)
	return o, o.Check()
}

// Collector is a durable session owned by the program itself, through which it
// receives messages that must not be lost: they wait in the session's queue until they
// are acknowledged. The program speaks MQTT 5.0 with it, over an in-memory connection.
//
// No access rule applies to it, and hooks see nothing of it but what it publishes. Each
// PUBLISH that it gets begins with a User Property that TakeCollected reads.
type Collector struct{ *collectorState }

// collectorState is what belongs to a collector's ClientID. It may outlive the Collector that
// AddCollector has returned, as the session does, and is then shared with the next one.
type collectorState struct {
	server   *Server
	clientID string
	owner    atomic.Pointer[Collector]        // from the last AddCollector; written under collectors.mu
	options  atomic.Pointer[CollectorOptions] // nil: the program does not want it, or not any more; written likewise
	dropped  losses
	latest   atomic.Pointer[Client] // the connection that was asked for last

	subscribing sync.Mutex // held while subscriptions change; taken before all others

	timestampMu   sync.Mutex // a leaf
	lastTimestamp time.Time  // of the last message that it has published
}

// collectors holds the collectors that have a session or will have one, by ClientID.
type collectors struct {
	mu   sync.Mutex // a leaf
	byID map[string]*Collector

	epoch  atomic.Uint64 // grows after the options of one have changed
	memory atomic.Int64  // see Server.CountMemory
}

// collectorOf returns the collector that a session with this ClientID belongs to, nil
// if it is a client's.
func (s *Server) collectorOf(clientID string) *Collector {
	if !strings.HasPrefix(clientID, CollectorPrefix) {
		return nil
	}
	s.collectors.mu.Lock()
	defer s.collectors.mu.Unlock()
	return s.collectorOfLocked(clientID)
}

// collectorOfLocked needs collectors.mu.
func (s *Server) collectorOfLocked(clientID string) *Collector {
	cs := &s.collectors
	c := cs.byID[clientID]
	if c == nil {
		c = &Collector{&collectorState{server: s, clientID: clientID}}
		if cs.byID == nil {
			cs.byID = make(map[string]*Collector)
		}
		cs.byID[clientID] = c
	}
	return c
}

// claimCollector returns a new handle for a ClientID, or nil if another one has it.
func (s *Server) claimCollector(clientID string, o *CollectorOptions) *Collector {
	s.collectors.mu.Lock()
	defer s.collectors.mu.Unlock()
	c := &Collector{s.collectorOfLocked(clientID).collectorState}
	if !c.options.CompareAndSwap(nil, o) {
		return nil
	}
	c.owner.Store(c)
	return c
}

// isRemoved reports whether Remove was called on this handle, even if its ClientID is in use again.
func (c *Collector) isRemoved() bool { return c.owner.Load() != c || c.options.Load() == nil }

// replaceOptions installs options, or none, unless the handle was removed.
func (c *Collector) replaceOptions(o *CollectorOptions) bool {
	cs := &c.server.collectors
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if c.isRemoved() {
		return false
	}
	c.options.Store(o)
	cs.epoch.Add(1)
	return true
}

// AddCollector adds a session of the program's own. Its ClientID begins with
// CollectorPrefix. One that is added before Serve resumes with what it had in the Store,
// and gets what is published from the first message on; the queue of one that was not
// added by then is kept, but gets nothing new.
func (s *Server) AddCollector(clientID string, o CollectorOptions) (*Collector, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("collector %q: %w", clientID, err)
	}
	if !strings.HasPrefix(clientID, CollectorPrefix) || !validIdentifier(clientID) {
		return nil, fmt.Errorf("collector %q: its ClientID must be valid text and begin with %s", clientID, CollectorPrefix)
	}
	if strings.HasPrefix(clientID, MemberPrefix) {
		return nil, fmt.Errorf("collector %q: ClientIDs that begin with %s are for members", clientID, MemberPrefix)
	}
	c := s.claimCollector(clientID, &o)
	if c == nil {
		return nil, fmt.Errorf("collector %q: %w", clientID, ErrCollectorExists)
	}
	s.collectors.epoch.Add(1)
	s.mu.Lock()
	if now := s.hooks.Load(); !now.selective { // from now on, some hooks do not apply to everybody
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

// start makes the session, if there is none, and its subscriptions.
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

// newInternalSession makes a session that never expires, unless somebody else has just made it.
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

// subscribe reconciles the subscriptions with those wanted. What the store does not take
// is written again by repairStore.
func (c *Collector) subscribe(sess *session) {
	c.subscribing.Lock()
	defer c.subscribing.Unlock()
	var wanted []string
	var retainHandling byte
	if o := c.options.Load(); o != nil {
		wanted = o.Filters
		if o.Choose != nil {
			retainHandling = 2
		}
	}
	had := make(map[string]bool)
	sess.mu.Lock()
	sess.subscriptions.all(func(sub *subscription) { had[sub.filter] = true })
	sess.unlock()
	for _, filter := range wanted {
		if !had[filter] {
			had[filter] = true
			wanted := packets.Subscription{Filter: filter, QoS: 1, NoLocal: true, RetainHandling: retainHandling} // not what it brought itself
			c.server.subscribe(sess, newSubscription(wanted, 1, nil), nil)
		}
	}
	for filter := range had { // last: a new filter may match the same messages
		if !slices.Contains(wanted, filter) {
			c.server.unsubscribe(sess, filter, nil)
		}
	}
	sess.sendWaiting()
}

func validIdentifier(clientID string) bool {
	_, err := (&packets.Connect{Version: packets.V5, ClientID: clientID}).Append(nil, packets.V5)
	return err == nil
}

// SetOptions changes what it gets from now on, and its queue limits. Messages already queued stay.
func (c *Collector) SetOptions(o CollectorOptions) error {
	o, err := o.withDefaults()
	if err != nil {
		return fmt.Errorf("collector %q: %w", c.clientID, err)
	}
	if !c.replaceOptions(&o) {
		return fmt.Errorf("collector %q: it was removed", c.clientID)
	}
	if sess := c.server.registry.find(c.clientID); sess != nil {
		c.subscribe(sess)
	}
	return nil
}

// any reports whether there is one, or has been.
func (cs *collectors) any() bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byID != nil
}

// find is like Server.collectorOf, but creates nothing.
func (cs *collectors) find(clientID string) *Collector {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.byID[clientID]
}

// isRegistered reports whether the program has a collector with a ClientID.
func (cs *collectors) isRegistered(clientID string) bool {
	c := cs.find(clientID)
	return c != nil && c.options.Load() != nil
}

func (cs *collectors) all() []*Collector {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Collect(maps.Values(cs.byID))
}

// countDropped counts a message that was lost; c may be nil.
func (c *Collector) countDropped(reason DropReason) {
	if c != nil {
		c.dropped[reason].Add(1)
	}
}

// retries reports whether the session belongs to a collector that publishes a message again after this
// refusal; s may be nil.
func (s *session) retries(code packets.Code) bool {
	if s == nil || s.collector == nil {
		return false
	}
	o := s.collector.options.Load()
	return o != nil && o.Retries != nil && o.Retries(code)
}

// ClientID returns its ClientID.
func (c *Collector) ClientID() string { return c.clientID }

// Session describes its session; ok is false if there is none, which may be so before Serve.
func (c *Collector) Session() (info SessionInfo, ok bool) { return c.server.Session(c.clientID) }

// Dropped counts by reason the messages it lost since the server was made.
func (c *Collector) Dropped() map[string]int64 {
	if dropped := c.dropped.now().ByReason(); dropped != nil {
		return dropped
	}
	return map[string]int64{}
}

// Connect returns a connection to the session, on which the program sends a CONNECT of MQTT
// 5.0 and then acts as a client. Its ClientID, Session Expiry Interval and Keep Alive are
// ignored. Clean Start only ends what an earlier run has sent at QoS 2 without PUBREL: a
// program that does not remember its packet identifiers sets it on its first connection. A
// later connection replaces an earlier one. Connect waits until the server is serving; the
// error is ErrServerClosed once it has stopped.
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
		return nil, fmt.Errorf("connect collector %q: it was removed", c.clientID)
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

// connectCollector is connect for a program's own session, which needs no authorization.
func (in *inbound) connectCollector(pk *packets.Connect) error {
	c := in.client
	if pk.Version != packets.V5 || pk.WillFlag {
		return protocolErrorf(packets.ErrProtocolError, "a collector speaks MQTT 5.0 and has no Will")
	}
	if cs := in.server.collectors.find(c.clientID); cs != nil && cs.latest.Load() != c { // its CONNECT is late
		return protocolErrorf(packets.ErrSessionTakenOver, "a later connection of the collector has taken its place")
	}
	fresh := pk.CleanStart
	pk.CleanStart, c.cleanStart, c.keepAlive = false, false, 0
	if c.receiveMaximum = pk.Properties.ReceiveMaximum; c.receiveMaximum == 0 {
		c.receiveMaximum = packetIDCount
	}
	if err := in.establishSession(pk, nil); err != nil {
		return err
	}
	in.self.collector.subscribe(in.self) // the session may be new: somebody deleted the one before
	if fresh {
		in.discardReceived()
	}
	return nil
}

// discardReceived ends the QoS 2 flows that wait for PUBREL. Otherwise a new message with one of
// their packet identifiers would count as a duplicate.
func (in *inbound) discardReceived() {
	sess := in.session()
	sess.mu.Lock()
	left := slices.Collect(maps.Keys(sess.received))
	sess.unlock()
	for _, id := range left {
		sess.removeReceived(id)
		in.deleteReceived(id)
	}
	in.commitRemaining()
}

// Stopping is closed when the server begins to stop. With a Store the program has half a second
// to acknowledge what it has, and to send a DISCONNECT; otherwise as long as Shutdown may take.
func (c *Collector) Stopping() <-chan struct{} { return c.server.stopping }

// Remove ends the collector: it gets no more messages. Queued ones stay in its session
// until AddCollector resumes it or DeleteSession ends it; a session with an empty
// queue ends now. From then on c has no effect, even on a later collector with its ClientID.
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

// startCollectors ensures that collectors get everything from the first message on, and
// that those left over from an earlier run get nothing.
func (s *Server) startCollectors() {
	for _, c := range s.collectors.all() {
		if c.options.Load() != nil {
			c.start()
		} else {
			c.retire()
		}
	}
}

// retire ends the subscriptions, and the session if nothing waits for it.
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
	if strings.HasPrefix(c.clientID, MemberPrefix) { // the server was a member in an earlier run
		sess.retireMember()
		return
	}
	sess.mu.Lock()
	err := sess.openQueueLocked()
	pending, bytes := sess.queued()+int(sess.window.used), sess.queuedBytes()
	sess.unlock()
	if pending == 0 && err == nil {
		_ = s.DeleteSession(c.clientID) // it is gone if somebody else was faster
		return
	}
	s.log.Warn("messages wait for a bridge that is not configured any more: configure it again, or delete them with its session",
		"client_id", c.clientID, "messages", pending, "bytes", bytes)
}
