package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// Batch publishes messages that are stored in one commit with notes, see Notebook.Publish.
type Batch struct{ in *inbound }

// errRollingBack is why nothing can be published with notes for a moment.
var errRollingBack = fmt.Errorf("%w: what a failed commit has left is being removed", ErrStoreDown)

// Ready waits until the server serves. It returns nil if Notebook.Publish can be tried, and no notebook
// has anything of one that failed. Otherwise the store is in trouble, or the error is ErrServerClosed
// or that of ctx.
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
	case ok && limited.Full(): // receivers in memory would get the messages at each attempt
		return ErrStoreFull
	case s.repair.rollingBack.Load():
		return errRollingBack
	}
	return s.options.Store.Err()
}

// Publish calls fill, which publishes messages as c and returns notes, and stores both in one commit.
// So a program that takes messages from another system knows after a crash which ones it has. c is an
// inline client of NewClient. The server must serve: ask Server.Ready first, and again after an
// error, before the notebook is read.
//
// nil means that all is on the disk. After an error the messages are taken back, as far as their
// receivers do not have them: durable sessions get none of QoS 2 before the commit, except with
// DurabilityNone. The notes that were written are deleted with them, so their keys must be new;
// those that were deleted may stay so. With an invalid key no note is written, but the messages stay published.
func (n *Notebook) Publish(c *Client, fill func(*Batch) []Note) error {
	if err := n.checkWrite(nil); err != nil {
		return err
	}
	s := c.server
	s.throttle()
	in := &inbound{router: router{server: s, now: s.clock.now()}, client: c}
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

// publishInMemory ends Publish for a notebook in memory.
func (n *Notebook) publishInMemory(in *inbound, notes []Note) error {
	if in.hasChanges() {
		if err := new(batchRecords).commit(in); err != nil {
			return err
		}
	}
	n.memory.write(notes)
	return nil
}

// Publish publishes a message, or refuses it as PublishExternal does. The packet's slices may be
// reused after the call.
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

// Crowded reports whether a subscriber that is connected has no room for a message of QoS 1 or 2, so
// that it is worth waiting.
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

// batchRecords are the notes that a commit writes beside messages. If its outcome is unknown they are removed
// with these, see undo: alone they would say that the messages are there.
type batchRecords struct {
	notebook string
	keys     []string
	done     chan struct{} // closed when the commit is over, and what it has left is noted to be undone
}

// commit commits what in has gathered, and waits for the result.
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

// finish lets commit return; x may be nil.
func (b *batchRecords) finish() {
	if b != nil {
		close(b.done)
	}
}

// remove adds their removal to a transaction; x may be nil.
func (b *batchRecords) remove(tx StoreTx) {
	if notes, ok := tx.(NoteTx); ok && b != nil {
		for _, key := range b.keys {
			notes.PutNote(b.notebook, Note{Key: key})
		}
	}
}
