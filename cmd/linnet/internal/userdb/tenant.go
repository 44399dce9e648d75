package userdb

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// tenantID returns the ID under which a tenant's users are in the index. It is even, unlike those of roles and groups.
func tenantID(tenant string) uint64 {
	sum := sha256.Sum256([]byte(tenant))
	return binary.BigEndian.Uint64(sum[:]) &^ 1
}

// Membership is the tenant of a client's user, or its mark as an operator.
type Membership struct {
	Tenant   string
	Operator bool
	// Authenticated reports whether the database has verified the client's password. Otherwise only the username
	// links the client to the user.
	Authenticated bool
}

// MembershipOf returns the current membership of a client. An unknown or deleted user has none.
func (b *Backend) MembershipOf(cl *mqtt.Client) (Membership, error) {
	bound, s, err := b.userOf(cl, cl.Username())
	if err != nil {
		return Membership{}, fmt.Errorf("%w: %s: %w", packets.ErrServerUnavailable, sourceName, err)
	}
	m := Membership{Authenticated: bound.hash != ""}
	if s.record != nil {
		m.Tenant, m.Operator = s.Tenant, s.Operator
	}
	return m, nil
}

// DeleteTenant deletes the users of a tenant, in batches. After an error, call it again.
func (db *DB) DeleteTenant(ctx context.Context, tenant string) error {
	for q, more := (Query{Tenant: tenant, Limit: batchObjects}), tenant != ""; more; {
		if err := db.Update(ctx, func(tx *Tx) error {
			more = false
			return db.scan(ctx, KindUser, q, func(_ getter, n mqtt.Note) (bool, error) {
				more, q.After = true, n.Key[1:]
				err := tx.Delete(KindUser, q.After)
				return err == nil && tx.size < batchBytes, err
			})
		}); err != nil {
			return err
		}
	}
	return nil
}

func (r *record) validTenant() *InvalidError {
	if r.Tenant != "" && r.Operator {
		return invalid("operator", "cannot be combined with tenant, because an operator has access to all tenants")
	}
	if r.Tenant == "" {
		return nil
	}
	if err := mqtt.ValidTenantName(r.Tenant); err != nil {
		return invalid("tenant", "%v", err)
	}
	return nil
}
