package mqtt

import (
	"cmp"
	"hash/maphash"
	"math/rand/v2"
	"sync"
	"sync/atomic"
)

// A shared subscription ($share/name/filter) delivers each message to one of its subscribers. The topic index
// holds a single entry for it, the shareGroup, and the publisher picks the subscriber without taking a lock
// (shareGroup.pick). Connected subscribers with room in their queue are preferred. If none is connected, a
// QoS 1 or 2 message is queued for an offline one.
//
// A queued message is not bound to its subscriber, and moves when there is a better place for it.
//
// A declared group has its own queue instead, and picks a subscriber only when one has room (consumers.go).
//
//	share.go               groups, and picking a subscriber
//	share_subscribers.go   the lock-free table of a group's subscribers
//	share_connected.go     a cache of the connected ones
//	share_redistribute.go  deciding which queued messages move
//	share_schedule.go      when to look for such messages
//	share_move.go          moving one message, atomically in the store

// ShareStrategy picks the subscriber of a shared subscription that receives a message. Connected subscribers
// are preferred.
type ShareStrategy byte

const (
	// RoundRobin rotates through the subscribers.
	RoundRobin ShareStrategy = iota
	// Random picks a subscriber at random.
	Random
	// Sticky stays with one subscriber until it leaves.
	Sticky
	// HashClient sends all messages from a publisher to the same subscriber.
	HashClient
	// HashTopic sends all messages on a topic to the same subscriber.
	HashTopic
)

func (s ShareStrategy) hashes() bool { return s == HashClient || s == HashTopic }

// shareGroup is one shared subscription: a ShareName and a filter, with the subscriptions of its subscribers.
// It is a single entry in the topic index.
type shareGroup struct {
	key    uint64
	share  string
	filter string
	entry  *subscription // its entry in the topic index

	queue         atomic.Pointer[groupQueue] // nil unless it is declared as a consumer group
	handoverSince atomic.Int64               // an instant, or 0 if there is no handover; see redistributor
	unplaced      atomic.Int64               // its messages that have left a session and not reached the next one

	subscribers    subscriberTable // changed under shares.mu
	connectedCache atomic.Pointer[connectedSubscribers]
	next           atomic.Uint64
	nextIdle       atomic.Uint64 // like next, for findIdle
	sticky         atomic.Pointer[subscription]
}

// shares holds the shared subscriptions by their key; see session.scoped.
type shares struct {
	seed            maphash.Seed
	connectionEpoch atomic.Uint64 // incremented whenever any session goes online or offline

	mu     sync.Mutex
	groups map[string]*shareGroup
}

// join adds a subscriber, replacing old if its session is already subscribed. first reports whether the group
// is new.
func (sh *shares) join(key string, sub, old *subscription, make func() *shareGroup) (g *shareGroup, first bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	g = sh.groups[key]
	if g == nil {
		g, first = make(), true
		sh.groups[key] = g
	}
	sub.group = g
	g.subscribers.put(sub, old)
	if old != nil {
		g.sticky.CompareAndSwap(old, sub)
	}
	return g, first
}

// leave removes a subscriber; empty reports whether the group has ended with it.
func (sh *shares) leave(key string, sub *subscription) (empty bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sub.group.sticky.CompareAndSwap(sub, nil)
	if sub.group.subscribers.remove(sub) > 0 || sub.group.queue.Load() != nil {
		return false
	}
	delete(sh.groups, key)
	return true
}

// find returns the shared subscription with a key, nil if there is none.
func (sh *shares) find(key string) *shareGroup {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.groups[key]
}

// isEmpty reports whether there is no shared subscription, to which a stored delivery could belong.
func (sh *shares) isEmpty() bool {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return len(sh.groups) == 0
}

// readiness describes whether connected subscribers can take over a message from an offline one.
type readiness byte

const (
	noneReady  readiness = iota // no connected subscriber may receive the message
	readyLater                  // all that may receive it are busy
	readyNow
)

