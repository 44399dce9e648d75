package serve

import (
	"log/slog"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// watches are the filters watched because of the configuration. Those requested
// through the management API are not among them, and stay.
type watches struct {
	server  *mqtt.Server
	log     *slog.Logger
	filters []string
}

// follow watches filters, which the configuration has found valid, in place of
// the previous ones.
func (w *watches) follow(filters []string) {
	for _, filter := range w.filters {
		if !slices.Contains(filters, filter) {
			w.server.Unwatch(filter)
		}
	}
	w.filters = filters
	for _, filter := range filters {
		if err := w.server.Watch(filter); err != nil { // others were asked for over the API
			w.log.Error("cannot watch topic filter", "filter", filter, "err", err)
		}
	}
}
