package access

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
)

// A removed user's sessions end, and its delayed messages are deleted, before anybody else logs in with its name. A user
// who leaves a tenant is removed from that tenant. The removal is stored first and forgotten last, so the next start or
// leader completes it after a crash.
//
// The user database's users lose their sessions at once. A file may lack a user only because a tool is still writing it,
// so its users keep their sessions for returnPeriod, and beyond that if the name is back. The next login with the name
// decides: with the old password it is the same user, and otherwise the sessions end.

const returnPeriod = 10 * time.Minute

// hashOnListener returns the hash with which a listener's files authenticate a user. A ledger has none.
func (a *policy) hashOnListener(l *config.Listener, username string) (hash string, found bool) {
	key := a.fileWithUser(l, username)
	if key == "password_file" {
		return a.passwords.of(l.ID).file.HashFor(username)
	}
	return "", key != ""
}

// hashInFiles is hashOnListener for any listener that serves the owner's tenant.
func (a *policy) hashInFiles(o owner) (hash string, found bool) {
	a.anyListener(func(l *config.Listener) bool {
		if l.Tenant == o.tenant || l.Tenant == "" && !l.Operators {
			hash, found = a.hashOnListener(l, o.name)
		}
		return found
	})
	return hash, found
}

func (a *policy) hasUserFiles() bool { return a.passwords != nil || a.ledger != nil }

func (a *policy) hasPasswordInDatabase(username string) bool {
	return a.userDB != nil && a.userDB.PasswordHash(username) != ""
}

// eachSession visits the sessions of users that a query selects.
func (a *Access) eachSession(q mqtt.SessionQuery, visit func(owner, *mqtt.SessionInfo)) error {
	for q.Limit = 10_000; ; {
		page, err := a.server.Sessions(q)
		if err != nil {
			return err
		}
		for i := range page.Sessions {
			s := &page.Sessions[i]
			if s.Username != "" && !strings.HasPrefix(s.ClientID, mqtt.CollectorPrefix) {
				visit(a.ownerOf(s.ClientID, s.Username), s)
			}
		}
		q.After = page.Next
		if q.After == "" {
			return nil
		}
	}
}

func (a *Access) ownerOf(clientID, username string) owner {
	o := owner{name: username}
	if a.server.Tenants() != nil {
		o.tenant, _ = mqtt.SplitClientID(clientID)
	}
	return o
}

// delayedMessagesOf returns the IDs of the delayed messages that removed users have published.
func (a *Access) delayedMessagesOf(removed map[owner]*ownerRecord) (map[owner][]int64, error) {
	ids := map[owner][]int64{}
	err := a.server.DelayedMessages(time.Time{}, 0, func(m *mqtt.DelayedMessage) bool {
		if o := a.ownerOf(m.ClientID, m.Username); removed[o] != nil && m.Listener != config.TryID {
			ids[o] = append(ids[o], m.ID)
		}
		return true
	})
	return ids, err
}

// endSessions ends the sessions of removed users, deletes their delayed messages, and forgets those users. It skips a
// record that has changed.
func (a *Access) endSessions(removed map[owner]*ownerRecord) error {
	if len(removed) == 0 {
		return nil
	}
	var q mqtt.SessionQuery
	if len(removed) == 1 { // that scan is much faster
		for o := range removed {
			q = mqtt.SessionQuery{Tenant: o.tenant, Username: o.name}
		}
	}
	clientIDs := map[owner][]string{}
	err := a.eachSession(q, func(o owner, s *mqtt.SessionInfo) {
		if removed[o] != nil {
			clientIDs[o] = append(clientIDs[o], s.ClientID)
		}
	})
	if err != nil {
		return err
	}
	delayed, err := a.delayedMessagesOf(removed)
	if err != nil {
		return err
	}
	for o, r := range removed {
		if err := a.endSessionsOf(o, r, clientIDs[o], delayed[o]); err != nil {
			return err
		}
	}
	return a.owners.save()
}

func (a *Access) endSessionsOf(o owner, r *ownerRecord, clientIDs []string, delayed []int64) error {
	a.owners.ending.Lock()
	defer a.owners.ending.Unlock()
	if a.owners.get(o) != r {
		return nil
	}
	for _, id := range clientIDs {
		if s, ok := a.server.Session(id); !ok || s.Username != o.name { // another user has the client ID by now
			continue
		}
		if err := a.server.DeleteSession(id); err != nil && !errors.Is(err, mqtt.ErrNoSession) {
			return err
		}
		a.log.Info("session ended, because its user was removed", "client_id", id, "username", o.name)
	}
	if len(delayed) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), writeTimeout)
		defer cancel()
		n, err := a.server.DeleteDelayed(ctx, delayed...)
		if err != nil {
			return err
		}
		a.log.Info("delayed messages deleted, because their user was removed", "username", o.name, "messages", n)
	}
	a.owners.swap(o, r, nil)
	return nil
}

// retryAfter schedules a sweep if a step has failed. Meanwhile, a login with a removed name tries again too.
func (a *Access) retryAfter(err error) {
	if err != nil && !errors.Is(err, mqtt.ErrServerClosed) {
		a.log.Warn("cannot end the sessions of removed users yet", "err", err)
		a.owners.schedule(&a.rechecks, a.sweepOwners)
	}
}

