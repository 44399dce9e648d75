package rules

import (
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// An entry of a stateTable belongs to the tenant whose topics have updated it, and is charged to that tenant.

// severalTenants marks an entry that the messages of several tenants update. It belongs to the operators.
const severalTenants = "*"

func (s *stateTable) tenantOf(topic string) *mqtt.Tenant {
	return s.quota.tenants.Load().OfTopic(topic)
}

// isOfUnknownTenant reports whether the entry was restored for a tenant other than t, and is not reconciled yet.
func (k *entry) isOfUnknownTenant(t *mqtt.Tenant) bool {
	return k.tenant == nil && k.Tenant != "" && k.Tenant != severalTenants && k.Tenant != t.ID()
}

// claim updates the tenant of an entry that is used for a message of another one; t may be nil.
func (s *stateTable) claim(k *entry, t *mqtt.Tenant) {
	switch k.Tenant {
	case severalTenants:
	case "", t.ID():
		s.setTenant(k, t)
	default:
		s.setTenant(k, nil)
		k.Tenant = severalTenants
	}
}

func (s *stateTable) setTenant(k *entry, t *mqtt.Tenant) {
	s.charge(k, -1)
	k.changed = k.changed || k.Tenant != t.ID()
	k.tenant, k.Tenant = t, t.ID()
	s.charge(k, 1)
}

// charge adds an entry to its tenant's usage, or with a sign of -1 subtracts it.
func (s *stateTable) charge(k *entry, sign int) {
	s.quota.count(k.tenant, sign*(s.sizeOf(k.key, k.creator.clientID)+k.messageBytes))
	if k.tenant == nil {
		return
	}
	if s.keysOf == nil {
		s.keysOf = make(map[*mqtt.Tenant]int)
	}
	s.tenantKeys += sign
	if s.keysOf[k.tenant] += sign; s.keysOf[k.tenant] == 0 {
		delete(s.keysOf, k.tenant)
	}
}

// scope returns the key for a tenant's value of Per. It moves the tenant's entry from before HookOptions.PerTenant was set.
func (s *stateTable) scope(t *mqtt.Tenant, value string) string {
	key := t.ID() + value
	if e := s.byKey[value]; e != nil && s.byKey[key] == nil {
		if old := entryIn(e); old.tenant == t || old.unattributed {
			s.remove(old)
			k := s.add(key, old.creator.clientID)
			k.calls, k.Last, k.Panes, k.Reported = old.calls, old.Last, old.Panes, old.Reported
			s.setSize(k, old.messageBytes)
		}
	}
	return key
}

func unscoped(t *mqtt.Tenant, key string) string { return strings.TrimPrefix(key, t.ID()) }

// keyCount returns the number of keys of a tenant, or with nil of the operators.
func (s *stateTable) keyCount(t *mqtt.Tenant) int {
	if t != nil {
		return s.keysOf[t]
	}
	return s.order.Len() - s.tenantKeys
}

// mayExceedLimit reports whether a tenant gets a key of the reserve, which is another half of the limit. It does while it
// has fewer keys than are left, so the largest tenant is refused first. The keys of a gateway do not count against the other
// clients of its tenant.
func (s *stateTable) mayExceedLimit(t *mqtt.Tenant, clientID string) bool {
	limit, own := s.quota.limits().keyLimit(), s.keyCount(t)
	if gateway := s.largest; gateway != nil && gateway.clientID != clientID {
		if name, _ := mqtt.SplitClientID(gateway.clientID); t != nil && name == t.Name() {
			own -= gateway.keys
		}
	}
	return own < limit+limit/2-s.order.Len()
}

// isWithinShare reports whether a tenant has no more than an equal share of the keys. Others cannot replace them then.
func (s *stateTable) isWithinShare(t *mqtt.Tenant) bool {
	return s.keyCount(t) <= min(s.quota.limits().keyLimit(), s.order.Len())/(len(s.keysOf)+1)
}

// maximumLostSets is how many tenants have their own set of lost keys. Further ones use that of the operators.
const maximumLostSets = 32

// lostKeys returns the set for a tenant's lost keys. In a common one, a flood of keys would make all keys seem lost.
func (s *stateTable) lostKeys(t *mqtt.Tenant) *keySet {
	if s.lostOf[t] == nil {
		if t == nil || len(s.lostOf) == maximumLostSets {
			return &s.lost
		}
		if s.lostOf == nil {
			s.lostOf = make(map[*mqtt.Tenant]*keySet)
		}
		s.lostOf[t] = new(keySet)
	}
	return s.lostOf[t]
}

func (s *stateTable) hasLost(topic string) bool {
	return s.lost.has(topic) || len(s.lostOf) > 0 && s.lostOf[s.tenantOf(topic)].has(topic)
}
