package mqtt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/dispatch"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// A consumer group is a shared subscription that has been declared, and so has its own queue. Its promise:
//
//   - It keeps every matching message until a worker has acknowledged it or it is a stored dead letter. Only its limits,
//     the message's expiry and an operator remove one earlier, and that is counted. A message that was published at QoS 0
//     cannot be acknowledged, and is kept until it is sent, unless UpgradeQoS is set.
//   - With an order, the unacknowledged messages of a key are with at most one worker, and no message is sent before the
//     earlier ones of its key are acknowledged or with the same worker.
//   - An outage of the workers' back end, of any length, dead-letters nothing that they do not reject. It is an outage
//     if they acknowledge nothing, or less than half of the messages while several topics fail. Once they are healthy,
//     they are back at their full rate within a few rounds.
//   - A poison message holds up only its own key, as far as the group reads ahead, and Info reports it.
//   - A late acknowledgment completes no other message, until the packet identifiers have wrapped around.
//
// The queue is the session of a collector that never connects, so storage, limits, repair and replication are those of
// any durable session. A message stays in that queue while it is in flight: the worker's session only borrows it, and
// stores nothing. After a crash the queue is therefore complete and in order, and no assignment must be recovered.
//
// The exception is QoS 2, which binds a message to one session [MQTT-4.8.2-4]. Such a message is moved to the worker's
// queue (share_move.go), and moves back if it was not sent, or as a dead letter.
//
// Package internal/dispatch decides which worker gets which message, and tells a poison message from an outage.
//
//	consumers.go              options and life cycle
//	consumers_queue.go        adding messages to the queue, and taking them from it
//	consumers_dispatch.go     running the passes of the scheduler
//	consumers_worker.go       a worker's session: sending, acknowledgments, timeouts
//	consumers_packet_ids.go   keeping a late PUBACK from removing another message
//	consumers_clean_ids.go    the same for workers that start a new session
//	consumers_failing.go      reporting and skipping failing messages
//	consumers_filter.go       keeping the queue when the filter changes
//	consumers_replay.go       appending messages from a history
//	consumers_adopt.go        taking over what subscribers had before the declaration
//	consumers_dead_letter.go  messages that no worker can process
//	consumers_info.go         statistics

// ConsumerGroupPrefix is the prefix of the ClientIDs of the sessions that hold the queues of consumer groups.
const ConsumerGroupPrefix = CollectorPrefix + "consumers:"

// ErrConsumerGroupExists is returned by AddConsumerGroup for a group that is already declared.
var ErrConsumerGroupExists = errors.New("a consumer group with this name and filter already exists")

// ConsumerOrder specifies which messages of a consumer group are delivered in order.
type ConsumerOrder byte

const (
	// Unordered gives each message to any worker that has room.
	Unordered ConsumerOrder = iota
	// OrderByTopic keeps the messages of each topic in order, and with one worker at a time.
	OrderByTopic
	// OrderByClient does the same for the messages of each publisher.
	OrderByClient
)

// String returns "none", "topic" or "client".
func (o ConsumerOrder) String() string {
	return [...]string{"none", "topic", "client", "invalid"}[min(o, OrderByClient+1)]
}

