package mqtt

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// A commit, from a PUBLISH to its acknowledgement:
//
//  1. What the message changes is gathered in the router's storing: each durable session
//     that gets it adds a reference (addReference), the publisher's own one the packet
//     identifier of QoS 2 (inbound.storeReceived).
//  2. router.commit hands that to the store as one transaction and returns at once. The
//     acknowledgement waits in the client's ackQueue.
//  3. The store writes the transaction, together with others, and calls commit.done, in
//     the order of the commits.
//  4. The completer goes on, on a goroutine of its own (Server.complete): sessions learn
//     that their deliveries are stored, acknowledgements are sent, and what had to wait
//     for the store goes on.
//
// What changes under a lock, such as a session, a subscription or a retained message, is
// committed one by one under that lock (commitChange). A caller that must wait for such
// changes gathers their results in storeChanges, and commits one more, empty transaction
// (await).

// txBuilder gathers what one publication changes in the store.
type txBuilder struct {
	tx   StoreTx
	refs []StoredReference // to the publication, in the queues of sessions
	commitEffects
}

// commitEffects is what depends on the result of a commit.
type commitEffects struct {
	deliveries []durableDelivery // whose references it has
	changes    *storeChanges     // made on the way, under other locks
	err        error             // why a queue could not be opened
	waiting    chan error        // of somebody who waits for it, or nil
	move       *move             // the message leaves one session for another with it
	records    internalRecords   // of histories and delayed messages
	batch      *batchRecords     // it is that of a Batch
	ackSlots   []ackSlot         // of the riders that it stores

	publisher *session // whose packet identifier of a QoS 2 PUBLISH it notes, nil if none
	id        uint16
	rollback  *rollback // what it undoes of an earlier copy
}

// durableDelivery is a delivery whose reference is on its way to the store.
type durableDelivery struct {
	session *session
	seq     uint64
}

// begin returns what gathers changes, with a transaction.
func (r *router) begin() *txBuilder {
	if r.txn == nil {
		r.txn = new(txBuilder)
	}
	if r.txn.tx == nil {
		r.txn.tx = r.server.options.Store.Begin()
	}
	return r.txn
}

// hasChanges reports whether something is to be committed.
func (r *router) hasChanges() bool { return r.txn != nil && r.txn.tx != nil }

// enqueue adds the publication itself to the references gathered.
func (st *txBuilder) enqueue(s *Server, m *Message) {
	body := s.storedBody(m)
	st.tx.Enqueue(&body, st.refs)
	clear(st.refs)
	st.refs = st.refs[:0]
}

// storedBody is what the store keeps of a message; its slices are the message's.
func (s *Server) storedBody(m *Message) StoredBody {
	body := StoredBody{
		Topic: m.Topic, Payload: m.Payload, Properties: m.properties, Origin: m.Origin, QoS: m.QoS, Retain: m.Retain,
	}
	if m.expires != 0 {
		body.ExpiresAt = s.clock.stored(m.expires)
	}
	if m.QoS > 0 && m.versionID() != 0 {
		body.Properties = m.propertiesWithVersion()
	}
	return body
}

// commit hands the changes gathered to the store. When they are done, or have
// failed, the next answers in acks, which may be nil, are sent.
func (r *router) commit(level StoreLevel, acks *ackQueue, ackCount int) {
	st := r.txn
	c := &commit{server: r.server, acks: acks, ackCount: ackCount, commitEffects: st.commitEffects}
	c.deliveries = slices.Clone(st.deliveries)
	clear(st.deliveries)
	tx := st.tx
	st.tx, st.commitEffects = nil, commitEffects{deliveries: st.deliveries[:0]}
	tx.Commit(level, c.done)
}

// commitAwaited is commit for somebody who waits for the result on a channel.
func (r *router) commitAwaited(level StoreLevel) <-chan error {
	result := make(chan error, 1)
	st := r.txn
	st.waiting = result
	r.commit(level, nil, 0)
	return result
}

// changes returns what gathers the changes that one publication makes under
// other locks; nil if they are not stored. The commit that follows waits for them.
func (r *router) changes(topic string) *storeChanges {
	if r.server.options.Store == nil || isSystemTopic(topic) {
		return nil
	}
	st := r.begin()
	if st.changes == nil {
		st.changes = new(storeChanges)
	}
	return st.changes
}

// commitRemaining commits what is left over when nobody waits for it: without it, the
// sessions would wait for the places they gave.
func (r *router) commitRemaining() {
	if !r.hasChanges() {
		return
	}
	if len(r.txn.refs) > 0 { // a panic came in between
		clear(r.txn.refs)
		r.txn.refs = r.txn.refs[:0]
	}
	r.commit(StoreLazy, nil, 0)
}

// commitMove commits what move made.
func (r *router) commitMove(m *move) {
	if !r.hasChanges() {
		return
	}
	level := StoreLazy
	if m.lost || len(r.txn.deliveries) > 0 {
		level = r.server.options.Durability.level()
	}
	r.txn.move = m
	r.commit(level, nil, 0)
}

