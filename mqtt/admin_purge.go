package mqtt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/linnetmq/linnet/mqtt/internal/delayed"
	"github.com/linnetmq/linnet/topics"
)

// PurgeResult counts the messages that matched a purge.
type PurgeResult struct {
	// Removed messages have not been sent, and never will be.
	Removed int
	// Sent messages stay in the session, as do Shared and Retained ones. They are on their way, or may be.
	Sent int
	// Shared messages belong to a shared subscription, whose other subscribers may have been sent them.
	Shared int
	// Retained messages are still their topic's retained message, which the client gets whenever it subscribes.
	Retained int
	// MayHaveArrived messages were removed because of PurgeOptions.Sent. They may have been sent, but will not be sent again.
	MayHaveArrived int
	// InBridges messages stay in the queue of a collector with ToBroker, and Delayed ones are not due yet. Both will still
	// be delivered. Only a purge of all sessions counts them.
	InBridges, Delayed int
}

func (r *PurgeResult) add(other PurgeResult) {
	r.Removed += other.Removed
	r.Sent += other.Sent
	r.Shared += other.Shared
	r.Retained += other.Retained
	r.MayHaveArrived += other.MayHaveArrived
	r.InBridges += other.InBridges
	r.Delayed += other.Delayed
}

// PurgeOptions select the messages that [Server.Purge] removes. ClientID or Filter is required.
type PurgeOptions struct {
	// ClientID selects one session. "" selects those of all clients, or of Tenant's clients if that is set.
	ClientID, Tenant string
	// Filter is a topic filter; "" selects all messages.
	Filter string
	// Sent also selects the QoS 1 messages that may have been sent, if their session is offline. A message stays if a
	// rule, a bridge or a delay may still publish another copy of it; delete a retained one on a bridge's remote broker too.
	// Of a collector's messages, it selects all that are not in flight.
	Sent bool
	// IDs, if not empty, selects only the messages of ClientID's session with these QueuedMessage.IDs.
	IDs []string
	// QueuedUntil, if not zero, leaves out the messages whose QueuedMessage.QueuedAt is later.
	QueuedUntil time.Time
	// Limit, if not 0, is the most messages to remove. A session's oldest go first.
	Limit int
	// DryRun only counts the messages.
	DryRun bool
}

// purgeRequest is a purge of one or all sessions.
type purgeRequest struct {
	PurgeOptions
	ids      map[string]bool
	selected atomic.Int64 // for Limit
}

// mayRemove reports whether Limit allows one more message.
func (r *purgeRequest) mayRemove() bool { return r.Limit == 0 || r.selected.Add(1) <= int64(r.Limit) }

// PurgeQueue removes the messages of a client or collector that match a topic filter ("" for all) and have not been sent. It
// returns when that is on disk. The session keeps its subscriptions and its connection.
//
// A message counts as sent unless the server can rule that out. It cannot for a message that was published with DUP,
// that a rule or a delay may have repeated, or that was queued for a connected client at a crash or failover. Nor can it
// for any message from before a crash with a durability other than DurabilityFsync, a stop with a full store, or a
// restore. If you replace the store with an older copy yourself, call storage.MarkRestored.
//
// After an error, some messages may have been removed; call it again. An unknown ClientID gives [ErrNoSession].
func (s *Server) PurgeQueue(ctx context.Context, clientID, filter string) (PurgeResult, error) {
	return s.purgeWith(ctx, &PurgeOptions{ClientID: clientID, Filter: filter}, s.purgeOne)
}

// Purge is like [Server.PurgeQueue], but can also remove messages that may have been sent, and purge all sessions.
func (s *Server) Purge(ctx context.Context, o PurgeOptions) (PurgeResult, error) {
	switch {
	case o.ClientID != "":
		return s.purgeWith(ctx, &o, s.purgeOne)
	case len(o.IDs) > 0:
		return PurgeResult{}, errors.New("mqtt: a purge of messages by their IDs needs a client ID")
	case o.Filter == "":
		return PurgeResult{}, errors.New("mqtt: a purge of all sessions needs a topic filter")
	}
	return s.purgeWith(ctx, &o, s.purgeAll)
}

