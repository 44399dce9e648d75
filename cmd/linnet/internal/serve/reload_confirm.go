package serve

import (
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/rest"
)

// editKeepingClients is like edit, but fails instead of disconnecting clients.
func (r *reloader) editKeepingClients(derive func(*config.Config) ([]config.StoredChange, error)) (rest.Reloaded, error) {
	return r.edit(func(cfg *config.Config) ([]config.StoredChange, error) {
		r.asks = true // edit holds mu
		return derive(cfg)
	})
}

// checkKeepsClients returns an error if prepared changes would disconnect clients, and must not. The caller holds mu.
func (r *reloader) checkKeepsClients(changes []change) error {
	if !r.asks {
		return nil
	}
	n := 0
	for cl := range r.server.Clients() {
		if slices.ContainsFunc(changes, func(c change) bool { return c.disconnects != nil && c.disconnects(cl) }) {
			n++
		}
	}
	if n > 0 {
		return configapi.DisconnectError(n)
	}
	return nil
}