// ready reports whether a connected subscriber other than except can take a message now. If durable is set,
// only those with a backlog count. It starts at a random subscriber, to avoid scanning the same busy ones
// every time.
func (g *shareGroup) ready(except *session, durable bool, topic string) (best readiness) {
	if q := g.queue.Load(); q != nil {
		if q.session.lacksSpace() {
			return readyLater
		}
		return readyNow
	}
	slots := g.connected(&except.server.shares)
	if len(slots) == 0 {
		return noneReady
	}
	start := rand.IntN(len(slots))
	for i := range slots {
		m := slots[(start+i)%len(slots)].Load()
		if m == nil || m.session == except || !m.isConnected() || durable && !m.hasBacklog() || !m.delivers(topic) {
			continue
		}
		if !m.busy() && !m.lacksSpace() {
			return readyNow
		}
		best = readyLater
	}
	return best
}

// isChecked reports whether any subscriber has a delivery check.
func (g *shareGroup) isChecked() bool {
	slots := g.subscribers.slots()
	for i := range slots {
		if m := slots[i].Load(); m != nil && m.check.Load() != nil {
			return true
		}
	}
	return false
}

// hasOnlineSubscriber reports whether a subscriber other than the given session is connected.
func (g *shareGroup) hasOnlineSubscriber(except *session) bool {
	slots := g.connected(&except.server.shares)
	for i := range slots {
		if m := slots[i].Load(); m != nil && m.session != except && m.isConnected() {
			return true
		}
	}
	return false
}

// isConnected reports whether the subscription can deliver to a connected client now.
func (sub *subscription) isConnected() bool { return sub.session.online.Load() != nil }

// hasBacklog reports whether the subscription's messages are stored.
func (sub *subscription) hasBacklog() bool { return sub.session.backlog != nil && sub.qos > 0 }

// candidates restricts which subscribers of a shared subscription may receive a message.
type candidates struct {
	except    *session // exclude this session
	only      *session // if not nil, exclude all others
	durable   bool     // only subscribers with a backlog
	connected bool     // only those that are connected and not busy; otherwise the message stays where it is
	fitting   bool     // only those that are connected and accept a packet of this size
	size      int64    // size of the message
}

// pick chooses the subscriber for a message: a connected one if there is any, else one whose session can
// queue it (QoS 1 and 2 only), else nil. Subscribers with room in their queue are preferred, so the queue
// policy applies only if all are full. If the message exceeds a subscriber's Maximum Packet Size, it goes to
// a connected one that can receive it.
func (g *shareGroup) pick(pub *publication, origin, topic string, qos byte, among candidates) *subscription {
	m := g.pickAmong(pub, origin, topic, qos, among)
	if m == nil || m.fitsPacketSize(among.size) {
		return m
	}
	among.fitting = true
	return cmp.Or(g.pickAmong(pub, origin, topic, qos, among), m)
}

// fitsPacketSize reports whether a message is certain to fit into the Maximum Packet Size of the subscriber's
// client.
func (sub *subscription) fitsPacketSize(size int64) bool {
	const packetOverhead = plainOverhead + 16 // with a Subscription Identifier, a Topic Alias and an expiry
	c := sub.session.online.Load()
	return c == nil || c.maximumPacketSize == 0 || size-messageOverhead+packetOverhead <= int64(c.maximumPacketSize)
}

