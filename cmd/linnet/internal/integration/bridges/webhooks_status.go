package bridges

import (
	"github.com/linnetmq/linnet/rest/adapt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// listWebhooks returns the status of the webhooks, which the management API lists along with the bridges.
func (dlq Refused) listWebhooks() (all []apitypes.Bridge) {
	for _, w := range dlq.Webhooks.running() {
		status := adapt.Bridges(w.hook).List()[0]
		status.Target = "http"
		all = append(all, status)
	}
	return all
}
