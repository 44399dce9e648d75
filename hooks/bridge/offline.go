package bridge

import (
	"github.com/linnetmq/linnet/hooks/bridge/internal/offline"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// withOfflineFilter returns the queue's options, extended to skip what the target discards while it is
// disconnected.
func (b *Bridge) withOfflineFilter(o *Options) mqtt.CollectorOptions {
	queue := o.Queue
	t, ok := o.Target.(offline.Target)
	if !ok || t.OfflineFilter() == nil {
		return queue
	}
	skip, discards := queue.Skip, t.OfflineFilter()
	queue.Skip = func(pk *packets.Publish, about *mqtt.Collected) bool {
		if skip != nil && skip(pk, about) {
			return true
		}
		discarded := discards(pk.Topic, pk.QoS)
		if discarded && !about.At.IsZero() { // stored retained messages follow with the next connection
			b.stats.offline.Add(1)
		}
		return discarded
	}
	return queue
}

// ResendRetained implements offline.Link.
func (c *forwarder) ResendRetained() { c.bridge.collector.ResendRetained() }

var _ offline.Link = (*forwarder)(nil)
