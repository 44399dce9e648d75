package userdb

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/linnetmq/linnet/mqtt"
)

// Tx collects changes that are committed together. Its reads see its own changes. A method that reports
// invalid input or a conflict has changed nothing, so the transaction can continue. It is not safe for
// concurrent use.
type Tx struct {
	nodes map[string]*node // recently decoded objects; nil until Preview

	db      *DB
	version uint64
	base    getter     // reads what the transaction has not changed
	run     *importRun // nil unless this is an import

	changes map[string]*change
	size    int               // bytes in changes
	ids     map[string]uint64 // of the roles and groups that links were resolved to
	added   Counts
	format  int      // that its records require, or 0
	deleted []uint64 // IDs of roles and groups

	bulk     bool // it deletes the users of a tenant
	unsaved  bool // it is never committed
	warnings []string
	omitted  int // warnings beyond maximumWarnings

	// For the Reviewer, if there is one.
	deletedUsers []*User
	movedUsers   []*User // they leave their tenant; only Name, Tenant and Version are set, to the old values
}

// change is the old and new value of a record; nil means that it does not exist.
type change struct {
	previous, raw []byte
	linked        []uint64 // the IDs that raw links to
	imported      []uint64 // those of the uncommitted record of an import that raw overwrites
}

func (db *DB) newTx(version uint64) *Tx {
	return &Tx{db: db, version: version, base: db.get, changes: map[string]*change{}, ids: map[string]uint64{}}
}

// Update calls f and commits its changes atomically, unless f returns an error. When it returns nil, they are
// on disk, and replicated in a cluster. They apply to new logins at once, and to connected clients shortly
// afterward; see Applied.
//
// Updates run one at a time, so f should not hash passwords or wait for the network. It may call the methods
// of db that read, which do not see its changes. ctx limits only the wait for other updates.
func (db *DB) Update(ctx context.Context, f func(*Tx) error) error {
	return db.writing(ctx, func() error {
		tx := db.newTx(db.issued + 1)
		if err := f(tx); err != nil {
			return err
		}
		return tx.reportRemovals(tx.commitUpdate)
	})
}

func (tx *Tx) commitUpdate() error {
	if err := tx.db.running.observe(tx.db, tx); err != nil {
		return err
	}
	return tx.commit()
}

// reportRemovals calls commit, and notifies the Reviewer if that deletes users or takes them out of their tenant.
func (tx *Tx) reportRemovals(commit func() error) error {
	if tx.deletedUsers == nil && tx.movedUsers == nil {
		return commit()
	}
	db := tx.db
	finish, err := db.reviewer.BeforeRemoval(db.lifetime, tx.deletedUsers, tx.movedUsers)
	if err != nil {
		return err
	}
	err = commit()
	finish(err == nil)
	var removed []*node
	for _, u := range slices.Concat(tx.deletedUsers, tx.movedUsers) {
		removed = append(removed, &node{key: userPrefix + u.Name})
	}
	db.rechecks.request(removed) // also for those that are not in the cache
	return err
}

// Version returns the version that the objects written by the transaction have.
func (tx *Tx) Version() uint64 { return tx.version }

// User returns a user, or ErrNotFound.
func (tx *Tx) User(name string) (*User, error) {
	return fetch(tx.get, userPrefix+name, tx.db.user)
}

// Group returns a group, or ErrNotFound.
func (tx *Tx) Group(name string) (*Group, error) {
	return fetch(tx.get, groupPrefix+name, (*record).group)
}

// Role returns a role, or ErrNotFound.
func (tx *Tx) Role(name string) (*Role, error) {
	return fetch(tx.get, rolePrefix+name, (*record).role)
}

// Settings returns the settings.
func (tx *Tx) Settings() (*Settings, error) { return fetch(tx.get, settingsKey, (*record).settings) }

// Create is like Put, but returns ErrExists if there is an object with the same name.
func (tx *Tx) Create(o Object) error { return tx.put(o, create) }

// Put creates or replaces an object, and sets its Version. If that was not zero, the stored object must have
// the same one; otherwise the error is ErrChanged. The roles and groups that the object links to must exist.
func (tx *Tx) Put(o Object) error { return tx.put(o, replace) }

