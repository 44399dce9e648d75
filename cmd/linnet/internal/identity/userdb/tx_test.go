package userdb

import (
	"errors"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

func TestUpdateIsAtomicAndVersioned(t *testing.T) {
	t.Parallel()
	server, _ := newServer(t)
	db := open(t, server)
	ann := &User{
		Name: "a/+/#: ü\n", Labels: Labels{"Ann", "d"}, PasswordHash: testHash, ClientID: "c", ReadOnly: true,
		Expires: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC), Rules: []Rule{allow(All, "a/#")}, Roles: links("r"), Groups: links("g"),
	}
	put(t, db, &Role{Name: "r"}, &Group{Name: "g"}, ann)
	stale := *ann
	put(t, db, ann)
	for want, f := range map[error]func(*Tx) error{
		ErrChanged:  putAll(&User{Name: "bob"}, &stale),
		ErrExists:   func(tx *Tx) error { return tx.Create(&Role{Name: "r"}) },
		ErrNotFound: func(tx *Tx) error { return errors.Join(tx.Delete(KindRole, "r"), tx.Delete(KindUser, "bob")) },
	} {
		if err := db.Update(t.Context(), f); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	db.Stop()
	if err := db.Update(t.Context(), putAll()); !errors.Is(err, mqtt.ErrServerClosed) {
		t.Errorf("after Stop: %v", err)
	}
	db = open(t, server)
	if got, err := db.User(ann.Name); err != nil || !reflect.DeepEqual(got, ann) || db.Stats().Counts != (Counts{1, 1, 1}) {
		t.Errorf("got %+v, %v, %+v; want %+v", got, err, db.Stats(), ann)
	}
}

func TestInvalidInputNamesTheField(t *testing.T) {
	t.Parallel()
	db := newDB(t, &Role{Name: "r"})
	for _, c := range []struct {
		field string
		o     Object
	}{
		{"username", &User{}},
		{"username", &User{Name: "a\x00"}},
		{"name", &Role{Name: strings.Repeat("x", MaximumName+1)}},
		{"description", &Group{Name: "g", Description: "\xff"}},
		{"password_hash", &User{Name: "u", PasswordHash: "plain text"}},
		{"password_hash", &User{Name: "u", PasswordHash: "$7$1"}},
		{"roles[1]", &User{Name: "u", Roles: links("r", "r")}},
		{"roles[1]", &Group{Name: "g", Roles: links("r", "missing")}},
		{"anonymous_group", &Settings{AnonymousGroup: "missing"}},
		{"rules", &Role{Name: "r", Rules: slices.Repeat([]Rule{allow(All, "a")}, MaximumRules+1)}},
		{"rules[1].topic", &Role{Name: "r", Rules: []Rule{allow(All, "a"), allow(All, "a/#/b")}}},
		{"rules[0].topic", &Role{Name: "r", Rules: []Rule{allow(All, "$share/g/a")}}},
		{"rules[0].action", &Role{Name: "r", Rules: []Rule{allow("write", "a")}}},
	} {
		err := db.Update(t.Context(), putAll(c.o))
		if got, ok := errors.AsType[*InvalidError](err); !ok || got.Field != c.field {
			t.Errorf("got %v, want an error in %s", err, c.field)
		}
	}
}

func TestQueries(t *testing.T) {
	t.Parallel()
	db := newDB(t, &Role{Name: "r"}, &Group{Name: "g", Roles: links("r")},
		&User{Name: "ann", Roles: links("r")}, &User{Name: "anna", Groups: links("g")}, &User{Name: "bob", Roles: links("r"), Groups: links("g")},
		&User{Name: "joANN", Roles: links("r")})
	put(t, db, &User{Name: "joANN"})
	for q, want := range map[Query]string{
		{}: "ann anna bob joANN", {After: "ann", Limit: 2}: "anna bob", {Offset: 2, Limit: 1}: "bob", {Prefix: "an"}: "ann anna",
		{Prefix: "an", After: "c"}: "", {Contains: "Ann"}: "ann anna joANN", {Role: "r"}: "ann bob", {Group: "g", After: "anna"}: "bob",
		{Role: "r", Group: "g"}: "bob",
	} {
		if got := strings.Join(names(t, db.Users(t.Context(), q)), " "); got != want {
			t.Errorf("%+v: got %q, want %q", q, got, want)
		}
	}
	if n, err := db.Count(t.Context(), KindGroup, Query{Role: "r"}); n != 1 || err != nil {
		t.Errorf("groups with the role: %d, %v", n, err)
	}
	if _, err := db.Count(t.Context(), KindUser, Query{Role: "missing"}); !errors.Is(err, ErrNotFound) {
		t.Errorf("holders of a missing role: %v", err)
	}
}

func TestDeletedRoleDoesNotReturn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := newDB(t, &Role{Name: "device"})
		must(t, db.Update(t.Context(), func(tx *Tx) error { return devices(tx, 2*scanBatch) }))
		if n := len(names(t, db.Users(t.Context(), Query{Role: "device"}))); n != 2*scanBatch {
			t.Errorf("%d holders", n)
		}
		remove(t, db, KindRole, "device")
		put(t, db, &Role{Name: "device", Rules: []Rule{allow(All, "#")}})
		u, err := db.User(device(1))
		must(t, err)
		d, err := db.Try(Request{Username: u.Name, Action: Publish, Topic: "a"}, nil)
		must(t, err)
		synctest.Wait()
		if n := records(t, db, indexPrefix); len(u.Roles) > 0 || d.Result != mqtt.Pass || n > 0 {
			t.Errorf("roles %v, decision %v, %d index entries", u.Roles, d, n)
		}
	})
}

