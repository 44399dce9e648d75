package userdb

import (
	"context"
	"crypto/sha256"
	"encoding/binary"

	"github.com/linnetmq/linnet/mqtt"
)

// tenantID returns the ID under which a tenant's users are in the index. It is even, unlike those of roles and groups.
func tenantID(tenant string) uint64 {
	sum := sha256.Sum256([]byte(tenant))
	return binary.BigEndian.Uint64(sum[:]) &^ 1
}

// TenantOf returns the current tenant of a client's user, and whether that is an operator. ok reports whether the
// database has authenticated the client. A deleted user has neither. It does not read the store.
func (b *Backend) TenantOf(cl *mqtt.Client) (tenant string, operator, ok bool) {
	bound, ok := cl.Value(b.DB).(*binding)
	if !ok || bound.hash == "" {
		return "", false, false
	}
	switch s := b.cache.stateOf(bound.user); {
	case s.err != nil: // clients stay connected while the store is down
		return bound.tenant, bound.operator, true
	case s.record == nil:
		return "", false, true
	default:
		return s.Tenant, s.Operator, true
	}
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
