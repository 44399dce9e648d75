package mqtt

import (
	"errors"
	"fmt"
	"sync"

	"github.com/linnetmq/linnet/internal/wakeup"
)

// The commit path takes a PUBLISH to the disk, and then acknowledges it:
//
//  1. While the message is routed, its changes are collected in one transaction (router.txn). Each durable
//     receiver adds a reference (router.addReference), and the body is added once for all of them. A durable
//     QoS 2 publisher adds its packet identifier (inbound.storeReceived).
//  2. router.commit submits the transaction to the store and returns immediately, so the reader can handle
//     the next packet. The PUBACK or PUBREC waits in the client's ackQueue. If that is likely to save
//     a sync, the transaction is first held for a few milliseconds (store_held.go).
//  3. The store writes the transaction, batched with others, and calls commit.done, in commit order.
//  4. The completer goroutine takes over (completer.complete). It tells each session that its delivery is
//     stored, sends the acknowledgements, and resumes the sessions that were waiting for the store.
//
// A commit has one of three outcomes. It succeeded; or it changed nothing, and the packet is rejected; or its
// outcome is unknown, and it is rolled back (store_rollback.go). After any failure, store_repair.go rewrites
// the state that the store may have missed.
//
// State that changes under a lock, such as a session, a subscription or a retained message, is committed
// separately under that lock (commitChange), so that the store sees changes in order. A caller that must wait
// for such changes collects their results in a storeChanges, and then waits for one more, empty commit
// (await).

// txBuilder collects the changes that one publication makes to the store.
type txBuilder struct {
	tx   StoreTx
	refs []StoredReference // references to the current message, until enqueue adds them to tx
	body StoredBody        // for enqueue, where a local variable would move to the heap
	commitEffects
}

// commitEffects lists everything that depends on the result of a commit.
type commitEffects struct {
	deliveries []durableDelivery // the deliveries that it stores
	changes    *storeChanges     // related changes that were committed separately, under other locks
	err        error             // set if a queue could not be opened; later, the commit's result
	waiting    chan error        // receives the result, if not nil
	move       *move             // the move that it performs, or nil
	records    commitRecords     // written beside the messages
	seals      bool              // it stores the seal of a full session
	completed  chan struct{}     // for a Batch: closed when the commit has finished and any rollback is scheduled

	publisher *session // the session whose QoS 2 packet identifier (id) it stores, or nil
	id        uint16
	rollback  *rollback // the rollback of an earlier attempt that it includes, or nil
}

// durableDelivery identifies a delivery in a session's backlog.
type durableDelivery struct {
	session *session
	seq     uint64
}

// begin returns the router's txBuilder, starting a transaction if none is open.
func (r *router) begin() *txBuilder {
	if r.txn == nil {
		r.txn = new(txBuilder)
	}
	if r.txn.tx == nil {
		r.txn.tx = r.server.options.Store.Begin()
	}
	return r.txn
}

// hasChanges reports whether a transaction is open.
func (r *router) hasChanges() bool { return r.txn != nil && r.txn.tx != nil }

// hasReferences reports whether receivers have added references to a message that is not in the transaction yet.
func (r *router) hasReferences() bool { return r.txn != nil && len(r.txn.refs) > 0 }

// enqueue adds the message body and the collected references to the transaction.
func (st *txBuilder) enqueue(s *Server, m *Message) { st.enqueueWithSeq(s, m, 0) }

// enqueueWithSeq is like enqueue, and sets StoredBody.Seq.
func (st *txBuilder) enqueueWithSeq(s *Server, m *Message, seq uint64) {
	st.body = s.storedBody(m)
	st.body.Seq = seq
	st.tx.Enqueue(&st.body, st.refs)
	st.body = StoredBody{}
	clear(st.refs)
	st.refs = st.refs[:0]
}

// storedBody returns the stored form of a message. It shares the message's slices.
func (s *Server) storedBody(m *Message) StoredBody {
	body := StoredBody{
		Topic: m.Topic, Payload: m.Payload, Properties: m.properties, Origin: m.Origin, QoS: m.QoS, Retain: m.Retain,
	}
	if m.expires != 0 {
		body.ExpiresAt = s.clock.Stored(m.expires)
	}
	return body
}

// commit submits the open transaction. When it finishes, the next ackCount acknowledgements in acks, which
// may be nil, are resolved.
func (r *router) commit(level StoreLevel, acks *ackQueue, ackCount int) {
	if level != StoreLazy {
		r.server.held.release()
	}
	tx, c := r.takeTx(acks, ackCount)
	tx.Commit(level, c.onDone)
}

