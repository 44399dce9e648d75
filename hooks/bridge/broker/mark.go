package broker

import (
	"context"
	"slices"

	"github.com/linnetmq/linnet/internal/retainedmark"
	"github.com/linnetmq/linnet/packets"
)

// A remote Linnet sends a large backlog before the rest of a replay, so a gap may not be its end. This file uses what
// that broker tells a bridge on request. A SUBACK that reports pending values also shows that they will be marked.

// questionFilter is the filter of an UNSUBSCRIBE that only asks whether more is pending. The bridge never subscribes to it.
const questionFilter = "$linnet/retained"

func isMarkedReplayed(pk *packets.Publish) bool {
	return slices.Contains(pk.Properties.SubscriptionIDs, retainedmark.ID)
}

func reportsPending(ack *packets.Properties) bool {
	return slices.Contains(ack.User, retainedmark.Pending)
}

// askIfPending reports whether the remote broker says that it has more values to send. It asks only one that has said so before.
func (t *Target) askIfPending(ctx context.Context, c *conn) (pending bool) {
	var mayAsk bool
	t.locked(func() {
		mayAsk = !t.o.NoUnsubscribe && !c.mayBeEventGrid() && slices.ContainsFunc(t.replays, func(r *replay) bool { return r.Reported })
		if mayAsk {
			c.unsubscribe([]string{questionFilter})
		}
	})
	if !mayAsk {
		return false
	}
	t.awaitLocked(ctx, c, func() bool {
		pending = c.sync.pending
		return len(c.unsubscribing) == 0
	})
	return pending && ctx.Err() == nil
}

// isAsking reports whether the UNSUBSCRIBE that awaits its answer is from askIfPending. The caller holds Target.mu.
func (c *conn) isAsking() bool {
	return c.sync != nil && len(c.unsubscribing) > 0 && c.unsubscribing[0][0] == questionFilter
}
