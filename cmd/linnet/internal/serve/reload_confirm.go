package serve

import (
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/configapi"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// editAsking is like edit, but fails instead of having the effects in asks.
func (r *reloader) editAsking(asks configapi.Asks, derive func(*config.Config) ([]config.StoredChange, error)) (apitypes.Reloaded, error) {
	return r.edit(func(cfg *config.Config) ([]config.StoredChange, error) {
		r.asks = asks // edit holds mu
		return derive(cfg)
	})
}

// checkKeepsClients returns an error if prepared changes have an effect that needs a confirmation. The caller holds mu.
func (r *reloader) checkKeepsClients(next *config.Config, changes []change) error {
	effects := configapi.UnconfirmedError{Deletions: r.asks.Deletions}
	if r.asks.NoAuthentication {
		effects.NoAuthentication = r.current.AuthenticationLostIn(next)
	}
	if r.asks.Disconnects {
		for cl := range r.server.Clients() {
			if slices.ContainsFunc(changes, func(c change) bool { return c.disconnects != nil && c.disconnects(cl) }) {
				effects.Disconnects++
			}
		}
	}
	if r.asks.Lockouts {
		for _, c := range changes {
			effects.Lockouts = append(effects.Lockouts, c.lockouts...)
		}
	}
	if effects.Disconnects > 0 || effects.Lockouts != nil || effects.Deletions != nil || effects.NoAuthentication != "" {
		return effects
	}
	return nil
}