// deletedOwners returns the records for a deletion from the user database. A user whom a file defines too keeps its
// sessions, and those of a deleted tenant end with it.
func (a *policy) deletedOwners(users []*userdb.User) map[owner]*ownerRecord {
	all := map[owner]*ownerRecord{}
	for _, u := range users {
		o := owner{u.Tenant, u.Name}
		if _, inFile := a.hashInFiles(o); inFile || u.Tenant != "" && !a.tenantExists(u.Tenant) {
			continue
		}
		r := &ownerRecord{Removed: true, Version: u.Version}
		if earlier := a.owners.get(o); earlier != nil && earlier.Removed { // its sessions must end even if this is never committed
			r.Version = math.MaxUint64
		}
		all[o] = r
	}
	return all
}

func (a *Access) tenantExists(name string) bool {
	if a.server.Tenants() == nil {
		return false
	}
	t := a.server.Tenants().Get(name)
	return t != nil && !t.Deleted()
}

// prepareDeletion stores that users are about to be deleted, or to leave their tenant. The result is called with the outcome.
func (a *policy) prepareDeletion(ctx context.Context, users []*userdb.User) (finish func(committed bool), err error) {
	all, w := a.deletedOwners(users), a.owners
	notes := make([]mqtt.Note, 0, len(all))
	for o, r := range all {
		notes = append(notes, r.note(o))
	}
	finish = func(committed bool) {
		for o, r := range all {
			for swapped := false; !swapped; {
				old := w.get(o)
				if committed {
					swapped = w.swap(o, old, r)
				} else {
					swapped = w.swap(o, old, old) // the next save overwrites the note
				}
			}
		}
		if !committed {
			a.retryAfter(w.save())
		}
	}
	for batch := range slices.Chunk(notes, notesPerWrite) { // an import can move any number of users
		if err := w.book.Write(ctx, batch...); err != nil && !errors.Is(err, mqtt.ErrStoreFull) {
			finish(false)
			return nil, err
		}
	}
	return finish, nil
}

// recheckAndEndSessions lets recheck disconnect the clients of deleted users, with the reason, and then ends their sessions.
func (a *Access) recheckAndEndSessions(recheck func()) {
	var deleted map[owner]*ownerRecord
	if a.usersDeleted.Swap(false) {
		deleted = a.owners.selected(func(_ owner, r *ownerRecord) bool { return r.isDeleted() })
	}
	recheck()
	a.retryAfter(a.endSessions(deleted))
}

// startOwners completes the deletions that a crash has interrupted, and finds the users that have left a file meanwhile.
func (a *policy) startOwners() {
	err := a.owners.load()
	isDeleted := func(_ owner, r *ownerRecord) bool { return r.isDeleted() }
	for o, r := range a.owners.selected(isDeleted) {
		if u, _ := a.databaseUser(o.name); u != nil && u.Version == r.Version { // the deletion was never committed
			a.owners.swap(o, r, nil)
		}
	}
	removed := &ownerRecord{Removed: true}
	if !a.hasUserFiles() { // only a file's user has a returnPeriod, so this counts as a deletion
		removed.Version = math.MaxUint64
	}
	findsRemoved := a.Migrated.IsUpgrade && a.listsAllUsers() // release 0.8 kept the sessions of removed users
	if a.hasUserFiles() || findsRemoved {                     // the store may have been full, or be from a release without these records
		err = errors.Join(err, a.eachSession(mqtt.SessionQuery{}, func(o owner, _ *mqtt.SessionInfo) {
			if a.owners.get(o) != nil {
				return
			}
			if hash, found := a.hashInFiles(o); found {
				a.owners.swap(o, nil, &ownerRecord{Hash: hash})
			} else if findsRemoved && a.isUnlisted(o.name) {
				a.owners.swap(o, nil, removed)
			}
		}))
	}
	err = errors.Join(err, a.endSessions(a.owners.selected(isDeleted)))
	a.checkFileUsers(func(owner, *ownerRecord) bool { return true })
	a.retryAfter(errors.Join(err, a.owners.save()))
}

// listsAllUsers reports whether only the files and the user database can have admitted a client with a username.
func (a *policy) listsAllUsers() bool {
	admitsOtherNames := a.anyListener(func(l *config.Listener) bool { return l.IgnoreUsers }) || slices.Contains(a.config.Access.Order.Users, config.None)
	hasOtherBackend := a.tokens != nil || len(a.databases) > 0 || a.config.HasCertificateUsers() || cli.Custom.Hooks != nil
	return a.config.DefinesUsers() && !admitsOtherNames && !hasOtherBackend
}

// isUnlisted reports whether no file accepts a name, and the user database is known to lack it.
func (a *policy) isUnlisted(username string) bool {
	u, err := a.databaseUser(username)
	inFile := a.passwords != nil && a.passwords.has(username) || a.ledger != nil && a.ledger.MayAccept(username)
	return u == nil && err == nil && !inFile
}

