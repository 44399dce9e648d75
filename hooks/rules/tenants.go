package rules

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/internal/routemark"
	"github.com/linnetmq/linnet/internal/publishermark"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

var errTenantDeleted = errors.New("the message may belong to a tenant that was deleted")

// tenantResource describes what the rule holds for tenants.
func (w *instance) tenantResource(h *Hook) mqtt.TenantResource {
	return mqtt.TenantResource{
		Name: "rule_keys",
		InUse: func(_ context.Context, name string) (what string, _ error) {
			w.eachEntry(func(_ *stateTable, k *entry) {
				if k.isUnclaimedUnder(name) {
					what = "state in rule " + h.name
				}
			})
			return what, nil
		},
		Usage: func(_ context.Context, t *mqtt.Tenant) (keys int64, _ error) {
			w.eachTable(func(s *stateTable) { keys += int64(s.keyCount(t)) })
			return keys, nil
		},
		Delete: func(_ context.Context, t *mqtt.Tenant) error {
			w.deleteTenant(t)
			return nil
		},
		Reconcile: func(context.Context) error {
			w.reconcile(h.server.Tenants())
			return nil
		},
	}
}

// eachTable calls f for the rule's tables, with their lock held.
func (w *instance) eachTable(f func(*stateTable)) {
	if m := w.rule.state; m != nil {
		m.mu.Lock()
		f(&m.groups)
		f(&m.latest)
		m.mu.Unlock()
	}
	if s := w.silent; s != nil {
		s.mu.Lock()
		f(&s.topics)
		s.mu.Unlock()
	}
}

// eachEntry is like eachTable for the entries. f may remove the entry.
func (w *instance) eachEntry(f func(*stateTable, *entry)) {
	w.eachTable(func(s *stateTable) {
		for _, k := range slices.Collect(s.all()) {
			f(s, k)
		}
	})
}

// topic returns the topic of the entry's last message if that is stored, and otherwise its key.
func (k *entry) topic() string {
	if k.Last != nil {
		return k.Last.Topic
	}
	return k.key
}

func isUnder(topic, tenant string) bool {
	return len(topic) > len(tenant)+1 && topics.FirstLevel(topic) == tenant
}

// isUnclaimedUnder reports whether the entry is from a message under a tenant's name, from before the tenant existed.
func (k *entry) isUnclaimedUnder(name string) bool {
	return k.Tenant == "" && isUnder(k.topic(), name) && (k.silent == nil || !k.silent.never)
}

// deleteTenant deletes a tenant's state, and the samples of its messages.
func (w *instance) deleteTenant(t *mqtt.Tenant) {
	w.eachEntry(func(s *stateTable, k *entry) {
		if k.tenant == t || k.isUnclaimedUnder(t.Name()) {
			s.remove(k)
		}
	})
	w.eachTable(func(s *stateTable) { delete(s.lostOf, t) })
	w.recent.deleteTenant(t.Name())
	w.rule.failures.deleteTenant(t.Name())
	w.persister.save() // if this fails, it is retried, and reconcile discards the records after a restart
}

// reconcile gives the restored entries their tenants, and discards those of tenants that no longer exist.
func (w *instance) reconcile(tenants *mqtt.Tenants) {
	if w.rule.quota.keys.Load() == 0 {
		return
	}
	byID := make(map[string]*mqtt.Tenant)
	for _, t := range tenants.All() {
		byID[t.ID()] = t
	}
	w.eachEntry(func(s *stateTable, k *entry) {
		switch t := byID[k.Tenant]; {
		case k.Tenant == severalTenants:
		case t != nil:
			s.setTenant(k, t)
		case k.Tenant != "", k.Last != nil && isFromDeletedTenant(tenants, k.Last.ClientID, k.Last.At):
			s.remove(k)
		case k.stored: // an operator's, or from release 0.4.0, which stored no tenants
			s.setTenant(k, tenants.Get(topics.FirstLevel(k.topic())))
			k.unattributed = k.tenant == nil && k.Last == nil
		}
	})
}

