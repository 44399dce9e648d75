package recorder

import (
	"hash/maphash"
	"maps"
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/rest/apitypes"
	"github.com/linnetmq/linnet/rest/internal/format"
)

const (
	removedUserPrefix   = "removed-user/"
	maximumRemovedUsers = 10_000
)

// removedUsers has the users that an operator has deleted or retired within knownRetention. Their clients are offline on
// purpose. The lock of the device log guards it.
type removedUsers struct {
	since  map[string]time.Time
	stored map[string]time.Time // what the notebook has
}

type removedUserRecord struct {
	Username string    `json:"username"`
	At       time.Time `json:"at"`
}

func (u *removedUsers) has(username string) bool {
	at, ok := u.since[username]
	return ok && time.Since(at) <= knownRetention
}

func (u *removedUsers) set(username string, removed bool) {
	if !removed {
		delete(u.since, username)
	} else if len(u.since) < maximumRemovedUsers && format.Truncate(username) == username {
		u.since[username] = time.Now()
	}
}

func (u *removedUsers) unsaved() (notes []mqtt.Note) {
	for name := range u.stored {
		if !u.has(name) {
			delete(u.since, name)
			delete(u.stored, name)
			notes = append(notes, mqtt.Note{Key: removedUserPrefix + name})
		}
	}
	for name, at := range u.since {
		if !u.stored[name].Equal(at) {
			u.stored[name] = at
			notes = append(notes, jsonNote(removedUserPrefix+name, removedUserRecord{name, at}))
		}
	}
	return notes
}

func (l *deviceLog) loadRemovedUsers(book *mqtt.Notebook) error {
	stored := map[string]time.Time{}
	err := readNotes(book, removedUserPrefix, func(r *removedUserRecord) { stored[r.Username] = r.At })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removedUsers.stored = stored
	maps.Copy(l.removedUsers.since, stored)
	return err
}

// SetUserRemoved records whether an operator has removed a user, whose offline clients then have no problem. A login with
// that name undoes it.
func (r *Recorder) SetUserRemoved(username string, removed bool) {
	r.devices.mu.Lock()
	defer r.devices.mu.Unlock()
	r.devices.removedUsers.set(username, removed)
}

// ClientsOf returns the IDs of the clients that last logged in as a user. It includes those that are only in the connection log,
// such as scripts, unless an operator has removed them from the list.
func (r *Recorder) ClientsOf(username string) map[string]bool {
	r.persister.awaitLoaded()
	l, ids := r.devices, map[string]bool{}
	logged, _ := r.clients.find(math.MaxInt, func(_ string, s *apitypes.ReasonStats) bool { return !s.Refused && s.Username == username })
	l.mu.Lock()
	for i := range logged {
		id := logged[i].ClientID
		hasEntry := l.devices[id] != nil && !l.devices[id].isOnlyRefused()
		if !hasEntry && l.forgotten.Find(maphash.String(l.seed, id)) == nil {
			ids[id] = true
		}
	}
	l.mu.Unlock()
	l.scan(func(d *device) {
		if d.username() == username && !d.isOnlyRefused() {
			ids[d.id()] = true
		}
	}, func() {})
	return ids
}
