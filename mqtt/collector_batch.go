package mqtt

import (
	"context"
	"iter"

	"github.com/linnetmq/linnet/packets"
)

// AddBatch queues messages as Add does, in one commit, and returns when they are on disk. A full queue applies its
// policy; with RejectPublish, it takes all of them or returns packets.ErrQuotaExceeded.
// After an error, add all of them again; the collector may then receive some twice.
func (c *Collector) AddBatch(ctx context.Context, messages iter.Seq2[*packets.Publish, Collected]) error {
	if err := c.server.Ready(ctx); err != nil {
		return err
	}
	if o := c.options.Load(); o != nil && o.policy() == RejectPublish && c.Full(c.deadLetterBytes.Load()+1) {
		return errReceiverFull()
	}
	p := c.server.newPublisher(c.server.inline)
	defer p.finish()
	for pk, about := range messages {
		if err := c.add(p, pk, about, publication{admitted: true}); err != nil {
			return err
		}
	}
	if !p.hasChanges() {
		return nil
	}
	stored := p.commitAwaited(StoreSynced)
	p.flush()
	select {
	case err := <-stored:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