// takeTx returns the open transaction, which the caller must submit with c.onDone.
func (r *router) takeTx(acks *ackQueue, ackCount int) (tx StoreTx, c *commit) {
	st := r.txn
	r.wrote = true
	c, ok := commitPool.Get().(*commit)
	if !ok {
		c = new(commit)
		c.onDone = c.done
	}
	deliveries := append(c.deliveries, st.deliveries...)
	c.server, c.acks, c.ackCount, c.commitEffects = r.server, acks, ackCount, st.commitEffects
	c.deliveries = deliveries
	clear(st.deliveries)
	tx = st.tx
	st.tx, st.commitEffects = nil, commitEffects{deliveries: st.deliveries[:0]}
	return tx, c
}

// commitAwaited submits the open transaction, and returns a channel that receives the result.
func (r *router) commitAwaited(level StoreLevel) <-chan error {
	result := make(chan error, 1)
	st := r.txn
	st.waiting = result
	r.commit(level, nil, 0)
	return result
}

// changes returns the collector for changes that the publication commits separately, under other locks, or
// nil if they are not stored. The router's next commit includes their results.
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

// commitRemaining lazily commits an open transaction that nothing waits for. Otherwise the sessions would
// wait forever for the sequence numbers they assigned.
func (r *router) commitRemaining() {
	if !r.hasChanges() {
		return
	}
	if len(r.txn.refs) > 0 { // a panic interrupted the routing
		clear(r.txn.refs)
		r.txn.refs = r.txn.refs[:0]
	}
	r.commit(StoreLazy, nil, 0)
}

// commitMove commits the changes of a move.
func (r *router) commitMove(m *move) {
	if !r.hasChanges() {
		return
	}
	level := StoreLazy
	if m.lost || len(r.txn.deliveries) > 0 {
		level = r.server.current.Load().Durability.level()
	}
	r.txn.move = m
	r.commit(level, nil, 0)
}

// commit is a submitted transaction, with the work to do when it finishes.
type commit struct {
	server *Server
	onDone func(error) // done, bound once; nil unless the commit is from commitPool
	commitEffects
	acks     *ackQueue
	ackCount int // number of entries in acks that wait for it

	session *session // the session whose PUBRELs are then sent on client, or nil
	client  *Client
	pubrels []uint16

	step *downloadStep // the message of a cursor that it stores, or nil

	uncertain  []durableDelivery // the deliveries whose outcome is unknown
	rolledBack []*rollback       // the rollbacks that it performs, if it is a rollback commit
}

// commitPool recycles the commits of routers.
var commitPool sync.Pool

// recycle is called when the completer has finished with the commit.
func (c *commit) recycle() {
	if c.onDone != nil {
		*c = commit{onDone: c.onDone, deliveries: reusable(c.deliveries)}
		commitPool.Put(c)
	}
}

// isAwaited reports whether an acknowledgement or a caller waits for the result.
func (c *commit) isAwaited() bool { return c.ackCount > 0 || c.waiting != nil }

// done is the store's completion callback.
func (c *commit) done(err error) {
	c.err = worstError(c.err, err)
	if c.changes != nil {
		c.err = worstError(c.err, c.changes.err)
	}
	if c.err != nil && (err == nil || c.rollback != nil) && !unknownOutcome(c.err) {
		c.err = fmt.Errorf("the data may be partially stored: %s", c.err.Error()) // no longer matches ErrStoreDown or ErrStoreFull, so the outcome counts as unknown
	}
	c.server.repair.recordResult(err)
	c.records.committed(err)
	if c.waiting != nil {
		c.waiting <- c.err
	}
	c.server.completer.add(c)
}

// completer finishes commits in order on its own goroutine, so that the store can continue with the next
// ones.
type completer struct {
	server *Server
	wake   chan struct{} // capacity 1

	working sync.Mutex // held by whoever completes commits
	spare   []*commit

	mu   sync.Mutex
	list []*commit
}

func (cp *completer) add(c *commit) {
	cp.mu.Lock()
	cp.list = append(cp.list, c)
	cp.mu.Unlock()
	wakeup.Signal(cp.wake)
}

func (cp *completer) take(spare []*commit) []*commit {
	cp.mu.Lock()
	defer cp.mu.Unlock()
	list := cp.list
	cp.list = spare[:0]
	return list
}

