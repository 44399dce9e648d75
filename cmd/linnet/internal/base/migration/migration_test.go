package migration

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/identity/userdb"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
)

// disk is full after a number of writes, which leaves the same data as a crash at that point.
type disk struct {
	kv.KV
	writesLeft atomic.Int64
}

const unlimited = 1 << 40

func (d *disk) Apply(b *kv.Batch, durable bool) error {
	if b.Grows() && d.writesLeft.Add(-1) < 0 {
		return kv.ErrNoSpace
	}
	return d.KV.Apply(b, durable)
}

// site is a store that several releases use in turn.
type site struct {
	t      *testing.T
	disk   *disk
	server *mqtt.Server
	log    strings.Builder
}

func newSite(t *testing.T, tenants bool) *site {
	s := &site{t: t, disk: &disk{KV: bridgetest.NewDisk()}}
	s.disk.writesLeft.Store(unlimited)
	o := bridgetest.Disk{KV: s.disk}.Options(t)
	o.Tenants = tenants
	s.server = mqtt.New(o)
	t.Cleanup(func() { s.server.Close() })
	return s
}

func (s *site) check(errs ...error) {
	s.t.Helper()
	if err := errors.Join(errs...); err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) run() Record { return Run(s.server, slog.New(slog.NewTextHandler(&s.log, nil))) }

func (s *site) put(book, key, value string) {
	s.t.Helper()
	s.check(s.server.Notebook(book).Write(s.t.Context(), mqtt.Note{Key: key, Value: []byte(value)}))
}

func (s *site) get(book, key string) string {
	value, err := s.server.Notebook(book).Get(key)
	s.check(err)
	return string(value)
}

func (s *site) createTenant(name string) {
	_, err := s.server.Tenants().Create(s.t.Context(), name, mqtt.TenantSettings{}, false)
	s.check(err)
}

func (s *site) logDeletion(name string, status int) {
	s.put("history", "change/"+name, fmt.Sprintf(`{"entry":{"at":%q,"operation":"deleteTenant","status":%d,"details":{"tenant":%q}}}`,
		time.Now().Format(time.RFC3339Nano), status, name))
}

// disableAsOldRelease writes what 0.4 does for anybody, and 0.5 for an operator.
func (s *site) disableAsOldRelease(name string) {
	var meta struct{ Version uint64 }
	s.check((&migration{server: s.server}).read("users", "m", &meta))
	version := max(meta.Version, 1) + 1
	s.put("users", "u"+name, string(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, version), 0))+`{"tenant":"a","disabled":true}`)
	s.put("users", "m", fmt.Sprintf(`{"format":2,"version":%d}`, version))
}

// backUp returns a function that restores the notebooks that the histories change.
func (s *site) backUp() (restore func()) {
	saved := map[string][]mqtt.Note{notebook: nil, deletedNotebook: nil, usersNotebook: nil, historyNotebook: nil}
	for book := range saved {
		s.check(s.server.Notebook(book).Range("", "", func(key string, value []byte) bool {
			saved[book] = append(saved[book], mqtt.Note{Key: key, Value: []byte(string(value))})
			return true
		}))
	}
	return func() {
		for book, notes := range saved {
			s.check(s.server.Notebook(book).DeleteRange(s.t.Context(), "", ""), s.server.Notebook(book).Write(s.t.Context(), notes...))
		}
	}
}

// model is what docs/dev/migrations.md promises about a store.
type model struct {
	servedBy05, migrated bool
	// names has the users, which are "locked", "unlocked" or "of 0.4" until migrated, and the "deleted" tenants.
	names map[string]string
}

func (m *model) clone() model { return model{m.servedBy05, m.migrated, maps.Clone(m.names)} }

