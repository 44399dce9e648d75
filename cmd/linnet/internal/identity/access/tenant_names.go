package access

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/authority"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// Tokens, certificates and external databases name a tenant or a user, usually without the tenant's ID. The broker cannot
// delete them, so it remembers which names it has deleted. For other names, credentials can have any age, unless there is a recordGap.

// The notebooks that hold a deletion for each name.
const (
	deletedTenantsNotebook = mqtt.DeletedTenantsNotebook
	deletedUsersNotebook   = "deleted-users"
)

// deletion records when a name was last deleted, in whole seconds like the times in tokens and certificates.
type deletion struct {
	At time.Time `json:"at"`
	// TenantID is the tenant of a user, and Elsewhere is when its name was last deleted from any other tenant.
	TenantID  string    `json:"tenant_id,omitempty"`
	Elsewhere time.Time `json:"elsewhere,omitzero"`
}

// outside returns when a user was last deleted from another tenant than t, which is nil for an operator.
func (d deletion) outside(t *mqtt.Tenant) time.Time {
	if d.TenantID == t.ID() {
		return d.Elsewhere
	}
	return d.At
}

// lastDeletion returns the zero value for a name that was never deleted.
func (a *policy) lastDeletion(notebook, name string) (d deletion, err error) {
	value, err := a.server.Notebook(notebook).Get(name)
	if value != nil {
		err = json.Unmarshal(value, &d)
	}
	if err != nil {
		err = fmt.Errorf("%w: read %s: %w", packets.ErrServerUnavailable, notebook, err)
	}
	return d, err
}

// recordDeletions stores deletions by name, with the current time.
func (a *policy) recordDeletions(ctx context.Context, notebook string, all map[string]deletion) error {
	if len(all) == 0 {
		return nil
	}
	notes := make([]mqtt.Note, 0, len(all))
	for name, d := range all {
		d.At = time.Now().UTC().Truncate(time.Second) //arch:ok a stored date
		value, err := json.Marshal(d)
		if err != nil {
			return err
		}
		notes = append(notes, mqtt.Note{Key: name, Value: value})
	}
	err := a.server.Notebook(notebook).Write(ctx, notes...)
	switch {
	case !errors.Is(err, mqtt.ErrStoreFull):
		return err
	case len(a.config.Tenants.From) > 0 || a.anyListener(func(l *config.Listener) bool { return l.TLS.TenantFrom != "" }) || a.hasForeignIdentities():
		return fmt.Errorf("cannot record the deletion, so its credentials would stay valid; free some space, and delete it again: %w", err)
	}
	return nil // no credentials outside the broker can name a tenant
}

// deletionBefore returns the last deletion of a tenant's name. It cannot change while the tenant t exists; t may be nil.
func (a *policy) deletionBefore(t *mqtt.Tenant, name string) (deletion, error) {
	cached, _ := a.deletions.Load(t)
	if d, ok := cached.(deletion); ok {
		return d, nil
	}
	d, err := a.lastDeletion(deletedTenantsNotebook, name)
	if t != nil && err == nil {
		if a.deletions.Store(t, d); t.Deleted() {
			a.deletions.Delete(t)
		}
	}
	return d, err
}

func (a *Access) trackDeletedTenants() {
	inUse := func(ctx context.Context, name string) (string, error) {
		return a.current.Load().externalCredentialsOf(ctx, name)
	}
	a.server.Tenants().Register(mqtt.TenantResource{InUse: inUse, Delete: func(ctx context.Context, t *mqtt.Tenant) error {
		a.deletions.Delete(t)
		return a.current.Load().recordDeletions(ctx, deletedTenantsNotebook, map[string]deletion{t.Name(): {}})
	}})
}

// recordTenantUsers records the tenants' users that may have certificates. The tenant's own record covers names such as
// pump@acme. Those are all that a customer can add, so it cannot fill the store with records.
func (a *policy) recordTenantUsers(ctx context.Context, users []*userdb.User) error {
	if a.server.Tenants() == nil || !a.hasForeignIdentities() {
		return nil
	}
	all := map[string]deletion{}
	for _, u := range users {
		t := a.server.Tenants().Get(u.Tenant)
		if t == nil || u.LoginMethod == userdb.ByPassword || hasTenantSuffix(u) {
			continue
		}
		previous, err := a.lastDeletion(deletedUsersNotebook, u.Name)
		if err != nil {
			return err
		}
		all[u.Name] = deletion{TenantID: t.ID(), Elsewhere: previous.outside(t)}
	}
	return a.recordDeletions(ctx, deletedUsersNotebook, all)
}