// PutOnce is like Put, but fails if the transaction has already written the object.
func (tx *Tx) PutOnce(o Object) error { return tx.put(o, replaceOnce) }

// Delete deletes an object, or returns ErrNotFound. A role or group disappears from everything that links to
// it, at a cost that does not depend on how many objects do. Their versions stay the same. An import cannot
// delete.
func (tx *Tx) Delete(kind Kind, name string) error {
	key := kind.prefix() + name
	raw, err := tx.get(key)
	switch {
	case err != nil:
		return err
	case tx.run != nil:
		return errors.New("an import cannot delete " + describe(key))
	case raw == nil:
		return fmt.Errorf("%s %w", describe(key), ErrNotFound)
	}
	if replacement := tx.reviewDeletion(key, raw); replacement != nil {
		return tx.store(key, raw, replacement)
	}
	if err := tx.set(key, raw, nil, nil); err != nil {
		return err
	}
	if _, id := header(raw); kind != KindUser {
		tx.deleted = append(tx.deleted, id)
		delete(tx.ids, key)
	}
	return nil
}

// Exists reports whether there is such an object.
func (tx *Tx) Exists(kind Kind, name string) (bool, error) {
	raw, err := tx.get(kind.prefix() + name)
	return raw != nil, err
}

func (tx *Tx) get(key string) ([]byte, error) {
	if c := tx.changes[key]; c != nil {
		return c.raw, nil
	}
	return tx.base(key)
}

// putMode specifies what put does if the object exists.
type putMode byte

const (
	create putMode = iota
	replace
	replaceOnce
)

func (tx *Tx) put(o Object, mode putMode) error {
	key, r := o.record()
	current, err := tx.get(key)
	if err != nil {
		return err
	}
	version, _ := header(current)
	if key == settingsKey {
		version = max(version, initialVersion)
	}
	switch expected := *o.version(); {
	case mode == create && version != 0:
		return fmt.Errorf("%s %w", describe(key), ErrExists)
	case mode == replaceOnce && version == tx.version:
		return fmt.Errorf("%s appears more than once; remove the duplicate", describe(key))
	case mode != create && expected != 0 && expected != version:
		return fmt.Errorf("%s %w; read it again", describe(key), ErrChanged)
	}
	previous, _ := decode(key, current) // a damaged record can be replaced
	if u, ok := o.(*User); ok {
		if r.Old, err = u.oldPasswordAfter(previous); err != nil {
			return err
		}
		r.SetByTenant = u.tenantsRestrictions(previous)
		r.Locked = r.Tenant != "" && slices.ContainsFunc(u.restrictions(), func(name string) bool { return !slices.Contains(r.SetByTenant, name) })
	}
	tx.complete(key, previous, r)
	if err := tx.store(key, current, r); err != nil {
		return err
	}
	tx.review(key, previous, r)
	if u, ok := o.(*User); ok && !tx.unsaved {
		tx.reviewName(u)
	}
	*o.version() = tx.version
	return tx.run.count(tx, key, current == nil)
}

// raiseFormat notes the format that a record needs.
func (tx *Tx) raiseFormat(r *record) {
	switch {
	case slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.ByTenant }):
		tx.format = max(tx.format, issuerFormat)
	case r.LoginMethod.Limited(), r.Enforced != nil:
		tx.format = max(tx.format, limitsFormat)
	case r.Tenant != "":
		tx.format = max(tx.format, tenantFormat)
	}
}

// store validates a record, and writes it in place of current.
func (tx *Tx) store(key string, current []byte, r *record) error {
	if err := r.validate(key); err != nil {
		return err
	}
	if err := tx.checkPrefixes(key, current, r.Rules); err != nil {
		return err
	}
	if err := tx.resolveLinks(key, r); err != nil {
		return err
	}
	tx.raiseFormat(r)
	r.sort()
	r.version = tx.version
	if _, r.id = header(current); r.id == 0 && key[:1] != userPrefix {
		r.id = rand.Uint64() | 1 // never zero
	}
	raw, err := r.encode()
	if err != nil {
		return err
	}
	return tx.set(key, current, raw, r.linkedIDs())
}