// isFromDeletedTenant reports whether a record of release 0.4.0, which has no tenant ID, is from a deleted tenant's client.
func isFromDeletedTenant(tenants *mqtt.Tenants, clientID string, at time.Time) bool {
	name, _ := mqtt.SplitClientID(clientID)
	return name != "" && (tenants.Get(name) == nil || deletedSince(tenants, name+"/+", at))
}

// deletedSince is mqtt.Tenants.DeletedSince; tenants may be nil.
func deletedSince(tenants *mqtt.Tenants, topic string, at time.Time) bool {
	return tenants != nil && tenants.DeletedSince(topic, at)
}

// tenants returns the server's tenants, or nil; s may be nil.
func (s *Sources) tenants() *mqtt.Tenants {
	if s == nil {
		return nil
	}
	return s.Tenants
}

// withTenant adds the source topic's tenant to a rule's marks if the result's topic has none, so that the result still
// uses that tenant's share of a consumer group.
func (s *Sources) withTenant(marks, source, result string) string {
	if t := s.tenants().OfTopic(source); t != nil && s.tenants().OfTopic(result) == nil {
		return marks + " " + publishermark.OfTenant(t.ID())
	}
	return marks
}

// foreignReceiver returns the position of the receiver among the User Properties of an outcome, if the topic has a
// tenant and the receiver is not its client. Otherwise it returns -1.
func (s *Sources) foreignReceiver(user []packets.UserProperty, topic string) int {
	i := slices.IndexFunc(user, func(p packets.UserProperty) bool { return p.Key == mqtt.OutcomeReceiverProperty })
	if i < 0 || user[i].Value == "" {
		return -1
	}
	name, _ := mqtt.SplitClientID(user[i].Value)
	if t := s.tenants().OfTopic(topic); t == nil || t.Name() == name {
		return -1
	}
	return i
}

// hideReceiver returns User Properties without the ID of a receiver that the topic's tenant must not see.
func (s *Sources) hideReceiver(user []packets.UserProperty, topic string) []packets.UserProperty {
	if i := s.foreignReceiver(user, topic); i >= 0 {
		user = slices.Clone(user)
		user[i].Value = ""
	}
	return user
}

// receivedAt returns the time that decides whether a message is older than a tenant. It is zero for the outcome of a
// message that an operator's subscriber or a bridge has held since before the deletion of its tenant.
func receivedAt(m *bridge.Message) time.Time {
	if slices.ContainsFunc(m.Properties.User, func(p packets.UserProperty) bool { return p.Key == mqtt.EarlierTenantProperty }) {
		return time.Time{}
	}
	return m.At
}

// trustedRoute returns a message's User Properties, without the marks of this process's rules if a tenant has sent them.
// Other marks stay, since the tenant's own bridges and rules need them to detect loops.
func trustedRoute(m *bridge.Message) []packets.UserProperty {
	if !slices.ContainsFunc(m.Properties.User, isRoute) || !routemark.IsTenant(m.ClientID) {
		return m.Properties.User
	}
	user := slices.Clone(m.Properties.User)
	for i, u := range user {
		if isRoute(u) {
			marks := slices.DeleteFunc(strings.Fields(u.Value), func(mark string) bool { return strings.HasSuffix(mark, processID) })
			user[i].Value = strings.Join(marks, " ")
		}
	}
	return user
}

// chooseWithoutReceiver is choose for an outcome at an operator's subscriber. It works on copies, because other rules may
// see the receiver.
func (w *instance) chooseWithoutReceiver(pk packets.Publish, about mqtt.Collected) [][]byte {
	pk.Properties.User, about.Shared = w.sources.hideReceiver(pk.Properties.User, pk.Topic), nil
	return w.choose(&pk, &about)
}