// run is the completer's goroutine. Serve starts it if there is a store, and it exits when the server stops.
func (cp *completer) run() {
	for {
		select {
		case <-cp.server.done:
			return
		case <-cp.wake:
			cp.working.Lock()
			cp.completeAndUnlock(cp.take)
		}
	}
}

// completeNow completes commits on the caller's goroutine, unless others are being completed. Those that finish
// meanwhile do not overtake them.
func (cp *completer) completeNow(take func(spare []*commit) []*commit) {
	if cp.working.TryLock() {
		cp.completeAndUnlock(take)
	}
}

func (cp *completer) completeAndUnlock(take func(spare []*commit) []*commit) {
	defer cp.working.Unlock()
	list := take(cp.spare)
	cp.spare = nil
	cp.complete(list)
	clear(list)
	cp.spare = list[:0]
}

// complete runs the effects of finished commits. Each affected session is pumped, and each client flushed,
// once for the whole list.
func (cp *completer) complete(list []*commit) {
	s := cp.server
	pump := make(map[*session]struct{})
	flush := make([]*Client, 0, min(len(list), 64))
	for _, done := range list {
		for i := range done.deliveries {
			if k := &done.deliveries[i]; k.session.completeDelivery(k.seq, done) {
				pump[k.session] = struct{}{}
			}
		}
		done.countUnstored()
		if done.move != nil {
			s.finishMove(done.move, done.err)
		}
		s.repair.rollBackIfUnknown(done, pump)
		s.repair.finishRollbacks(done, pump)
		if done.completed != nil {
			close(done.completed)
		}
		if done.session != nil {
			done.session.sendPubrels(done.client, done.pubrels, done.err)
			pump[done.session] = struct{}{}
		}
		if done.ackCount > 0 {
			done.acks.resolve(done.ackCount, done.err)
			flush = appendUnlessLast(flush, done.acks.client)
			done.acks.recycleIfParked()
		}
		done.recycle()
	}
	for sess := range pump {
		if c := sess.online.Load(); c != nil {
			sess.pump(c)
			flush = appendUnlessLast(flush, c)
		}
		sess.groupQueue().resume()
	}
	s.flushAll(flush)
}

// appendUnlessLast avoids most duplicates in a list of clients to flush. The others find nothing left to write.
func appendUnlessLast(list []*Client, c *Client) []*Client {
	if n := len(list); n > 0 && list[n-1] == c {
		return list
	}
	return append(list, c)
}

// storeChanges collects the results of changes that are committed separately, each under its owner's lock, so
// that a caller can wait for all of them.
type storeChanges struct {
	err    error
	stored bool // at least one succeeded
}

// done is the store's completion callback for each change, in order.
func (p *storeChanges) done(err error) {
	p.err = worstError(p.err, err)
	p.stored = p.stored || err == nil
}

// worstError returns the more severe of two errors, either of which may be nil. An unknown outcome is the
// most severe.
func worstError(a, b error) error {
	if a == nil || unknownOutcome(b) && !unknownOutcome(a) {
		return b
	}
	return a
}

// commitChange lazily commits one change. changes may be nil if nobody waits for it. onFailure, if not nil,
// is called if the commit fails, to schedule a repair.
func (s *Server) commitChange(tx StoreTx, changes *storeChanges, onFailure func()) {
	tx.Commit(StoreLazy, func(err error) {
		if err != nil && onFailure != nil {
			onFailure()
		}
		s.repair.recordResult(err)
		if changes != nil {
			changes.done(err)
		}
	})
}

// await waits until all earlier commits have reached durability d, and returns the worst error among changes
// and its own commit.
func (s *Server) await(changes *storeChanges, d Durability) error {
	if d == DurabilityNone {
		return nil
	}
	s.held.release()
	result := make(chan error, 1)
	s.options.Store.Begin().Commit(d.level(), func(err error) {
		result <- worstError(changes.err, err)
	})
	return <-result
}

// commitLazily commits changes whose loss would only cause extra work.
func (s *Server) commitLazily(tx StoreTx) { tx.Commit(StoreLazy, s.repair.recordResult) }

func (r *storeRepair) recordResult(err error) {
	if err != nil {
		r.recordFailure(err)
	}
}

func (r *storeRepair) recordFailure(err error) {
	isFull := errors.Is(err, ErrStoreFull)
	wasFull := r.wasFull.Swap(isFull)
	r.markDirty()
	if isFull && !wasFull {
		r.server.spawn(func() { r.server.withdrawEpoch() }) // while deletions still fit
	}
}
