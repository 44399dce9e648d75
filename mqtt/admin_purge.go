package mqtt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"strings"

	"github.com/linnetmq/linnet/mqtt/internal/delayed"
	"github.com/linnetmq/linnet/topics"
)

// PurgeResult counts the messages that matched a purge.
type PurgeResult struct {
	// Removed messages have not been sent, and never will be. All others stay in the session.
	Removed int
	// Sent messages are on their way, or may be.
	Sent int
	// Shared messages belong to a shared subscription, whose other subscribers may have been sent them.
	Shared int
	// Retained messages are still their topic's retained message, which the client gets whenever it subscribes.
	Retained int
}

var errMembersPurge = errors.New("mqtt: a member cannot purge a queue, because another member may have a copy of a message; delete the session instead")

// PurgeQueue removes the messages of a client's session that match a topic filter ("" for all) and have not been sent. It
// returns when that is on disk. The session keeps its subscriptions and its connection.
//
// A message counts as sent unless the server can rule that out. It cannot for a message that was published with DUP,
// that a rule or a delay may have repeated, or that was queued for a connected client at a crash or failover. Nor can it
// for any message from before a crash with a durability other than DurabilityFsync, a stop with a full store, or a
// restore. If you replace the store with an older copy yourself, call storage.MarkRestored.
//
// After an error, some messages may have been removed; call it again. An unknown ClientID gives [ErrNoSession]. Members
// refuse to purge.
func (s *Server) PurgeQueue(ctx context.Context, clientID, filter string) (PurgeResult, error) {
	if err := validPurgeFilter(filter); err != nil {
		return PurgeResult{}, err
	}
	if s.isMember() {
		return PurgeResult{}, errMembersPurge
	}
	sess, err := s.clientSession(ctx, clientID)
	if err != nil {
		return PurgeResult{}, err
	}
	defer sess.sendWaiting()
	p := purge{session: sess, filter: filter, seed: maphash.MakeSeed()}
	if err := p.run(ctx); err != nil {
		return PurgeResult{}, fmt.Errorf("purge of the queue of %q is incomplete; repeat it: %w", clientID, err)
	}
	s.log.Info("queue purged", "client_id", clientID, "filter", filter, "removed", p.result.Removed, "sent", p.result.Sent)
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

// purge is one call of PurgeQueue.
type purge struct {
	session *session
	filter  string
	result  PurgeResult

	// retransmitted has hashes of the messages with DUP. These stay, so removing their first copy would withdraw nothing.
	retransmitted map[uint64]struct{}
	seed          maphash.Seed
	// finalBefore has, for each collector with messages here, the sequence number before which it will not publish them again.
	finalBefore map[resultSource]uint64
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
	return s.dropStored(ctx, DropPurged, p.removes)
}

// findRepeats finds the messages of which the client may get another copy. Such a copy moves from a rule's queue to the
// delayed messages to the session, so it looks in that order.
func (p *purge) findRepeats(ctx context.Context) error {
	server := p.session.server
	p.finalBefore = make(map[resultSource]uint64)
	err := p.findRetransmitted(ctx, func(e *queueEntry) {
		if isFromCollector(e.msg) && !e.maybeSent && p.mayMatch(e.msg) {
			p.finalBefore[p.sourceOf(e)] = e.seq + 1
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

// findRetransmitted fills p.retransmitted, and calls visit for each queued message, with session.mu held.
func (p *purge) findRetransmitted(ctx context.Context, visit func(*queueEntry)) error {
	s := p.session
	err := s.server.delayed.ListRepeats(func(m *delayed.Message) {
		p.addRetransmitted(&Message{Topic: m.Publish.Topic, Payload: m.Publish.Payload})
	})
	inspect := func(entries []queueEntry) {
		for i := range entries {
			visit(&entries[i])
			if entries[i].dup {
				p.addRetransmitted(entries[i].msg)
			}
		}
	}
	s.mu.Lock()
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

func (p *purge) addRetransmitted(m *Message) {
	if len(p.retransmitted) < maximumRetransmitted {
		p.retransmitted = with(p.retransmitted, p.hash(m))
	}
}

func (p *purge) mayMatch(m *Message) bool {
	return p.filter == "" || m == zeroCopyPlaceholder || topics.Match(p.filter, m.Topic)
}

func (p *purge) wasRetransmitted(m *Message) bool {
	_, found := p.retransmitted[p.hash(m)]
	return found || len(p.retransmitted) == maximumRetransmitted
}

// removes counts an entry, and reports whether to remove it. session.mu is held.
func (p *purge) removes(e *queueEntry) bool {
	// A bridge can download a retained message again, even if it was deleted here.
	mayBeRepeated := isFromCollector(e.msg) && (e.msg.Retain || e.seq >= p.finalBefore[p.sourceOf(e)])
	switch {
	case !p.mayMatch(e.msg) || p.session.ended:
	case e.maybeSent || mayBeRepeated || p.wasRetransmitted(e.msg):
		p.result.Sent++
	case e.shared:
		p.result.Shared++
	case e.msg.Retain && p.session.server.retained.hasCopyOf(e.msg):
		p.result.Retained++
	default:
		p.result.Removed++
		return true
	}
	return false
}

func (p *purge) dropInMemory() {
	s := p.session
	s.mu.Lock()
	defer s.unlock()
	removes := func(d *delivery) bool { return p.removes(new(d.entry())) }
	for _, d := range s.unstoredInflight() {
		removes(d) // counts it as sent
	}
	s.queue.dropWhere(removes, func(d delivery) { s.discardLocked(d, DropPurged) })
}

// hasCopyOf reports whether the retained message of m's topic has the same payload.
func (r *retained) hasCopyOf(m *Message) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.tree.get(m.Topic)
	return e != nil && bytes.Equal(e.message.Payload, m.Payload)
}