func (s *Server) purgeWith(ctx context.Context, o *PurgeOptions, run func(context.Context, *purgeRequest) (PurgeResult, error)) (PurgeResult, error) {
	if err := validPurgeFilter(o.Filter); err != nil {
		return PurgeResult{}, err
	}
	request := &purgeRequest{PurgeOptions: *o, ids: make(map[string]bool)}
	for _, id := range o.IDs {
		request.ids[id] = true
	}
	result, err := run(ctx, request)
	if err != nil {
		return PurgeResult{}, err
	}
	if o.DryRun {
		return result, nil
	}
	s.log.Info("queue purged", "client_id", o.ClientID, "filter", o.Filter, "removed", result.Removed, "sent", result.Sent,
		"may_have_arrived", result.MayHaveArrived, "in_bridges", result.InBridges, "delayed", result.Delayed)
	return result, nil
}

func (s *Server) purgeOne(ctx context.Context, o *purgeRequest) (PurgeResult, error) {
	sess, err := s.clientSession(ctx, o.ClientID)
	if err != nil {
		return PurgeResult{}, err
	}
	return sess.purge(ctx, o)
}

// concurrentPurges is how many sessions purgeAll works on at a time, so that they share their commits.
const concurrentPurges = 32

// purgeAll continues after an error, so that one unreadable queue does not keep a command in all others.
func (s *Server) purgeAll(ctx context.Context, o *purgeRequest) (total PurgeResult, first error) {
	if err := s.awaitClosed(ctx, s.serving); err != nil {
		return total, err
	}
	total.Delayed, first = s.countDelayed(ctx, o.Filter) // before the sessions, to which they move
	var mu sync.Mutex
	var workers sync.WaitGroup
	sessions := make(chan *session)
	for range concurrentPurges {
		workers.Go(func() {
			for sess := range sessions {
				run := sess.purge
				if !sess.belongsToClient() {
					run = sess.countInBridge
				}
				result, err := run(ctx, o)
				mu.Lock()
				total.add(result)
				first = cmp.Or(first, err)
				mu.Unlock()
			}
		})
	}
	s.registry.each(func(sess *session) bool {
		tenant, _ := SplitClientID(sess.clientID)
		isSelected := sess.belongsToClient() && (o.Tenant == "" || tenant == o.Tenant)
		if (isSelected || sess.collector.goesToBroker()) && sess.mayHaveMessages() {
			sessions <- sess
		}
		return ctx.Err() == nil && !s.isClosed()
	})
	close(sessions)
	workers.Wait()
	if s.isClosed() {
		return total, ErrServerClosed
	}
	return total, cmp.Or(first, context.Cause(ctx))
}

// countDelayed counts the pending delayed messages whose topic matches a filter.
func (s *Server) countDelayed(ctx context.Context, filter string) (n int, err error) {
	err = s.delayed.List(time.Time{}, 0, func(m *delayed.Message) bool {
		if topics.Match(filter, m.Publish.Topic) {
			n++
		}
		return ctx.Err() == nil
	})
	if err != nil {
		return 0, fmt.Errorf("cannot read the delayed messages; repeat the purge: %w", err)
	}
	return n, nil
}

// countInBridge counts the matching messages in a bridge's session, and removes none.
func (s *session) countInBridge(ctx context.Context, o *purgeRequest) (PurgeResult, error) {
	p := purge{session: s, request: o, seed: maphash.MakeSeed()}
	err := p.findRetransmitted(ctx, func(e *queueEntry) {
		if p.mayMatch(e.msg) {
			p.result.InBridges++
		}
	})
	if err != nil {
		return PurgeResult{}, fmt.Errorf("cannot read the queue of %q; repeat the purge: %w", s.clientID, err)
	}
	return p.result, nil
}

// mayHaveMessages reports whether anything is queued, in flight, or not yet deleted by an earlier purge.
func (s *session) mayHaveMessages() bool {
	s.mu.Lock()
	defer s.unlock()
	if s.openQueueLocked() != nil {
		return true
	}
	return s.queued() > 0 || s.window.used > 0 || (s.backlog != nil && len(s.backlog.leaving) > 0)
}

func (s *session) purge(ctx context.Context, o *purgeRequest) (PurgeResult, error) {
	defer s.sendWaiting()
	p := purge{session: s, request: o, seed: maphash.MakeSeed()}
	if err := p.run(ctx); err != nil {
		return PurgeResult{}, fmt.Errorf("purge of the queue of %q is incomplete; repeat it: %w", s.clientID, err)
	}
	return p.result, nil
}

