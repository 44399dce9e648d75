package bridges

import (
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

// ListWebhooks returns the status of the webhooks, which the management API lists along with the bridges.
func (dlq Refused) ListWebhooks() (all []rest.Bridge) {
	for _, w := range dlq.Webhooks.running() {
		f := w.hook.Figures()
		status := rest.Bridge{ // an in-memory queue records no state
			Connected: f.Posted > 0 && f.Waiting == 0, Waiting: f.Waiting, Forwarded: f.Posted,
			Dropped: map[string]int64{"queue_full": f.Dropped, "failed": f.Failed},
		}
		if durable, ok := w.hook.(*durableWebhook); ok {
			status = adapt.Bridges(durable.Bridge).List()[0]
		}
		status.Name, status.Target = w.config, "http"
		all = append(all, status)
	}
	return all
}

var _ restext.WebhookLister[rest.Bridge] = Refused{}