// ConsumerGroupOptions configure a ConsumerGroup. For every field except Filter, the zero value selects the default.
type ConsumerGroupOptions struct {
	// Filter selects the messages. Workers subscribe to $share/NAME/Filter.
	Filter string
	// Tenant, if not empty, is the tenant whose clients are the workers. Filter is then relative to its topics, the
	// queue counts against its quotas, and deleting it removes the group.
	Tenant string
	// Order specifies which messages stay in order. An ordered group delivers at QoS 1 at most.
	Order ConsumerOrder
	// KeepQueue makes the queue belong to the tenant and name alone. SetOptions can then change Filter, and a group that
	// is added with another filter resumes the queue of the earlier one. Queued messages that do not match the new filter
	// are dead-lettered.
	KeepQueue bool
	// UpgradeQoS delivers the messages that were published at QoS 0 at QoS 1, so that they stay queued until a worker has
	// acknowledged them. This departs from section 3.8.4 of MQTT 5.0.
	UpgradeQoS bool
	// MaximumBytes and QueuePolicy are as in CollectorOptions. By default, only its space limits the queue, and publishers
	// are rejected while it is full.
	MaximumBytes int64
	QueuePolicy  QueuePolicy
	// MaximumAge is how long a message may stay queued; by default there is no limit.
	MaximumAge time.Duration
	// AckTimeout is how long one message may be a worker's oldest unacknowledged one. The worker is then disconnected.
	// The default is 30 seconds, and a negative value disables the timeout.
	AckTimeout time.Duration
	// MaximumAttempts is how many workers may disconnect without acknowledging a message before it is dead-lettered;
	// default 5, at least 3. After the first two, an attempt counts only if its worker has acknowledged another message
	// since the last one that counted, so an outage does not use them up. At least two such attempts are made, and 15
	// more if messages have recently failed by chance.
	MaximumAttempts int
	// DeadLetterBlocking makes an ordered group dead-letter a message after MaximumAttempts even if no other message
	// succeeds, so that it cannot block the group. An outage then dead-letters valid messages too, with pauses that double
	// from five seconds to an hour.
	DeadLetterBlocking bool
	// DeadLetter stores messages that a worker has rejected, that are too large for all workers, or that have reached
	// MaximumAttempts. They leave the queue once it returns nil; after an error it is called again. It may block until
	// ctx ends. bridge.DeadLetters provides one. If it is nil, rejected and oversized messages are dropped
	// and counted, and attempts are not limited.
	DeadLetter func(ctx context.Context, letters []DeadLetter) error
}

// Check validates a group's name and options as AddConsumerGroup does.
func (o *ConsumerGroupOptions) Check(name string) error {
	if name == "" || strings.ContainsAny(name, "/+#") || strings.HasPrefix(name, tenantIDPrefix) {
		return errors.New("the name must not be empty, contain /, + or #, or start with @")
	}
	if err := topics.ValidFilter(o.Filter); err != nil {
		return fmt.Errorf("filter %q: %w", o.Filter, err)
	}
	if _, plain, shared := topics.SplitShare(o.Filter); shared {
		return fmt.Errorf("filter %q: leave out the prefix, and use %q", o.Filter, plain)
	}
	switch {
	case o.Order > OrderByClient:
		return fmt.Errorf("invalid Order %d", o.Order)
	case o.MaximumBytes < 0 || o.MaximumAge < 0:
		return errors.New("MaximumBytes and MaximumAge must not be negative")
	case o.MaximumAttempts != 0 && o.MaximumAttempts <= dispatch.FreeAttempts:
		return fmt.Errorf("MaximumAttempts is %d; must be at least %d", o.MaximumAttempts, dispatch.FreeAttempts+1)
	}
	return (&CollectorOptions{QueuePolicy: o.QueuePolicy}).Check()
}

func (o ConsumerGroupOptions) withDefaults() *ConsumerGroupOptions {
	setDefault(&o.AckTimeout, 30*time.Second)
	setDefault(&o.MaximumAttempts, 5)
	return &o
}

func (o *ConsumerGroupOptions) forCollector() CollectorOptions {
	return CollectorOptions{MaximumBytes: o.MaximumBytes, QueuePolicy: o.QueuePolicy}
}

// ConsumerGroup is a shared subscription with its own queue, which keeps messages until a worker has acknowledged
// them, whether or not any worker exists. A message is assigned when a worker has room for it. Workers are ordinary
// clients that subscribe at QoS 1 or 2, and their ACLs apply. Its methods may be called from any goroutine.
type ConsumerGroup struct {
	server    *Server
	name      string
	tenant    *Tenant
	collector atomic.Pointer[Collector] // replaced only by inheritQueue
	options   atomic.Pointer[ConsumerGroupOptions]
	queue     atomic.Pointer[groupQueue] // nil until it is started

	received, completed, redelivered, deadLettered, timeouts, replayed atomic.Int64

	replaying sync.Mutex // held during Replay, and never waited for

	mu      sync.Mutex // held during changes of the life cycle; taken before all other locks
	removed bool
}

// consumerGroups holds the declared groups.
type consumerGroups struct {
	any    atomic.Bool  // a group was added at some time
	queued atomic.Int64 // the messages in their stored queues

	cleanIDs cleanIDs

	mu      sync.Mutex                // a leaf lock
	keys    map[*ConsumerGroup]string // of their shared subscriptions
	started bool
}

