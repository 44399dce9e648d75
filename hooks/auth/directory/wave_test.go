package directory

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/hooks/auth/passwd"
	"github.com/linnetmq/linnet/hooks/auth/verified"
	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/ratelimit"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// beginLogin sends a CONNECT, and returns a function that waits for the answer.
func beginLogin(t *testing.T, s *mqtttest.Server, name, password string) func() packets.Code {
	t.Helper()
	c := mqtttest.NewClient(t, s.Conn(t), packets.V5)
	c.Send(mqtttest.Login(name, name, password))
	return func() packets.Code { return mqtttest.ExpectWithin[*packets.Connack](c, time.Hour).Code }
}

// narrow is a Backend with few connections.
type narrow struct {
	fake
	connections chan struct{}
}

func (b *narrow) Lookup(ctx context.Context, r *auth.Request) (*User, error) {
	select {
	case b.connections <- struct{}{}:
		defer func() { <-b.connections }()
		return b.fake.Lookup(ctx, r)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// More logins at once than the Backend answers within any timeout: all wait, ask once, and get in.
func TestWaveWaitsForTheBackend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := &narrow{fake{takes: 200 * time.Millisecond}, make(chan struct{}, 8)}
		source := open(t, backend, Options{Refresh: time.Hour})
		s := serve(t, source)
		var all sync.WaitGroup
		for i := range 1000 { // 25 s
			all.Go(func() {
				name := fmt.Sprint("user", i)
				if code := beginLogin(t, s, name, name)(); code != packets.CodeSuccess {
					t.Errorf("%s: %v", name, code)
				}
			})
		}
		all.Wait()
		if st := source.Stats(); st.Failures > 0 || st.Waiting > 0 || backend.fetchedAt.Load() != 1000 {
			t.Errorf("%d lookups, %+v", backend.fetchedAt.Load(), st)
		}
	})
}

// What changes while a login waits to hash counts for it.
func TestChangeWhileLoginWaits(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		now  User
		want packets.Code
	}{
		"nothing":      {User{Password: "x"}, packets.CodeSuccess},
		"new password": {User{Password: "y"}, packets.ErrBadUsernameOrPassword},
		"kept out":     {User{Password: "x", Refused: true}, packets.ErrBadUsernameOrPassword},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				users := &table{users: map[string]User{"ann": {Password: "x"}}}
				source := open(t, users, Options{})
				source.hashing = ratelimit.NewQueue(0)
				s := serve(t, source)
				answer := beginLogin(t, s, "ann", "x")
				<-time.After(5 * time.Minute)
				users.put("ann", tt.now)
				source.hashing.Leave()
				if code := answer(); code != tt.want {
					t.Errorf("%v, want %v", code, tt.want)
				}
				s.RecheckAccess()
				synctest.Wait()
				if _, in := s.Client("ann"); in != (tt.want == packets.CodeSuccess) {
					t.Errorf("connected after a recheck: %t", in)
				}
			})
		})
	}
}

func TestRememberedOverRestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, users := disk{memory.New()}, &table{users: map[string]User{}}
		newPassword := func() string {
			secret, encoded, _ := passwd.NewSecret()
			users.put("ann", User{Password: encoded})
			return secret
		}
		restart := func(when, password string, want packets.Code, hashes int) {
			t.Helper()
			store, _ := storage.New(func() (kv.KV, error) { return d, nil }, storage.Options{Name: "disk"})
			remembered, _ := verified.New([]byte("0123456789abcdef"), nil)
			source, _ := New(users, Options{Name: "table", Verified: remembered})
			source.hashing = ratelimit.NewQueue(0)
			s := mqtttest.NewBareServer(t, &mqtt.Options{Store: store}, remembered, &access{o: auth.Options{Sources: []auth.Source{source}}})
			defer s.Close()
			answer := beginLogin(t, s, "ann", password)
			synctest.Wait()
			waited := source.Stats().Waiting
			source.hashing.Leave()
			if code := answer(); code != want || waited != hashes {
				t.Errorf("%s: %v after %d hashes, want %v after %d", when, code, waited, want, hashes)
			}
		}
		first := newPassword()
		restart("first", first, packets.CodeSuccess, 1)
		restart("again", first, packets.CodeSuccess, 0)
		restart("wrong", "x", packets.ErrBadUsernameOrPassword, 1)
		newPassword()
		restart("the old password", first, packets.ErrBadUsernameOrPassword, 1)
	})
}

// A remembered password has its quick answer only behind a few guesses.
func TestRememberedPasswordBehindGuesses(t *testing.T) {
	t.Parallel()
	for guesses, wantWaiting := range map[int]int{19: 19, 20: 21} {
		synctest.Test(t, func(t *testing.T) {
			source := open(t, &table{users: map[string]User{"ann": {Password: "x"}}}, Options{})
			s := serve(t, source)
			for range 30 {
				beginLogin(t, s, "ann", "x")()
			}
			source.hashing = ratelimit.NewQueue(0)
			for i := range guesses {
				beginLogin(t, s, "ann", strconv.Itoa(i))
			}
			synctest.Wait()
			answer := beginLogin(t, s, "ann", "x")
			synctest.Wait()
			if n := source.Stats().Waiting; n != wantWaiting {
				t.Errorf("behind %d guesses %d wait, want %d", guesses, n, wantWaiting)
			}
			source.hashing.Leave()
			answer()
			<-time.After(time.Minute) // for the other answers
		})
	}
}

// A guess that was hashed still counts. Otherwise each failure that is tolerated would bring a burst of glances.
func TestRememberedPasswordAfterWrongGuesses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		source := open(t, &table{users: map[string]User{"ann": {Password: "x"}}}, Options{})
		s := serve(t, source)
		beginLogin(t, s, "ann", "x")()
		for i := range 20 {
			beginLogin(t, s, "ann", strconv.Itoa(i))()
		}
		source.hashing = ratelimit.NewQueue(0)
		answer := beginLogin(t, s, "ann", "x")
		synctest.Wait()
		if n := source.Stats().Waiting; n != 1 {
			t.Errorf("%d wait, want 1", n)
		}
		source.hashing.Leave()
		if code := answer(); code != packets.CodeSuccess {
			t.Errorf("in its turn: %v", code)
		}
	})
}

// counted is a table with a version, which counts its lookups.
type counted struct {
	table
	version, lookups atomic.Int64
}

func (b *counted) Lookup(ctx context.Context, r *auth.Request) (*User, error) {
	b.lookups.Add(1)
	return b.table.Lookup(ctx, r)
}

func (b *counted) Version(context.Context) (string, error) {
	if v := b.version.Load(); v >= 0 {
		return strconv.FormatInt(v, 10), nil
	}
	return "", errors.Join(ErrNoAnswer, errors.New("no such table"))
}

func TestUnchangedUsersAreNotReadAgain(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		version int64
		within  time.Duration
	}{"a new version": {1, time.Minute}, "no version": {-1, time.Minute}, "a change that it misses": {0, time.Hour}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				users := &counted{users: map[string]User{"ann": {Password: "x"}}}
				s := serve(t, open(t, users, Options{}))
				<-time.After(time.Second)
				dial(t, s, "c", "ann", "x")
				<-time.After(30 * time.Minute)
				if _, in := s.Client("c"); !in || users.lookups.Load() != 1 {
					t.Fatalf("connected %t after %d lookups, want 1", in, users.lookups.Load())
				}
				users.put("ann", User{Password: "x", Refused: true})
				users.version.Store(tt.version)
				<-time.After(tt.within)
				if _, in := s.Client("c"); in {
					t.Error("the user is still connected")
				}
			})
		})
	}
}
