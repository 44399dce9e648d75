package upgradecheck

import (
	"context"
	"net/url"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

var sessionItems = []item{
	{
		release: "0.9", name: "default limits of session queues", find: sessionsNearDefaultLimits,
		text: "these queues no longer stop at 100,000 messages or 256 MiB, but grow to half of the free disk space, and their sessions then end; " +
			"delete unused sessions, or set queues.durable_maximum_messages to keep dropping messages",
	},
}

// sessionsNearDefaultLimits finds nothing if the broker is not running. An alarm reports such a queue in time.
func sessionsNearDefaultLimits(ctx context.Context, in *Installation) (ids []string, _ error) {
	const halfOfMessages, halfOfBytes = 50_000, 128 << 20
	var list struct{ Clients []apitypes.Client }
	q := &in.Config.Queues
	if q.MaximumDurableQueueMessages == 0 && q.MaximumDurableQueueBytes == 0 {
		_ = in.Get(ctx, "/clients", url.Values{"sort": {"queued"}}, &list)
	}
	for i := range list.Clients {
		c := &list.Clients[i]
		if (c.Queued >= halfOfMessages || c.QueuedBytes >= halfOfBytes) && !strings.HasPrefix(c.ClientID, mqtt.CollectorPrefix) {
			ids = append(ids, c.ClientID)
		}
	}
	return ids, nil
}