func (g *shareGroup) pickAmong(pub *publication, origin, topic string, qos byte, among candidates) *subscription {
	moves := pub.isMove
	again := moves || among.except != nil // the message comes from another session
	able := func(m *subscription) bool {
		if m.session == among.except || again && (m.session.isEnding() || m.isSealed() && !m.session.durable()) { // two ending sessions would pass it back and forth forever
			return false
		}
		if among.only != nil && m.session != among.only || among.fitting && (!m.isConnected() || !m.fitsPacketSize(among.size)) {
			return false
		}
		return (!among.durable || m.hasBacklog()) && m.delivers(topic) &&
			(qos == 0 || m.session.openQueue() == nil)
	}
	draining := g.inHandover() && pub.router.server.current.Load().SharedStrategy.hashes() // a message that skipped a busy subscriber would be out of order
	online := func(m *subscription) bool {
		return m.isConnected() && (!among.connected || (draining || !m.busy()) && !m.lacksSpace()) && able(m)
	}
	resumes := func(m *subscription) bool { return !again && m.session.awaitsResume() && able(m) }
	keeps := func(m *subscription) bool { return m.qos > 0 && able(m) || m.qos == 0 && resumes(m) }
	s := pub.router.server
	hasRoom := func(m *subscription) bool { return m.hasRoom(among.size, moves) }
	c := choice{server: s, start: g.start(s.current.Load().SharedStrategy), origin: origin, topic: topic}
	if qos > 0 && !again && !among.fitting && draining {
		if m := g.formerSubscriber(&c, keeps); m != nil && !m.isConnected() && hasRoom(m) {
			return m
		}
	}
	for {
		before := g.subscribers.changes.Load()
		c.connected = true
		if qos == 0 {
			m := g.choose(&c, online)
			if m == nil && s.awaited.open.Load() {
				c.connected = false
				m = g.choose(&c, resumes)
			}
			if m != nil || g.subscribers.changes.Load() == before {
				return m
			}
			continue
		}
		m := g.chooseWithRoom(&c, online, hasRoom)
		if m == nil && !among.connected {
			c.connected = false
			m = g.chooseWithRoom(&c, keeps, hasRoom)
		}
		if m == nil && !among.connected && (pub.admitted || s.current.Load().Capabilities.QueuePolicy != RejectPublish) {
			m = g.chooseFull(&c, online, keeps)
		}
		if m != nil || g.subscribers.changes.Load() == before {
			return m
		}
	}
}

// chooseFull chooses among subscribers that are all full. A sealed one comes last, so that no subscriber's session
// continues as if nothing had been lost.
func (g *shareGroup) chooseFull(c *choice, online, keeps func(*subscription) bool) *subscription {
	for _, sealed := range [...]bool{false, true} {
		c.connected = true
		if m := g.choose(c, func(m *subscription) bool { return m.isSealed() == sealed && online(m) }); m != nil {
			return m
		}
		c.connected = false
		if m := g.choose(c, func(m *subscription) bool { return (sealed || !m.isSealed()) && keeps(m) }); m != nil {
			return m
		}
	}
	return nil
}

// chooseWithRoom chooses among the subscribers whose queue is not full.
func (g *shareGroup) chooseWithRoom(c *choice, able, hasRoom func(*subscription) bool) *subscription {
	m := g.choose(c, able)
	if m == nil || hasRoom(m) {
		return m
	}
	return g.choose(c, func(m *subscription) bool { return able(m) && hasRoom(m) })
}

// busy reports whether the subscriber's queue is so long that movable messages should go to others.
func (sub *subscription) busy() bool {
	return sub.qos > 0 && sub.session.queueLevel.Load() >= levelBusy
}

// isSealed reports whether the subscriber's session was full, and takes no new messages. It takes no lock.
func (sub *subscription) isSealed() bool { return sub.session.queueLevel.Load() == levelSealed }

// lacksSpace reports whether a move to the session would probably fail, because the store is full.
func (s *session) lacksSpace() bool { return s.backlog != nil && s.server.repair.wasFull.Load() }

func (sub *subscription) lacksSpace() bool { return sub.qos > 0 && sub.session.lacksSpace() }

// hasRoom reports whether the subscriber's queue has room for a message. The caller must hold no session
// lock.
func (sub *subscription) hasRoom(size int64, moves bool) bool {
	sess := sub.session
	return sub.qos == 0 || sess.queueLevel.Load() == levelEmpty || !sess.full(size, moves)
}