// register adds a group, or changes its key. It reports whether the groups have been started.
func (cs *consumerGroups) register(g *ConsumerGroup, key string) (started bool, err error) {
	cs.any.Store(true)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, taken := range cs.keys {
		if taken == key {
			return false, ErrConsumerGroupExists
		}
	}
	if cs.keys == nil {
		cs.keys = make(map[*ConsumerGroup]string)
	}
	cs.keys[g] = key
	return cs.started, nil
}

// AddConsumerGroup declares the shared subscription $share/name/filter as a consumer group. Messages that are queued for
// its subscribers move to the group's queue. The declaration is not stored: add the group before Serve, and it
// resumes its queue from the Store and misses no message. The queue belongs to the tenant, name and filter together,
// unless KeepQueue is set.
//
// The error may match ErrConsumerGroupExists or ErrNoTenant.
func (s *Server) AddConsumerGroup(name string, o ConsumerGroupOptions) (*ConsumerGroup, error) {
	g, err := s.newConsumerGroup(name, o)
	if err != nil {
		return nil, fmt.Errorf("consumer group %q: %w", name, err)
	}
	started, err := s.consumers.register(g, g.key())
	if err != nil {
		g.collector.Load().Remove()
		return nil, fmt.Errorf("consumer group %q: %w", name, err)
	}
	if started {
		g.start()
	}
	return g, nil
}

func (s *Server) newConsumerGroup(name string, o ConsumerGroupOptions) (g *ConsumerGroup, err error) {
	if err := o.Check(name); err != nil {
		return nil, err
	}
	g = &ConsumerGroup{server: s, name: name}
	if o.Tenant != "" {
		if s.tenants != nil {
			g.tenant = s.tenants.Get(o.Tenant)
		}
		if g.tenant == nil || g.tenant.Deleted() {
			return nil, fmt.Errorf("%w: %.100s", ErrNoTenant, o.Tenant)
		}
	}
	g.options.Store(o.withDefaults())
	if err := topics.ValidFilter(g.filter()); err != nil {
		return nil, err
	}
	c, err := s.AddCollector(g.findQueue(), g.options.Load().forCollector())
	g.collector.Store(c)
	if errors.Is(err, errCollectorExists) {
		err = ErrConsumerGroupExists
	}
	return g, err
}

// ConsumerGroups returns the declared groups, sorted by the ClientIDs of their queues.
func (s *Server) ConsumerGroups() []*ConsumerGroup {
	cs := &s.consumers
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.SortedFunc(maps.Keys(cs.keys), func(a, b *ConsumerGroup) int {
		return strings.Compare(a.collector.Load().clientID, b.collector.Load().clientID)
	})
}

// startConsumerGroups starts the groups once the store is loaded, and before any session ends and reassigns its messages.
func (s *Server) startConsumerGroups() {
	s.consumers.mu.Lock()
	started := s.consumers.started
	s.consumers.started = true
	s.consumers.mu.Unlock()
	if started {
		return
	}
	for _, g := range s.ConsumerGroups() {
		g.inheritQueue()
		g.start()
	}
}

// Name returns the name that the group was added with.
func (g *ConsumerGroup) Name() string { return g.name }

// key returns the key of the group's shared subscription; see session.scoped.
func (g *ConsumerGroup) key() string { return g.tenant.ID() + g.filter() }

// start attaches the group to its session, which it creates if necessary, and to its shared subscription.
func (g *ConsumerGroup) start() {
	g.mu.Lock()
	s, c := g.server, g.collector.Load()
	var sess *session
	for !g.removed && sess == nil { // an operator may delete the session at any time
		c.start()
		sess = s.registry.find(c.clientID)
	}
	if sess != nil {
		g.attach(sess)
	}
	g.mu.Unlock()
	switch {
	case sess == nil:
	case g.tenant.Deleted():
		g.Remove()
	case sess.hasEnded():
		g.queue.Load().sessionEnded()
	}
}

// attach makes a session the group's queue. g.mu is held.
func (g *ConsumerGroup) attach(sess *session) {
	s, q := g.server, sess.groupQueue()
	if q == nil {
		q = newGroupQueue(sess)
	}
	q.options.Store(g.options.Load())
	q.group.Store(g)
	g.queue.Store(q)
	share, first := s.shares.declare(g.key(), q, func() *shareGroup { return s.newShareGroup(g.filter()) })
	if first {
		s.index.Put(share.filter, share.key, share.entry)
	}
	for _, sub := range share.subscribers.all() {
		if sub.qos == 0 && s.limitedWarnings.allows() {
			s.log.Warn("a subscriber of a consumer group gets no messages until it subscribes at QoS 1", "client_id", sub.session.clientID, "filter", g.filter())
		}
	}
	q.findWorkers()
}

