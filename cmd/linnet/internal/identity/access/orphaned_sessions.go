package access

import (
	"slices"
	"sync"

	"github.com/linnetmq/linnet/mqtt"
)

// deletedUsers holds the users whose sessions have not been counted yet.
type deletedUsers struct {
	scanning sync.Mutex // held while the sessions are counted

	mu    sync.Mutex
	names []string
}

func (d *deletedUsers) add(names []string) (first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.names = append(d.names, names...)
	return len(d.names) == len(names)
}

func (d *deletedUsers) take() (names []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	names, d.names = d.names, nil
	return names
}

// logOrphanedSessionsAsync runs logOrphanedSessions in the background. All users that are deleted during one scan
// of the sessions share the next one.
func (a *Access) logOrphanedSessionsAsync(usernames []string) {
	if a.deleted.add(usernames) {
		a.rechecks.Go(func() {
			a.deleted.scanning.Lock()
			defer a.deleted.scanning.Unlock()
			a.current.Load().logOrphanedSessions(a.deleted.take())
		})
	}
}

func (a *policy) inUserDatabase(username string) bool {
	if a.userDB == nil {
		return false
	}
	_, err := a.userDB.User(username)
	return err == nil
}

// logOrphanedSessions logs how many sessions belong to users that are no longer in any file or in the user
// database. None is ended: the deletion may be a mistake, or the users may be defined elsewhere by now.
func (a *policy) logOrphanedSessions(usernames []string) {
	gone := map[string]bool{}
	for _, username := range usernames {
		gone[username] = true
	}
	sessions, owners := 0, []string{}
	for q := (mqtt.SessionQuery{Limit: 10_000}); len(gone) > 0; {
		page, err := a.server.Sessions(q)
		if err != nil {
			return // the broker is shutting down
		}
		for i := range page.Sessions {
			s := &page.Sessions[i]
			if !gone[s.Username] || s.SessionExpiryInterval == 0 { // or it ends with its connection
				continue
			}
			if a.passwords != nil && a.passwords.has(s.Username) || a.ledger != nil && a.ledger.Knows(s.Username) || a.inUserDatabase(s.Username) {
				continue // looked up only now, because most deleted users have no session
			}
			if sessions++; len(owners) < 10 && !slices.Contains(owners, s.Username) {
				owners = append(owners, s.Username)
			}
		}
		if q.After = page.Next; q.After == "" {
			break
		}
	}
	if sessions > 0 {
		a.log.Warn("sessions of deleted users still queue messages, which a new user with the same name would receive",
			"users", owners, "sessions", sessions, "cure", "linnet sessions delete --username NAME")
	}
}