// noticeLostUsers is called with users that a file has just removed or changed. It does not block.
func (a *Access) noticeLostUsers(usernames []string) {
	lost := make(map[string]bool, len(usernames))
	for _, name := range usernames {
		lost[name] = true
	}
	a.current.Load().checkFileUsers(func(o owner, _ *ownerRecord) bool { return lost[o.name] })
}

// checkFileUsers starts the returnPeriod of the matching users that are in no file, and notes the new hashes of the others.
// A broker without any file has changed its backend, and has not removed anybody.
func (a *policy) checkFileUsers(match func(owner, *ownerRecord) bool) {
	if !a.hasUserFiles() {
		return
	}
	changed := false
	for o, r := range a.owners.selected(match) {
		hash, found := a.hashInFiles(o)
		next := &ownerRecord{Hash: r.Hash, Removed: true, missingSince: time.Now()}
		switch {
		case r.isDeleted() || found && (r.Removed || hash == r.Hash):
			continue
		case found:
			next = &ownerRecord{Hash: hash}
		case !r.Removed && a.hasPasswordInDatabase(o.name): // it has moved there
			next = nil
		}
		changed = a.owners.swap(o, r, next) || changed
	}
	if changed {
		a.owners.schedule(&a.rechecks, a.sweepOwners)
		a.rechecks.Go(func() { a.retryAfter(a.owners.save()) })
	}
}

// endSessionsOfFileUser ends a user's sessions at once, if the management API has deleted it from a password file.
func (a *policy) endSessionsOfFileUser(username string) {
	removed := a.owners.selected(func(o owner, r *ownerRecord) bool { return o.name == username && r.Removed })
	for o := range removed {
		if _, found := a.hashInFiles(o); found {
			delete(removed, o)
		}
	}
	if len(removed) > 0 {
		a.server.RecheckClients(func(cl *mqtt.Client) bool { return cl.Username() == username })
		a.retryAfter(a.endSessions(removed))
	}
}

// sweepOwners ends the sessions of the users that have not returned in time, and repeats what has failed.
func (a *Access) sweepOwners() {
	p, due := a.current.Load(), map[owner]*ownerRecord{}
	isExternal := func(key string, _ *config.Listener) bool { return key != "password_file" && key != "ledger_file" }
	for o, r := range a.owners.selected(func(_ owner, r *ownerRecord) bool { return r.isDeleted() || !r.missingSince.IsZero() }) {
		hash, found := p.hashInFiles(o)
		switch {
		case r.isDeleted():
			due[o] = r
		case found || !p.hasUserFiles() || p.hasPasswordInDatabase(o.name):
			a.owners.swap(o, r, &ownerRecord{Hash: r.Hash, Removed: hash == "" || hash != r.Hash})
		case time.Since(r.missingSince) < returnPeriod:
			a.owners.schedule(&a.rechecks, a.sweepOwners)
		case p.backendWithUser(o.name, true, isExternal) != "":
			a.owners.swap(o, r, &ownerRecord{Hash: r.Hash, Removed: true})
		default:
			due[o] = r
		}
	}
	a.retryAfter(errors.Join(a.endSessions(due), a.owners.save()))
}

var _ mqtt.OnSessionEstablish = lifecycle{}

// OnSessionEstablish keeps a client from resuming the session of an earlier user with its name.
func (h lifecycle) OnSessionEstablish(cl *mqtt.Client, pk *packets.Connect) {
	if cl.Username() == "" || cl.Inline() || isDashboardClient(cl) {
		return
	}
	if err := h.a.current.Load().claimName(cl, pk); err != nil {
		cl.HoldBack(fmt.Errorf("%w: update the owner of the sessions: %w", packets.ErrServerUnavailable, err))
	}
}

// claimName decides about a removed user's sessions, and records a file's user whose session may outlast it.
func (a *policy) claimName(cl *mqtt.Client, pk *packets.Connect) error {
	o, w := owner{cl.Tenant(), cl.Username()}, a.owners
	r := w.get(o)
	if r == nil && (!a.hasUserFiles() || pk.CleanStart && pk.Properties.SessionExpiryInterval == 0) {
		return nil
	}
	var next *ownerRecord
	hash, inFile := a.hashOnListener(a.listener(cl.Listener()), o.name)
	if inFile {
		next = &ownerRecord{Hash: hash}
	} else if by := a.requestOf(cl).AuthenticatedBy(); by != nil && keyOf(by) == "password_file" {
		return errors.New("the user was removed during its login")
	}
	switch {
	case r == nil || !r.Removed:
		if next != nil && (r == nil || r.Hash != hash) && w.swap(o, r, next) {
			a.retryAfter(w.save()) // the record applies even if it is not stored yet
		}
		return nil
	case r.Hash == "" || hash != r.Hash && !userdb.Matches(string(pk.Password), r.Hash):
		if err := a.endSessions(map[owner]*ownerRecord{o: r}); err != nil {
			return err
		}
	default:
		w.ending.Lock()
		w.swap(o, r, next)
		w.ending.Unlock()
		if err := w.save(); err != nil {
			return err
		}
	}
	return a.claimName(cl, pk) // the record is gone, or someone else has replaced it
}