// SetOptions replaces the options. Tenant must stay the same, and so must Filter without KeepQueue. The limits also apply
// to the messages that are already queued, and a new Order to those that no worker has been considered for. For a new
// Filter, the error may match ErrConsumerGroupExists or ErrConsumerQueueExists.
func (g *ConsumerGroup) SetOptions(o ConsumerGroupOptions) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	old, next, err := g.options.Load(), o.withDefaults(), o.Check(g.name)
	switch {
	case err != nil:
	case g.removed:
		err = errGroupRemoved
	case o.Tenant != old.Tenant, o.Filter != old.Filter && !o.KeepQueue:
		err = errors.New("its filter and tenant cannot change; add another group")
	case o.Filter != old.Filter:
		err = g.changeFilter(next)
	}
	if err == nil {
		err = g.collector.Load().SetOptions(next.forCollector())
	}
	if err != nil {
		return fmt.Errorf("consumer group %q: %w", g.name, err)
	}
	g.options.Store(next)
	if q := g.queue.Load(); q != nil {
		q.options.Store(next)
		q.findWorkers()
	}
	return nil
}

// Remove makes the group an ordinary shared subscription again. Queued messages stay in its session, undelivered,
// until AddConsumerGroup resumes it or DeleteSession deletes it. A session with an empty queue is deleted immediately.
func (g *ConsumerGroup) Remove() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.removed {
		return
	}
	g.removed = true
	s := g.server
	s.consumers.mu.Lock()
	delete(s.consumers.keys, g)
	s.consumers.mu.Unlock()
	if q := g.queue.Load(); q != nil {
		s.undeclareShare(g.key(), false)
		q.group.Store(nil)
		q.findWorkers()
	}
	g.collector.Load().Remove()
}

// declare gives a shared subscription its queue. first reports whether the subscription is new.
func (sh *shares) declare(key string, q *groupQueue, make func() *shareGroup) (g *shareGroup, first bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if g = sh.groups[key]; g == nil {
		g, first = make(), true
		sh.groups[key] = g
	}
	q.server.redistributor.declare(g, q)
	return g, first
}

// undeclareShare is the inverse of declare. A subscription without subscribers ends. If the group continues with another
// filter, a message that is being routed to the ended subscription still reaches the queue.
func (s *Server) undeclareShare(key string, continues bool) {
	sh := &s.shares
	sh.mu.Lock()
	g := sh.groups[key]
	ends := g.subscribers.len.Load() == 0
	if ends {
		delete(sh.groups, key)
	}
	if !ends || !continues {
		g.queue.Store(nil)
	}
	sh.mu.Unlock()
	if ends {
		s.index.Delete(g.filter, g.key)
	}
}

// declaredQueue returns the queue of a declared group, or else nil; g may be nil.
func (g *shareGroup) declaredQueue() *groupQueue {
	if g == nil {
		return nil
	}
	return g.queue.Load()
}

var errWorkerQoS0 = protocolErrorf(packets.ErrImplementationSpecific, "the workers of a consumer group must acknowledge its messages; subscribe at QoS 1")

// grantShared returns the QoS that the session is granted for a full filter with $share. A consumer group refuses QoS 0,
// which would empty its queue without acknowledgments and must not be raised [MQTT-3.8.4-8]. QoS 2 binds a message to one
// session, so it is granted only if that session can hold it, and no order depends on it.
func (s *session) grantShared(filter string, qos byte) (byte, error) {
	switch q := s.server.shares.find(s.scoped(filter)).declaredQueue(); {
	case q == nil:
	case qos == 0:
		return 0, errWorkerQoS0
	case !s.canHoldQoS2() || q.isOrdered():
		return 1, nil
	}
	return qos, nil
}

// canHoldQoS2 reports whether the session outlives both a crash and its connection. The clean session of a kept connection
// is stored too, but ends with that connection.
func (s *session) canHoldQoS2() bool { return s.backlog != nil && s.durable() }