func TestFullStoreAcceptsDisablingAndDeleting(t *testing.T) {
	t.Parallel()
	server, disk := newServer(t)
	db := open(t, server)
	put(t, db, &Role{Name: "r"}, &User{Name: "ann", Roles: links("r")}, &User{Name: "bob"})
	disk.full.Store(true)
	if err := db.Update(t.Context(), putAll(&User{Name: "new"})); !errors.Is(err, mqtt.ErrStoreFull) || !strings.HasSuffix(err.Error(), "the store has no space left: raise the maximum") {
		t.Errorf("adding a user: %v", err)
	}
	put(t, db, &User{Name: "ann", Roles: links("r"), Disabled: true})
	remove(t, db, KindUser, "bob")
	remove(t, db, KindRole, "r")
	if u, err := db.User("ann"); err != nil || !u.Disabled || db.Stats().Counts != (Counts{Users: 1}) || db.Stats().Failures != 1 {
		t.Errorf("%+v, %v, %+v", u, err, db.Stats())
	}
}

func TestOnlyObjectsInUseAreCachedAndRechecked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db := newDB(t, &Role{Name: "r"}, &User{Name: "ann", Roles: links("r")})
		n, err := db.node(userPrefix + "ann")
		must(t, err)
		for i, o := range []Object{&User{Name: "bob"}, &Role{Name: "r"}} {
			put(t, db, o)
			must(t, db.Applied(t.Context()))
			if s := db.Stats(); s.Rechecks != uint64(i) || s.Cached != 3 {
				t.Errorf("after a change of %+v: %+v", o, s)
			}
		}
		runtime.KeepAlive(n)
		runtime.GC()
		if n := len(db.cache.inUse(nil, true)); n != 1 {
			t.Errorf("%d objects are in memory; want only the settings", n)
		}
	})
}

func TestNewerFormatIsRefused(t *testing.T) {
	t.Parallel()
	server := mqtt.New(nil)
	must(t, server.Notebook(notebook).Write(t.Context(), mqtt.Note{Key: metaKey, Value: []byte(`{"format":5}`)}))
	if _, err := Open(server, Options{}); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Error(err)
	}
}

func TestRulesWithPrefixes(t *testing.T) {
	t.Parallel()
	db := newDB(t, &User{Name: "bob", Rules: []Rule{deny(All, "$history/#")}}) // an ordinary topic without message histories
	for _, topic := range []string{"$exclusive/a", "$delayed/+/a"} {
		rules := []Rule{deny(All, topic)}
		err := db.Update(t.Context(), putAll(&User{Name: "ann", Rules: rules}))
		if e, ok := errors.AsType[*InvalidError](err); !ok || e.Field != "rules[0].topic" {
			t.Errorf("%s: %v", topic, err)
		}
		_, err = db.Import(t.Context(), nil, putAll(&User{Name: "ann", Rules: rules}))
		must(t, err)
		put(t, db, &User{Name: "ann", Rules: rules, Disabled: true},
			&Role{Name: "r", Rules: []Rule{{Action: Publish, Topic: topic, Match: Mosquitto}, {Action: SubscribeOnly, Topic: topic, Match: Literal}}})
	}
}