func validPurgeFilter(filter string) error {
	if filter == "" {
		return nil
	}
	if err := topics.ValidFilter(filter); err != nil {
		return fmt.Errorf("filter %q: %w", filter, err)
	}
	if _, _, shared := topics.SplitShare(filter); shared {
		return fmt.Errorf("filter %q: a purge selects messages by their topic; remove the $share prefix", filter)
	}
	return nil
}

// purge is the purge of one session.
type purge struct {
	session *session
	request *purgeRequest
	result  PurgeResult

	// retransmitted has hashes of the messages with DUP. While these stay, removing their first copy would withdraw nothing.
	// The value is true if one stays even with PurgeOptions.Sent.
	retransmitted map[uint64]bool
	seed          maphash.Seed
	// finalBefore has, for each collector with messages here, the sequence number before which it will not publish them again.
	finalBefore map[resultSource]uint64
	// lastRetained has the hash of the last retained message that each collector has queued here for a topic.
	lastRetained map[retainedResult]uint64
}

// retainedResult identifies a collector's retained messages on one topic.
type retainedResult struct {
	resultSource
	topic uint64 // its hash
}

// resultSource identifies a collector's messages in the backlog, or in the in-memory queue.
type resultSource struct {
	clientID string
	inMemory bool
}

func (p *purge) run(ctx context.Context) error {
	s := p.session
	if err := p.findRepeats(ctx); err != nil {
		return err
	}
	p.dropInMemory()
	if s.backlog == nil {
		return nil
	}
	return s.dropStored(ctx, DropPurged, func(e *queueEntry) bool { return p.removes(e, e.seq) })
}

// findRepeats finds the messages of which the client may get another copy. Such a copy moves from a rule's queue to the
// delayed messages to the session, so it looks in that order.
func (p *purge) findRepeats(ctx context.Context) error {
	server := p.session.server
	p.finalBefore = make(map[resultSource]uint64)
	err := p.findRetransmitted(ctx, func(e *queueEntry) {
		p.recordRetained(e)
		if isFromCollector(e.msg) && (!e.maybeSent || p.request.Sent) && p.mayMatch(e.msg) {
			p.finalBefore[p.sourceOf(e)] = max(p.finalBefore[p.sourceOf(e)], e.seq+1)
		}
	})
	if err != nil || len(p.finalBefore) == 0 {
		return err
	}
	for source := range p.finalBefore {
		if !server.awaitFinalResults(ctx, source.clientID) {
			delete(p.finalBefore, source)
		}
	}
	return p.findRetransmitted(ctx, func(*queueEntry) {})
}

func isFromCollector(m *Message) bool { return strings.HasPrefix(m.Origin, CollectorPrefix) }

func (p *purge) sourceOf(e *queueEntry) resultSource {
	return resultSource{e.msg.Origin, p.session.backlog == nil || e.qos == 0}
}

// recordRetained fills p.lastRetained. It is called in the order of the queue.
func (p *purge) recordRetained(e *queueEntry) {
	if !e.msg.Retain || !isFromCollector(e.msg) || !p.mayMatch(e.msg) {
		return
	}
	if p.lastRetained == nil {
		p.lastRetained = make(map[retainedResult]uint64)
	}
	key := p.retainedResultOf(e)
	if _, known := p.lastRetained[key]; known || len(p.lastRetained) < maximumRetransmitted {
		p.lastRetained[key] = p.hash(e.msg)
	}
}

func (p *purge) retainedResultOf(e *queueEntry) retainedResult {
	return retainedResult{p.sourceOf(e), maphash.String(p.seed, e.msg.Topic)}
}

// mayBeDownloaded reports whether a bridge can download a retained message again, even if it was deleted here. That
// ends when the remote broker replaces or deletes the message.
func (p *purge) mayBeDownloaded(e *queueEntry) bool {
	if !e.msg.Retain || len(e.msg.Payload) == 0 || !isFromCollector(e.msg) {
		return false
	}
	last, known := p.lastRetained[p.retainedResultOf(e)]
	return !known || last == p.hash(e.msg)
}

// findRetransmitted fills p.retransmitted, and calls visit for each queued message, with session.mu held.
func (p *purge) findRetransmitted(ctx context.Context, visit func(*queueEntry)) error {
	s := p.session
	err := s.server.delayed.ListRepeats(func(m *delayed.Message) {
		p.addRetransmitted(&Message{Topic: m.Publish.Topic, Payload: m.Publish.Payload}, true)
	})
	inspect := func(entries []queueEntry) {
		for i := range entries {
			visit(&entries[i])
			if entries[i].dup {
				p.addRetransmitted(entries[i].msg, entries[i].qos == 2)
			}
		}
	}
	s.mu.Lock()
	for _, e := range s.unstoredSent() {
		visit(&e)
	}
	for pos := s.queue.first; pos < s.queue.next; pos++ {
		if d := s.queue.at(pos); d.msg != nil {
			inspect([]queueEntry{d.entry()})
		}
	}
	s.unlock()
	if err != nil || s.backlog == nil {
		return err
	}
	return s.scan(ctx, inspect)
}

