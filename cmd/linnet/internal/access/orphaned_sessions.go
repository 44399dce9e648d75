package access

import (
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// logOrphanedSessionsAsync runs logOrphanedSessions in a new goroutine.
func (a *Access) logOrphanedSessionsAsync(usernames []string) {
	a.rechecks.Go(func() { a.logOrphanedSessions(usernames) })
}

func (a *Access) inUserDatabase(username string) bool {
	if a.userDB == nil {
		return false
	}
	_, err := a.userDB.User(username)
	return err == nil
}

// logOrphanedSessions logs how many sessions belong to users that are no longer in any file. None is
// ended: the file may be wrong, or the users may be defined elsewhere by now.
func (a *Access) logOrphanedSessions(usernames []string) {
	gone := map[string]bool{}
	for _, username := range usernames {
		inPasswords, inLedger := a.passwords != nil && a.passwords.has(username), a.ledger != nil && a.ledger.Knows(username)
		if !inPasswords && !inLedger && !a.inUserDatabase(username) {
			gone[username] = true
		}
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
