package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Batch publishes messages that are committed atomically with notes. See Notebook.Publish.
type Batch struct{ p *publisher }

// errRollingBack means that Notebook.Publish is briefly unavailable while a failed commit is rolled back.
var errRollingBack = fmt.Errorf("%w: a failed commit is being rolled back", ErrStoreDown)

// Ready blocks until the server is serving. It returns nil if Notebook.Publish can be attempted and no
// notebook holds records of a failed one. Otherwise it returns the store's error, ErrServerClosed, or the
// error of ctx.
func (s *Server) Ready(ctx context.Context) error {
	select {
	case <-s.serving:
	case <-s.stopping:
	case <-ctx.Done():
		select {
		case <-s.serving: // so that a canceled context can be used to poll
		default:
			return ctx.Err()
		}
	}
	select {
	case <-s.stopping:
		return ErrServerClosed
	default:
	}
	switch limited, ok := s.options.Store.(LimitedStore); {
	case s.options.Store == nil:
		return nil
	case ok && limited.Full(): // in-memory receivers would get the messages again on each attempt
		return ErrStoreFull
	case s.repair.rollingBack.Load():
		return errRollingBack
	}
	return s.options.Store.Err()
}

// Publish calls fill, which publishes messages as c and returns notes, and stores both in one commit. A
// program that imports messages from another system can thus store its offset with them, and knows after a
// crash which ones it has. c is an inline client from NewClient. The server must be serving: call
// Server.Ready first, and again after an error before reading the notebook.
//
// A nil result means that everything is on disk. After an error the messages are rolled back, except where
// receivers already have them. Durable sessions receive no QoS 2 message before the commit, except with
// DurabilityNone. The notes that were written are deleted by the rollback, so their keys must be new; notes
// that were deleted may stay deleted. If a key is invalid, no note is written, but the messages stay
// published.
func (n *Notebook) Publish(c *Client, fill func(*Batch) []Note) error {
	if err := n.checkWrite(nil); err != nil {
		return err
	}
	s := c.server
	s.awaitPending()
	s.memory.throttle(nil)
	p := s.newPublisher(c)
	defer p.finish()
	notes := fill(&Batch{p})
	if err := n.checkWrite(notes); err != nil {
		return err
	}
	if n.stored == nil {
		return n.publishInMemory(p, notes)
	}
	tx, ok := p.begin().tx.(NoteTx)
	if !ok {
		return fmt.Errorf("write notebook %s: the store's transaction type %T does not implement NoteTx", n.name, p.txn.tx)
	}
	for _, note := range notes {
		if tx.PutNote(n.name, note); note.Value != nil {
			p.txn.records = append(p.txn.records, commitRecord{notebook: n.name, key: note.Key})
		}
	}
	return p.commitBatch()
}

// publishInMemory finishes Publish for a notebook in memory.
func (n *Notebook) publishInMemory(p *publisher, notes []Note) error {
	if p.hasChanges() {
		if err := p.commitBatch(); err != nil {
			return err
		}
	}
	n.memory.Apply(putNotes(notes))
	return nil
}

// Publish publishes a message, with the same checks as PublishExternal. The packet's slices may be reused
// after the call. [Server.PurgeQueue] counts the message as sent, because a crash before the commit makes the
// caller publish it again. A tenant's full quota does not reject it, but keeps it from being queued, retained or recorded.
func (b *Batch) Publish(pk *packets.Publish) error {
	p, copied := b.p, *pk
	if err := errors.Join(topics.ValidName(pk.Topic), p.checkCapabilities(pk)); err != nil {
		return fmt.Errorf("publish to %.200q: %w", pk.Topic, err)
	}
	if err := p.server.validateExternal(pk); err != nil {
		return err
	}
	rt := p.lookup(pk.Topic)
	copied.Topic = rt.topic
	pub := publication{router: &p.router, from: p.client, sentQoS: pk.QoS, dup: true, inBatch: true}
	if _, err := p.distribute(p.client.hooks(), &pub, rt, &copied, nil); err != nil && !errors.Is(err, ErrIgnorePacket) {
		p.countRefused(rt.watched)
		return fmt.Errorf("publish to %q: %w", pk.Topic, err)
	}
	return nil
}

// Crowded reports whether a connected subscriber has no room in its queue for this QoS 1 or 2 message, so
// that the caller should wait before publishing it.
func (b *Batch) Crowded(pk *packets.Publish) bool {
	if pk.QoS == 0 || topics.ValidName(pk.Topic) != nil {
		return false
	}
	size := messageSize(pk.Topic, pk.Payload, nil)
	return slices.ContainsFunc(b.p.lookup(pk.Topic).receivers, func(rc receiver) bool {
		if rc.session == nil {
			return rc.group != nil && rc.group.full(pk.Topic, size)
		}
		return rc.qos > 0 && rc.session.online.Load() != nil && rc.session.full(size, false)
	})
}

// commitBatch commits a batch and waits for the result. If the outcome is unknown, the rollback has been
// scheduled when it returns.
func (p *publisher) commitBatch() error {
	completed := make(chan struct{})
	p.txn.completed = completed
	result := p.commitAwaited(StoreSynced)
	p.flush()
	select {
	case <-completed:
		return <-result
	case <-p.server.done:
		return ErrServerClosed
	}
}
