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
type Batch struct{ in *inbound }

// errRollingBack means that Notebook.Publish is briefly unavailable while a failed commit is rolled back.
var errRollingBack = fmt.Errorf("%w: what a failed commit has left is being removed", ErrStoreDown)

// Ready blocks until the server is serving. It returns nil if Notebook.Publish can be attempted and no
// notebook holds records of a failed one. Otherwise it returns the store's error, ErrServerClosed, or the
// error of ctx.
func (s *Server) Ready(ctx context.Context) error {
	select {
	case <-s.serving:
	case <-s.stopping:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-s.stopping:
		return ErrServerClosed
	default:
	}
	switch limited, ok := s.options.Store.(interface{ Full() bool }); {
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
	s.throttle()
	in := &inbound{router: router{server: s, now: s.clock.Now()}, client: c}
	defer in.flush()
	defer in.commitRemaining()
	notes := fill(&Batch{in})
	if err := n.checkWrite(notes); err != nil {
		return err
	}
	if n.stored == nil {
		return n.publishInMemory(in, notes)
	}
	tx, ok := in.begin().tx.(NoteTx)
	if !ok {
		return fmt.Errorf("write notebook %s: the store's transaction, a %T, is no NoteTx", n.name, in.txn.tx)
	}
	written := &batchRecords{notebook: n.name}
	for _, note := range notes {
		if tx.PutNote(n.name, note); note.Value != nil {
			written.keys = append(written.keys, note.Key)
		}
	}
	return written.commit(in)
}

// publishInMemory finishes Publish for a notebook in memory.
func (n *Notebook) publishInMemory(in *inbound, notes []Note) error {
	if in.hasChanges() {
		if err := new(batchRecords).commit(in); err != nil {
			return err
		}
	}
	n.memory.Apply(putNotes(notes))
	return nil
}

// Publish publishes a message, with the same checks as PublishExternal. The packet's slices may be reused
// after the call.
func (b *Batch) Publish(pk *packets.Publish) error {
	in, copied := b.in, *pk
	if err := errors.Join(topics.ValidName(pk.Topic), in.checkCapabilities(pk)); err != nil {
		return fmt.Errorf("publish to %.200q: %w", pk.Topic, err)
	}
	if err := in.server.validateExternal(pk); err != nil {
		return err
	}
	rt := in.lookup(pk.Topic)
	copied.Topic = rt.topic
	pub := publication{router: &in.router, from: in.client, sentQoS: pk.QoS}
	if _, err := in.distribute(in.client.hooks(), &pub, rt, &copied, nil); err != nil && !errors.Is(err, ErrIgnorePacket) {
		in.countRefused(rt.watched)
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
	return slices.ContainsFunc(b.in.lookup(pk.Topic).receivers, func(rc receiver) bool {
		if rc.session == nil {
			return rc.group != nil && rc.group.full(pk.Topic, size)
		}
		return rc.qos > 0 && rc.session.online.Load() != nil && rc.session.full(size, false)
	})
}

// batchRecords lists the records written in the same commit as a batch of messages, such as a Kafka offset.
// If the commit's outcome is unknown, both are rolled back. A surviving offset would otherwise skip messages
// that were never stored.
type batchRecords struct {
	notebook string
	keys     []string
	done     chan struct{} // closed when the commit has finished and any rollback is scheduled
}

// commit commits the changes collected by in, and waits for the result.
func (b *batchRecords) commit(in *inbound) error {
	b.done = make(chan struct{})
	in.txn.batch = b
	result := in.commitAwaited(StoreSynced)
	in.flush()
	select {
	case <-b.done:
		return <-result
	case <-in.server.done:
		return ErrServerClosed
	}
}

// finish releases the goroutine waiting in commit; b may be nil.
func (b *batchRecords) finish() {
	if b != nil {
		close(b.done)
	}
}

// remove adds the deletion of the records to a transaction; b may be nil.
func (b *batchRecords) remove(tx StoreTx) {
	if notes, ok := tx.(NoteTx); ok && b != nil {
		for _, key := range b.keys {
			notes.PutNote(b.notebook, Note{Key: key})
		}
	}
}