// resolveLinks sets the IDs of a record's links.
func (tx *Tx) resolveLinks(key string, r *record) error {
	for _, list := range r.linkLists() {
		for i := range *list.links {
			l := &(*list.links)[i]
			target := list.kind.prefix() + l.Name
			if l.ID = tx.ids[target]; l.ID != 0 {
				continue
			}
			raw, err := tx.get(target)
			if err != nil {
				return err
			}
			if _, l.ID = header(raw); l.ID == 0 {
				field := list.field
				if key != settingsKey {
					field = fmt.Sprintf("%s[%d]", field, i)
				}
				return &InvalidError{Field: field, Reason: describe(target) + " does not exist; create it first", Missing: list.kind}
			}
			tx.ids[target] = l.ID
		}
	}
	return nil
}

func (tx *Tx) set(key string, current, raw []byte, linked []uint64) error {
	c := tx.changes[key]
	if c == nil {
		if len(tx.changes) >= maximumChanges {
			return invalid("changes", "more than %d objects would change at once; split the change, or use an import", maximumChanges)
		}
		c = &change{previous: current}
		tx.changes[key] = c
	}
	c.raw, c.linked = raw, linked
	tx.size += len(current) + len(raw)
	switch {
	case current == nil:
		tx.added.count(key, 1)
	case raw == nil:
		tx.added.count(key, -1)
	}
	return nil
}

// commit writes the changes in one commit of the store. It writes only the index entries that differ, because
// a full store accepts only replacements and deletions. The caller holds db.writeSlot.
func (tx *Tx) commit() error {
	if len(tx.changes) == 0 {
		return nil
	}
	db, next := tx.db, tx.db.meta
	var notes []mqtt.Note
	previous := make(map[string][]byte, len(tx.changes))
	for _, key := range slices.Sorted(maps.Keys(tx.changes)) {
		c := tx.changes[key]
		before := linkedIn(key, c.previous)
		linked := slices.DeleteFunc(c.linked, func(id uint64) bool { return slices.Contains(tx.deleted, id) })
		notes = append(notes, mqtt.Note{Key: key, Value: c.raw})
		notes = appendIndex(notes, key, linked, before, []byte{})
		notes = appendIndex(notes, key, append(before, c.imported...), linked, nil)
		previous[key] = c.previous
	}
	for _, id := range tx.deleted {
		entries, all, err := db.fewIndexEntries(id)
		if err != nil {
			return err
		}
		if notes = append(notes, entries...); !all {
			next.Deleted = append(slices.Clip(next.Deleted), id)
		}
	}
	next.add(tx.added)
	next.Format = max(next.Format, tx.format)
	db.issued++
	if err := db.write(next, notes, previous); err != nil {
		return err
	}
	db.commits.Add(1)
	tx.logWarnings()
	if len(next.Deleted) > 0 {
		signal(db.tidyWanted)
	}
	return nil
}

// linkedIn returns the IDs that a stored record links to. A damaged record has none, so that it can be replaced.
func linkedIn(key string, raw []byte) []uint64 {
	r, _ := decode(key, raw)
	return r.linkedIDs()
}

// appendIndex appends the notes that write an object's index entries for the IDs that are not in except. A nil
// value deletes them.
func appendIndex(notes []mqtt.Note, key string, ids, except []uint64, value []byte) []mqtt.Note {
	for _, id := range ids {
		if !slices.Contains(except, id) {
			notes = append(notes, mqtt.Note{Key: indexOf(id) + key, Value: value})
		}
	}
	return notes
}

// fewIndexEntries returns the notes that delete the first index entries of an ID, and whether that is all of them.
func (db *DB) fewIndexEntries(id uint64) (notes []mqtt.Note, all bool, err error) {
	const few = 16
	err = db.book.Range(indexOf(id), endOf(indexOf(id)), func(key string, _ []byte) bool {
		notes = append(notes, mqtt.Note{Key: key})
		return len(notes) < few
	})
	return notes, len(notes) < few, err
}
