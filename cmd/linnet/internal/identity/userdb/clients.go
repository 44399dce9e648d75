package userdb

import (
	"slices"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
)

// Ref names a user, group or role.
type Ref struct {
	Kind Kind
	Name string
}

// Clients returns the connected clients that any of the objects applies to: those of a user, the members of a
// group, or the holders of a role, also through a group. The user "" selects the anonymous clients. It visits all
// clients, unless none of the objects is in use.
func (db *DB) Clients(objects []Ref) (clients []*mqtt.Client) {
	keys := map[string][]byte{}
	for _, o := range objects {
		keys[o.Kind.prefix()+o.Name] = []byte{}
	}
	if len(db.cache.inUse(keys, false)) == 0 {
		return nil
	}
	for cl := range db.server.Clients() {
		if b, ok := cl.Value(db).(*binding); ok && db.uses(b.user, cl.Tenant() != "", keys) {
			clients = append(clients, cl)
		}
	}
	return clients
}

func (db *DB) uses(user *node, inTenant bool, keys map[string][]byte) bool {
	db.cache.states.RLock()
	defer db.cache.states.RUnlock()
	s, settings := user.state, db.cache.settings.state
	return keys[user.key] != nil || reaches(s.roles, keys) || reaches(s.groups, keys) || reaches(settings.common, keys) ||
		user.key == userPrefix && reaches(settings.anonymous, keys) || inTenant && reaches(settings.enforced, keys)
}

func reaches(edges []edge, keys map[string][]byte) bool {
	return slices.ContainsFunc(edges, func(e edge) bool {
		s := e.target()
		return s != nil && (keys[s.key] != nil || reaches(s.roles, keys))
	})
}

// PauseRechecks keeps changes from being applied to connected clients until resume is called, for a caller that
// disconnects clients itself. Meanwhile that caller must not call it again, or wait for Applied.
func (db *DB) PauseRechecks() (resume func()) {
	db.rechecks.paused.RLock()
	return db.rechecks.paused.RUnlock
}

// ShutdownEffects describes turning the database off.
func (db *DB) ShutdownEffects() []apitypes.Effect {
	var connected int64
	for cl := range db.server.Clients() {
		if _, ok := cl.Value(db).(*binding); ok && cl.Username() != "" {
			connected++
		}
	}
	return []apitypes.Effect{apitypes.UserDatabaseOff.Counting(int64(db.Stats().Users), ""), apitypes.ClientsDisconnected.Counting(connected, "")}
}