// serve starts this release, compares it with the model, and has an operator disable a user.
func (s *site) serve(m *model, writes int64, user string) {
	s.log.Reset()
	s.disk.writesLeft.Store(writes)
	r := s.run()
	s.disk.writesLeft.Store(unlimited)
	<-time.After(time.Minute) // the store finds that it has space again
	finished := !strings.Contains(s.log.String(), "cannot finish")
	if writes == unlimited && !finished || (r.Origin == release04) == m.servedBy05 {
		s.t.Fatalf("got %+v for %+v: %s", r, m, &s.log)
	}
	m.migrated = m.migrated || finished
	db, err := userdb.Open(s.server, userdb.Options{UnlockedVersion: func() uint64 { return r.UsersVersion }})
	s.check(err)
	defer db.Stop()
	for name, state := range m.names {
		if state == "deleted" {
			if r.Origin == release04 && !r.MissesDeletions && s.get(deletedNotebook, name) == "" {
				s.t.Fatalf("the deletion of %s is forgotten", name)
			}
			continue
		}
		u, err := db.User(name)
		s.check(err)
		want := state == "unlocked" || state == "of 0.4" && !m.servedBy05
		if got := new(userdb.User).RestrictAsTenant(u) == nil; got != want {
			s.t.Fatalf("user %s is %s, but its tenant may enable it: %t", name, state, got)
		}
		if want && finished {
			m.names[name] = "unlocked"
		}
	}
	s.check(db.Update(s.t.Context(), func(tx *userdb.Tx) error { return tx.Put(&userdb.User{Name: user, Tenant: "a", Disabled: true}) }))
	m.names[user] = "locked"
}

func TestHistories(t *testing.T) {
	t.Parallel()
	for _, seed := range need.Seeds(t, 10, 40, 400) {
		synctest.Test(t, func(t *testing.T) {
			s, random, m := newSite(t, true), rand.New(rand.NewPCG(seed, 0)), model{names: map[string]string{}}
			s.createTenant("a")
			restore, saved := s.backUp(), m.clone()
			events := strings.Fields("0.4 0.4 0.4 0.5 start start start interrupted interrupted backup restore")
			for step := range 20 {
				event, user := events[random.IntN(len(events))], fmt.Sprint("user", random.IntN(5))
				if m.migrated && strings.HasPrefix(event, "0.") { // those releases can return only with a backup from before
					continue
				}
				t.Log(seed, event, user)
				switch event {
				case "0.4":
					tenant := fmt.Sprint("tenant", step)
					s.disableAsOldRelease(user)
					s.logDeletion(tenant, 204)
					m.names[user], m.names[tenant] = "of 0.4", "deleted"
				case "0.5":
					s.put("deleted-tenants", "$gaps", "null")
					s.disableAsOldRelease(user)
					m.names[user], m.servedBy05 = "locked", true
				case "start":
					s.serve(&m, unlimited, user)
				case "interrupted":
					s.serve(&m, random.Int64N(3), user)
				case "backup":
					restore, saved = s.backUp(), m.clone()
				case "restore":
					restore()
					m = saved.clone()
				}
			}
		})
	}
}

func TestOnlyRealDeletionsAreRecorded(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	s.createTenant("again")
	for name, status := range map[string]int{"gone": 204, "again": 204, "misspelled": 404} {
		s.logDeletion(name, status)
	}
	s.run()
	for _, name := range []string{"gone", "again", "misspelled"} {
		if (s.get(deletedNotebook, name) != "") != (name == "gone") {
			t.Errorf("%s: %q", name, s.get(deletedNotebook, name))
		}
	}
}

func TestNewStoreIsNeverTakenForAnOldOne(t *testing.T) {
	t.Parallel()
	for _, tenants := range []bool{false, true} {
		s := newSite(t, tenants)
		s.run()
		s.logDeletion("a", 204)
		if r := s.run(); r != (Record{Release: datadir.CurrentRelease(), Origin: datadir.UnknownRelease, BacklogUntil: r.BacklogUntil, CreatedAt: r.CreatedAt}) {
			t.Errorf("got %+v", r)
		}
	}
}

func TestDamagedRecordUnlocksNothing(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	s.createTenant("a")
	s.disableAsOldRelease("ann")
	s.put(notebook, recordKey, "{")
	if r := s.run(); r != (Record{MissesDeletions: true}) || !strings.Contains(s.log.String(), "damaged") {
		t.Errorf("got %+v: %s", r, &s.log)
	}
}
