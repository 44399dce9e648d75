package upgradecheck

import "context"

var sessionItems = []item{
	{
		release: "0.9", name: "default limits of session queues", find: unsetQueueLimits,
		text: "these limits no longer have a fixed default, so an abandoned session can take half of the free disk space before it ends; " +
			"delete unused sessions, or set the limits to keep dropping messages",
	},
}

func unsetQueueLimits(_ context.Context, in *Installation) (keys []string, _ error) {
	q := &in.Config.Queues
	if q.MaximumDurableQueueMessages > 0 || q.MaximumDurableQueueBytes > 0 {
		return nil, nil
	}
	return []string{"queues.durable_maximum_messages", "queues.durable_maximum_bytes"}, nil
}