// commit is a transaction on its way to the store, and what follows when it is
// there.
type commit struct {
	server *Server
	commitEffects
	acks        *ackQueue
	ackCount    int  // how many in acks wait for it
	resolveOnly bool // it is no commit: rides that acks waits for are over

	session *session // whose PUBRELs follow on client, nil if none
	client  *Client
	pubrels []uint16

	uncertain  []durableDelivery // those of deliveries whose outcome is unknown
	rolledBack []*rollback       // what it has undone, if it is for that alone
}

// isAwaited reports whether somebody waits for its result.
func (c *commit) isAwaited() bool { return c.ackCount > 0 || c.waiting != nil }

// done is called by the store.
func (c *commit) done(err error) {
	c.err = worstError(c.err, err)
	if c.changes != nil {
		c.err = worstError(c.err, c.changes.err)
	}
	if c.err != nil && (err == nil || c.rollback != nil) && !unknownOutcome(c.err) {
		c.err = fmt.Errorf("some of it may be stored: %s", c.err.Error()) // which does not match ErrStoreDown any more
	}
	c.server.recordStoreResult(err)
	c.records.committed(err)
	if c.waiting != nil {
		c.waiting <- c.err
	}
	c.server.completer.add(c)
}

// completer finishes commits on a goroutine of its own, so that the store can
// go on with the next ones meanwhile. It keeps their order.
type completer struct {
	wake chan struct{} // holds one

	mu   sync.Mutex
	list []*commit
}

func (p *completer) add(c *commit) {
	p.mu.Lock()
	p.list = append(p.list, c)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *completer) take(spare []*commit) []*commit {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.list
	p.list = spare[:0]
	return list
}

// run is started by Serve, where there is a store, and ends with the server.
func (p *completer) run(s *Server) {
	var spare []*commit
	for {
		select {
		case <-s.done:
			return
		case <-p.wake:
		}
		list := p.take(spare)
		s.complete(list)
		clear(list)
		spare = list
	}
}

// complete does what waited for commits. Sessions that may go on are pumped
// and clients flushed once for all of them.
func (s *Server) complete(list []*commit) {
	pump := make(map[*session]struct{})
	flush := make(map[*Client]struct{})
	for _, done := range list {
		for i := range done.deliveries {
			if k := &done.deliveries[i]; k.session.completeDelivery(k.seq, done) {
				pump[k.session] = struct{}{}
			}
		}
		if done.move != nil {
			s.finishMove(done.move, done.err)
		}
		s.rollBackIfUnknown(done, pump)
		s.finishRollbacks(done, pump)
		done.batch.finish()
		if done.session != nil {
			done.session.sendPubrels(done.client, done.pubrels, done.err)
			pump[done.session] = struct{}{}
		}
		for _, p := range done.ackSlots {
			p.stored(done.err)
		}
		if done.resolveOnly {
			done.acks.scheduled.Store(false)
		}
		if done.ackCount > 0 || done.resolveOnly {
			done.acks.resolve(done.ackCount, done.err)
			flush[done.acks.client] = struct{}{}
		}
	}
	for sess := range pump {
		if c := sess.online.Load(); c != nil {
			sess.pump(c)
			flush[c] = struct{}{}
		}
	}
	s.flushAll(slices.Collect(maps.Keys(flush)))
}

// storeChanges are changes committed one by one, in the order in which they
// happen under their owners' locks. Somebody waits for all of them at the end.
type storeChanges struct {
	err    error
	stored bool // some of them were stored
}

// done is called by the store for each of them, in order.
func (p *storeChanges) done(err error) {
	p.err = worstError(p.err, err)
	p.stored = p.stored || err == nil
}

// worstError returns the error that weighs more against an acknowledgement, nil if
// there is none.
func worstError(a, b error) error {
	if a == nil || unknownOutcome(b) && !unknownOutcome(a) {
		return b
	}
	return a
}

// commitChange commits one change; changes may be nil if nobody waits. missed, if
// not nil, notes what to store again when this failed.
func (s *Server) commitChange(tx StoreTx, changes *storeChanges, onFailure func()) {
	tx.Commit(StoreLazy, func(err error) {
		if err != nil && onFailure != nil {
			onFailure()
		}
		s.recordStoreResult(err)
		if changes != nil {
			changes.done(err)
		}
	})
}

// await waits until all changes are done, as durably as d asks, and returns
// what went wrong.
func (s *Server) await(changes *storeChanges, d Durability) error {
	if d == DurabilityNone {
		return nil
	}
	result := make(chan error, 1)
	s.options.Store.Begin().Commit(d.level(), func(err error) {
		result <- worstError(changes.err, err)
	})
	return <-result
}

// commitLazily commits changes whose loss costs nothing but work.
func (s *Server) commitLazily(tx StoreTx) { tx.Commit(StoreLazy, s.recordStoreResult) }

func (s *Server) recordStoreResult(err error) {
	if err != nil {
		s.markStoreDirty()
	}
}
