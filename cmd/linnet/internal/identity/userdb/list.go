package userdb

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/mqtt"
)

// Query selects objects, which are returned in the byte order of their names. The zero value selects all.
type Query struct {
	// After skips the names up to and including this one. For the next page, pass the last name of a page.
	After string
	// Prefix selects the names that begin with it. Other names are not read.
	Prefix string
	// Contains selects the names that contain it, ignoring case. It may have to read all names.
	Contains string
	// Role selects the users or groups that link to this role themselves, and Group the members of this group.
	// Other objects are not read. If the role or group does not exist, the error is ErrNotFound.
	Role, Group string
	// Tenant selects the users of this tenant. Other objects are not read.
	Tenant string
	// Offset skips this many results, at a cost that grows with it. Limit, if positive, is the most to return.
	Offset, Limit int
}

// scanBatch is how many records a scan reads while commits have to wait.
const scanBatch = 256

// Users returns the users that a query selects, in bounded memory. An error is the last element. No lock is
// held between elements, so changes that are made meanwhile may or may not be included.
func (db *DB) Users(ctx context.Context, q Query) iter.Seq2[*User, error] {
	return list(ctx, db, KindUser, q, db.user)
}

// Groups is like Users for groups.
func (db *DB) Groups(ctx context.Context, q Query) iter.Seq2[*Group, error] {
	return list(ctx, db, KindGroup, q, (*record).group)
}

// Roles is like Users for roles.
func (db *DB) Roles(ctx context.Context, q Query) iter.Seq2[*Role, error] {
	return list(ctx, db, KindRole, q, (*record).role)
}

// Count returns how many objects a query selects, by reading them; set Limit to bound the work. Stats has the
// totals.
func (db *DB) Count(ctx context.Context, kind Kind, q Query) (n int, err error) {
	err = db.scan(ctx, kind, q, func(getter, mqtt.Note) (bool, error) {
		n++
		return true, nil
	})
	return n, err
}

// Export returns all roles, all groups, the settings, and all users, which is an order that Import accepts. Their
// versions are zero. Like Users, it is not a snapshot.
func (db *DB) Export(ctx context.Context) iter.Seq2[Object, error] {
	settings := func(yield func(*Settings, error) bool) { yield(db.Settings()) }
	return func(yield func(Object, error) bool) {
		_ = export(db.Roles(ctx, Query{}), yield) && export(db.Groups(ctx, Query{}), yield) &&
			export(settings, yield) && export(db.Users(ctx, Query{}), yield)
	}
}

func export[T Object](objects iter.Seq2[T, error], yield func(Object, error) bool) (more bool) {
	for o, err := range objects {
		if err != nil {
			yield(nil, err)
			return false
		}
		if *o.version() = 0; !yield(o, nil) {
			return false
		}
	}
	return true
}

func list[T any](ctx context.Context, db *DB, kind Kind, q Query, as func(*record, string) *T) iter.Seq2[*T, error] {
	return func(yield func(*T, error) bool) {
		if err := db.scan(ctx, kind, q, func(targets getter, n mqtt.Note) (bool, error) {
			r, err := targets.resolve(n.Key, n.Value)
			return err == nil && yield(as(r, n.Key[1:]), nil), err
		}); err != nil {
			yield(nil, err)
		}
	}
}

// scan calls visit for the records that a query selects. targets reads the headers of the roles and groups
// that they link to.
func (db *DB) scan(ctx context.Context, kind Kind, q Query, visit func(targets getter, n mqtt.Note) (more bool, err error)) error {
	ids, err := db.requiredLinks(&q)
	if err != nil {
		return err
	}
	index := ""
	if len(ids) > 0 {
		index = indexOf(ids[0])
	}
	base := index + kind.prefix()
	from, to, position := base+q.Prefix, endOf(base+q.Prefix), 0
	if q.After != "" {
		from = max(from, base+q.After+"\x00")
	}
	for from != "" && from < to {
		if err := ctx.Err(); err != nil {
			return err
		}
		var batch []mqtt.Note
		if batch, from, err = db.readCommitted(from, to, index, strings.ToLower(q.Contains)); err != nil {
			return err
		}
		targets := db.headers()
		for _, n := range batch {
			if !linksToAll(n, ids, q.Tenant) { // the index may have entries that are out of date
				continue
			}
			if position++; position <= q.Offset {
				continue
			}
			if more, err := visit(targets, n); !more || position-max(q.Offset, 0) == q.Limit {
				return err
			}
		}
	}
	return nil
}

// requiredLinks returns the IDs of the tenant, group and role of a query.
func (db *DB) requiredLinks(q *Query) (ids []uint64, err error) {
	if q.Tenant != "" {
		ids = append(ids, tenantID(q.Tenant))
	}
	for _, key := range []string{groupPrefix + q.Group, rolePrefix + q.Role} {
		if len(key) == 1 {
			continue
		}
		raw, err := db.get(key)
		if err != nil {
			return nil, err
		}
		if raw == nil {
			return nil, fmt.Errorf("%s %w", describe(key), ErrNotFound)
		}
		_, id := header(raw)
		ids = append(ids, id)
	}
	return ids, nil
}

func linksToAll(n mqtt.Note, ids []uint64, tenant string) bool {
	if len(ids) == 0 {
		return true
	}
	r, _ := decode(n.Key, n.Value)                      // a damaged record has no links
	if r == nil || tenant != "" && r.Tenant != tenant { // two tenants can have the same ID
		return false
	}
	linked := r.linkedIDs()
	return !slices.ContainsFunc(ids, func(id uint64) bool { return !slices.Contains(linked, id) })
}

// readCommitted reads a batch of a range, and returns the committed records whose names contain a lowercase
// string. If index is not empty, the range consists of index entries with that prefix.
func (db *DB) readCommitted(from, to, index, contains string) (found []mqtt.Note, next string, err error) {
	db.view.RLock()
	defer db.view.RUnlock()
	batch, next, err := db.readBatch(from, to, scanBatch)
	if err != nil {
		return nil, "", err
	}
	for _, n := range batch {
		n.Key = n.Key[len(index):]
		switch {
		case contains != "" && !strings.Contains(strings.ToLower(n.Key[1:]), contains):
			continue
		case index != "":
			n.Value, err = db.getLocked(n.Key)
		default:
			n.Value, err = db.committedLocked(n.Key, n.Value)
		}
		if err != nil {
			return nil, "", err
		}
		if n.Value != nil {
			found = append(found, n)
		}
	}
	return found, next, nil
}

// headers returns a getter that reads each record once, and returns only its header.
func (db *DB) headers() getter {
	seen := map[string][]byte{}
	return func(key string) ([]byte, error) {
		if raw, ok := seen[key]; ok {
			return raw, nil
		}
		raw, err := db.get(key)
		if err == nil {
			seen[key] = slices.Clone(raw[:min(headerSize, len(raw))])
		}
		return raw, err
	}
}
