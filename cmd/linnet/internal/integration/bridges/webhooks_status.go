package bridges

import (
	"github.com/linnetmq/linnet/internal/restext"
	"github.com/linnetmq/linnet/rest"
	"github.com/linnetmq/linnet/rest/adapt"
)

// ListWebhooks returns the status of the webhooks, which the management API lists along with the bridges.
func (dlq Refused) ListWebhooks() (all []rest.Bridge) {
	for _, w := range dlq.Webhooks.running() {
		status := adapt.Bridges(w.hook).List()[0]
		status.Target = "http"
		all = append(all, status)
	}
	return all
}

var _ restext.WebhookLister[rest.Bridge] = Refused{}