// openQueue succeeds if the queue of at least one subscriber can be opened.
func (g *shareGroup) openQueue() (err error) {
	if q := g.queue.Load(); q != nil {
		return q.session.openQueue()
	}
	slots := g.subscribers.slots()
	for i := range slots {
		m := slots[i].Load()
		if m == nil || m.qos == 0 {
			continue
		}
		if err = m.session.openQueue(); err == nil {
			return nil
		}
	}
	return err
}

// full reports whether no eligible subscriber has room for a QoS 1 or 2 message.
func (g *shareGroup) full(topic string, size int64) (full bool) {
	if q := g.queue.Load(); q != nil {
		return q.session.full(size, false)
	}
	slots := g.subscribers.slots()
	for i := range slots {
		m := slots[i].Load()
		if m == nil || !m.delivers(topic) || m.qos == 0 && m.session.online.Load() == nil ||
			m.session.isEnding() || m.session.openQueue() != nil {
			continue
		}
		if m.hasRoom(size, false) {
			return false
		}
		full = true
	}
	return full
}

// choice is the input to the strategies for one message.
type choice struct {
	server        *Server
	start         uint64 // index at which the search starts
	origin, topic string
	connected     bool // only connected subscribers are eligible
}

// key returns what the hash strategies keep together.
func (c *choice) key() string {
	if c.server.current.Load().SharedStrategy == HashTopic {
		return c.topic
	}
	return c.origin
}

// formerSubscriber returns the subscriber that got a key's messages before the handover began, ignoring offline ones that
// have none left.
func (g *shareGroup) formerSubscriber(c *choice, able func(*subscription) bool) *subscription {
	since := instant(g.handoverSince.Load())
	return rendezvous(c.server.shares.seed, g.subscribers.slots(), c.key(), func(m *subscription) bool {
		return (m.session.mayHaveShared() || m.isConnected() && m.since < since) && able(m)
	})
}

// start returns the index at which the search starts. It is called once per message.
func (g *shareGroup) start(strategy ShareStrategy) uint64 {
	switch strategy {
	case RoundRobin:
		return g.next.Add(1)
	case Random:
		return rand.Uint64()
	case Sticky, HashClient, HashTopic:
	}
	return 0
}

func (g *shareGroup) choose(c *choice, able func(*subscription) bool) *subscription {
	slots := g.subscribers.slots()
	strategy := c.server.current.Load().SharedStrategy
	switch strategy {
	case Sticky:
		if m := g.sticky.Load(); m != nil && g.subscribers.has(m) && able(m) {
			return m
		}
	case HashClient, HashTopic:
		if c.connected {
			slots = g.connected(&c.server.shares)
		}
		return rendezvous(c.server.shares.seed, slots, c.key(), able)
	case RoundRobin, Random:
	}
	m := roundRobin(slots, c.start, fewSubscribers, able)
	if m == nil && len(slots) > fewSubscribers {
		if c.connected {
			slots = g.connected(&c.server.shares)
		}
		m = roundRobin(slots, c.start, len(slots), able)
	}
	if m != nil && strategy == Sticky {
		g.sticky.Store(m)
	}
	return m
}

// roundRobin returns the first eligible subscriber from start on, examining at most limit slots.
func roundRobin(slots []atomic.Pointer[subscription], start uint64, limit int, able func(*subscription) bool) *subscription {
	for i := range uint64(min(limit, len(slots))) {
		if m := slots[(start+i)%uint64(len(slots))].Load(); m != nil && able(m) {
			return m
		}
	}
	return nil
}

// rendezvous picks a subscriber by rendezvous hashing, so that one joining or leaving moves only its own
// keys.
func rendezvous(seed maphash.Seed, slots []atomic.Pointer[subscription], key string, able func(*subscription) bool) *subscription {
	var best *subscription
	var top uint64
	for i := range slots {
		m := slots[i].Load()
		if m == nil || !able(m) {
			continue
		}
		h := maphash.String(seed, key+"\x00"+m.session.clientID)
		if best == nil || h > top {
			best, top = m, h
		}
	}
	return best
}
