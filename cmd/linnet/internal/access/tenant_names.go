package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Tokens, certificates and external databases name a tenant, and know nothing of its ID. The broker cannot delete them, so
// it remembers which names it has deleted.

// deletedTenantsNotebook holds, by name, when a tenant was last deleted.
const deletedTenantsNotebook = "deleted-tenants"

func (a *Access) trackDeletedTenants() {
	a.server.Tenants().Register(mqtt.TenantResource{InUse: a.externalCredentialsOf, Delete: a.recordDeletion})
}

func (a *Access) recordDeletion(ctx context.Context, t *mqtt.Tenant) error {
	if !a.hasExternalTenants() {
		return nil
	}
	err := a.server.Notebook(deletedTenantsNotebook).Write(ctx, mqtt.Note{Key: t.Name(), Value: time.Now().UTC().AppendFormat(nil, time.RFC3339)})
	if errors.Is(err, mqtt.ErrStoreFull) { // deleting a tenant is a way to free the store
		a.log.Warn("cannot record the deletion of a tenant; revoke its tokens and certificates before reusing its name", "tenant", t.Name(), "err", err)
		return nil
	}
	return err
}

func (a *Access) hasExternalTenants() bool {
	cfg := a.live.Load()
	return len(cfg.Tenants.From) > 0 || slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.TLS.TenantFrom != "" })
}

// lastDeletion returns when an earlier tenant with this name was deleted, or zero. It ignores tenants that the
// configuration creates again automatically, since those belong to the same customer.
func (a *Access) lastDeletion(name string) (time.Time, error) {
	cfg := a.live.Load()
	if !a.hasExternalTenants() || cfg.Tenants.CreateOnLogin || slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Tenant == name }) {
		return time.Time{}, nil
	}
	value, err := a.server.Notebook(deletedTenantsNotebook).Get(name)
	if value == nil {
		return time.Time{}, err
	}
	return time.Parse(time.RFC3339, string(value))
}

func (a *Access) externalCredentialsOf(_ context.Context, name string) (string, error) {
	if deleted, err := a.lastDeletion(name); deleted.IsZero() {
		return "", err
	}
	return "a deleted tenant's certificates, tokens or external users, which must be revoked first", nil
}

// checkTokenAge refuses a token that was issued for an earlier tenant with the same name.
func (a *Access) checkTokenAge(cl *mqtt.Client, name string) error {
	if a.tokens == nil || cl == nil {
		return nil
	}
	if t := a.server.Tenants().Get(name); t == nil || !a.tokens.IssuedBefore(cl, t.CreatedAt()) { // most logins need no read
		return nil
	}
	deleted, err := a.lastDeletion(name)
	if err != nil {
		return fmt.Errorf("%w: %w", packets.ErrServerUnavailable, err)
	}
	if a.tokens.IssuedBefore(cl, deleted) {
		return refuse("the token was issued before an earlier tenant named %s was deleted; issue a new one", name)
	}
	return nil
}