// maximumRetransmitted limits purge.retransmitted. If it is full, all messages count as sent.
const maximumRetransmitted = 1 << 17

func (p *purge) hash(m *Message) uint64 {
	return 31*maphash.String(p.seed, m.Topic) + maphash.Bytes(p.seed, m.Payload)
}

func (p *purge) addRetransmitted(m *Message, stays bool) {
	if p.retransmitted == nil {
		p.retransmitted = make(map[uint64]bool)
	}
	if hash := p.hash(m); len(p.retransmitted) < maximumRetransmitted {
		p.retransmitted[hash] = p.retransmitted[hash] || stays
	}
}

func (p *purge) mayMatch(m *Message) bool {
	return p.request.Filter == "" || m == zeroCopyPlaceholder || topics.Match(p.request.Filter, m.Topic)
}

// findCopy reports whether m has a copy with DUP, and whether that stays even with PurgeOptions.Sent.
func (p *purge) findCopy(m *Message) (found, stays bool) {
	if len(p.retransmitted) == maximumRetransmitted {
		return true, true
	}
	stays, found = p.retransmitted[p.hash(m)]
	return found, stays
}

// selects reports whether the request applies to an entry with a cursor.
func (p *purge) selects(e *queueEntry, cursor uint64) bool {
	r := p.request
	if !r.QueuedUntil.IsZero() && e.queuedTime(p.session.server.clock).After(r.QueuedUntil) {
		return false
	}
	return p.mayMatch(e.msg) && (len(r.ids) == 0 || r.ids[e.id(cursor)])
}

// removes counts an entry, and reports whether to remove it. It also completes e.maybeSent. session.mu is held.
func (p *purge) removes(e *queueEntry, cursor uint64) bool {
	if !p.selects(e, cursor) || p.session.ended {
		return false
	}
	isRetained := e.msg.Retain && p.session.server.retained.hasCopyOf(e.msg)
	mayBeRepeated := isFromCollector(e.msg) && e.seq >= p.finalBefore[p.sourceOf(e)]
	hasCopy, copyStays := p.findCopy(e.msg)
	e.maybeSent = e.maybeSent || mayBeRepeated || hasCopy || (!isRetained && p.mayBeDownloaded(e))
	canWithdraw := p.request.Sent && e.qos < 2 && p.session.isOffline() && !mayBeRepeated && !copyStays
	if !p.session.belongsToClient() { // it is always connected, so only what it has now is out of reach
		canWithdraw = p.request.Sent && !e.inFlight && e.state == unused
	}
	switch {
	case e.maybeSent && !canWithdraw:
		p.result.Sent++
	case e.shared:
		p.result.Shared++
	case isRetained:
		p.result.Retained++
	case !p.request.mayRemove():
	case e.maybeSent:
		p.result.MayHaveArrived++
		return !p.request.DryRun
	default:
		p.result.Removed++
		return !p.request.DryRun
	}
	return false
}

func (p *purge) dropInMemory() {
	s := p.session
	s.mu.Lock()
	defer s.unlock()
	for _, d := range s.unstoredInflight() {
		if e := d.entry(); p.removes(&e, d.seq) {
			s.removeInflight(d)
			s.discardEntry(&e, DropPurged)
		}
	}
	for _, e := range s.unstoredDeferred() {
		if p.removes(&e, e.seq) {
			s.removeDeferred(e.seq)
			s.discardEntry(&e, DropPurged)
		}
	}
	var e queueEntry
	removes := func(d *delivery) bool {
		e = d.entry()
		return p.removes(&e, memoryCursor+d.seq)
	}
	s.queue.dropWhere(removes, func(d delivery) {
		s.countQueued(-1, d)
		s.discardEntry(&e, DropPurged)
	})
}

// hasCopyOf reports whether the retained message of m's topic has the same payload.
func (r *retained) hasCopyOf(m *Message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.tree.get(m.Topic)
	return e != nil && bytes.Equal(e.message.Payload, m.Payload)
}