// automaticCreation is a context key. It marks a creation that the configuration asks for, which nobody could confirm.
type automaticCreation struct{}

func (a *policy) externalCredentialsOf(ctx context.Context, name string) (string, error) {
	external := len(a.config.Tenants.From) > 0 || a.anyListener(func(l *config.Listener) bool { return l.TLS.TenantFrom != "" })
	if !external || ctx.Value(automaticCreation{}) != nil || a.acceptsOldCredentials(name) {
		return "", nil
	}
	if d, err := a.lastDeletion(deletedTenantsNotebook, name); d.At.IsZero() {
		return "", err
	}
	return "a deleted tenant's accounts in other systems, so new ones must name the tenant's ID", nil
}

func (a *policy) acceptsOldCredentials(tenant string) bool {
	return slices.Contains(a.config.Tenants.AcceptOld, tenant)
}

// checkReusedNames refuses a token, certificate or account that was issued for a deleted tenant or user. It may read the store.
// A deletion disconnects its clients, so they need a recheck only when tenants.accept_old_credentials changes.
func (a *policy) checkReusedNames(p *principal) error {
	if !a.config.Tenants.Enabled {
		return nil
	}
	if slices.ContainsFunc(a.backendClaims(p), func(c tenantClaim) bool { return !c.hasID && (c.name != "" || p.Method == byToken) }) {
		what, issued := "the account has no tenant ID, and may date from", time.Time{}
		if p.Method == byToken {
			what, issued = "the token's iat is missing or", a.tokens.Issued(p.request.Client)
		}
		if err := a.checkTenantAge(p, p.Tenant, what, issued); err != nil {
			return err
		}
	}
	if p.request.Certificate == nil {
		return nil
	}
	issued, l := authority.Issued(p.request.Certificate), p.listener
	checkTenant := func(name string) error { return a.checkTenantAge(p, name, "the certificate dates from", issued) }
	if l.TLS.TenantFrom != "" {
		return checkTenant(p.Tenant)
	}
	err := a.checkOtherListeners(p, func(_ *config.Listener, name string) error { return checkTenant(name) })
	if err != nil || p.Method != byCertificate || l.Tenant != "" { // on a tenant's listener, the name does not select the tenant
		return err
	}
	return a.checkNameAge(p, issued)
}

// checkNameAge checks a certificate against the earlier users with its name, and the earlier tenants with the name's suffix.
func (a *policy) checkNameAge(p *principal, issued time.Time) (err error) {
	if strings.HasSuffix(p.Name, "@"+p.Tenant) {
		err = a.checkTenantAge(p, p.Tenant, "the certificate dates from", issued)
	}
	return cmp.Or(err, a.checkUserAge(p, issued))
}

const oldCredentialsAdvice = "issue a new token or certificate, set an account's tenant to NAME:ID, or for the same customer, list the tenant in tenants.accept_old_credentials" //nolint:gosec // the text of an error

// checkTenantAge checks credentials that name a tenant. what begins the reason for a refusal.
func (a *policy) checkTenantAge(p *principal, name, what string, issued time.Time) error {
	if name == "" || name == p.Tenant && a.acceptsOldCredentials(name) {
		return nil
	}
	t := a.server.Tenants().Get(name)
	if t != nil && issued.After(t.CreatedAt()) { // most logins need no read
		return nil
	}
	d, err := a.deletionBefore(t, name)
	if issued.Before(d.At) {
		return refuse("%s before %s, when tenant %s was deleted; %s", what, d.At.Format(time.RFC3339), name, oldCredentialsAdvice)
	}
	if err != nil || name != p.Tenant {
		return err
	}
	return a.checkGaps(t, what, issued)
}

// checkUserAge checks a certificate whose name alone selects its tenant or operator grant.
func (a *policy) checkUserAge(p *principal, issued time.Time) error {
	if a.userDB == nil || a.acceptsOldCredentials(p.Tenant) {
		return nil
	}
	d, err := a.lastDeletion(deletedUsersNotebook, p.Name)
	if deleted := d.outside(a.server.Tenants().Get(p.Tenant)); issued.Before(deleted) {
		return refuse("the certificate dates from before %s, when a user with its name was deleted from another tenant; %s", deleted.Format(time.RFC3339), oldCredentialsAdvice)
	}
	return err
}
