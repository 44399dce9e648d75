package redis_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/redis"
	"github.com/linnetmq/linnet/hooks/storage/storagetest"
	"github.com/linnetmq/linnet/mqtt"
)

func TestStore(t *testing.T) {
	s := startServer(t, "--appendonly", "yes", "--appendfsync", "always")
	storagetest.Run(t, func(t *testing.T, dir string) mqtt.Store {
		store, err := redis.NewStore(redis.Options{URL: s.url(), Prefix: dir, Timeout: time.Minute}, storage.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return store
	})
}

func TestStoreClasses(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		args []string
		want kv.Durability
	}{
		{"synced before each answer", []string{"--appendonly", "yes", "--appendfsync", "always"}, kv.Disk},
		{"no file", []string{"--appendonly", "no"}, kv.Volatile},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := startServer(t, test.args...)
			store, err := redis.NewStore(redis.Options{URL: s.url()}, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if got := store.Durability(); got != test.want || store.Stats().Durability != test.want {
				t.Errorf("Durability = %v, want %v", got, test.want)
			}
			if err := store.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}

// A server that gives too little is refused with the settings that it needs, and is left free for the next start.
func TestRequiredPersistence(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		args string
		have redis.Persistence
		fix  string
	}{
		{"--appendonly no", redis.NotPersistent, "appendonly yes and appendfsync always"},
		{"--appendonly yes --appendfsync no", redis.Written, "appendfsync always"},
		{"--appendonly yes --appendfsync always --no-appendfsync-on-rewrite yes", redis.Written, "no-appendfsync-on-rewrite no"},
		{"--appendonly yes --appendfsync always --maxmemory 99mb --maxmemory-policy allkeys-lru", redis.NotPersistent, "maxmemory-policy noeviction"},
		{"--appendonly yes --appendfsync always", redis.Synced, ""},
		{"--appendonly yes --rename-command CONFIG hidden", redis.Synced, ""},
		{"--appendonly no --rename-command CONFIG hidden", redis.NotPersistent, "appendonly yes"},
	} {
		t.Run(test.args, func(t *testing.T) {
			t.Parallel()
			s := startServer(t, strings.Fields(test.args)...)
			for _, required := range []redis.Persistence{redis.Synced, redis.Written, redis.NotPersistent} {
				store, err := redis.NewStore(redis.Options{URL: s.url(), Persistence: required}, storage.Options{})
				if required <= test.have {
					if err != nil || store.Close() != nil {
						t.Errorf("%s: %v", required.Level(), err)
					}
				} else if e, ok := errors.AsType[*redis.PersistenceError](err); !ok || e.Have != test.have || e.Fix != test.fix {
					t.Errorf("%s: %v", required.Level(), err)
				}
			}
		})
	}
}

// Two brokers on one prefix: the second is refused while the first lives, and
// takes over when it has gone.
func TestStoreOneBroker(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	first, err := redis.NewStore(redis.Options{URL: s.url()}, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := redis.NewStore(redis.Options{URL: s.url()}, storage.Options{}); !errors.Is(err, kv.ErrLocked) {
		t.Errorf("a second broker: %v, want ErrLocked", err)
	}
	retain(first, "moves with the broker")
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	wantRetained(t, s, "moves with the broker")
}

func retain(store *storage.Store, topic string) {
	tx := store.Begin()
	tx.Retain(&mqtt.StoredBody{Topic: topic, Payload: []byte("v")})
	tx.Commit(mqtt.StoreLazy, nil)
}

// wantRetained starts a new broker's store and compares what is in it.
func wantRetained(t *testing.T, s *server, topics ...string) {
	t.Helper()
	store, err := redis.NewStore(redis.Options{URL: s.url()}, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	state, err := store.Load()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, body := range state.Retained {
		got = append(got, body.Topic)
	}
	if !slices.Equal(got, topics) {
		t.Errorf("retained %q, want %q", got, topics)
	}
	if err := store.Close(); err != nil {
		t.Error(err)
	}
}

// soon has a failed store opened again at once, and a lost lease noticed.
func soon(t *testing.T, s *server) *storage.Store {
	t.Helper()
	store, err := redis.NewStore(redis.Options{URL: s.url(), Lease: 300 * time.Millisecond},
		storage.Options{Commit: kv.Options{ReopenAfter: time.Millisecond, ReopenMax: 10 * time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// becomesLost waits until the store is lost for that reason, and has it closed.
func becomesLost(t *testing.T, store *storage.Store, reason string) {
	t.Helper()
	eventually(t, reason, func() bool {
		retain(store, "too late")
		err := store.Err()
		return errors.Is(err, mqtt.ErrStoreLost) && strings.Contains(err.Error(), reason)
	})
	_ = store.Close() // it has failed
}

// A server that keeps a log comes back with everything, and the broker goes on.
func TestStoreServerComesBack(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--appendonly", "yes", "--appendfsync", "always") // else it may answer before it writes
	store := soon(t, s)
	retain(store, "before")
	eventually(t, "the message", func() bool { return store.Pending() == 0 })
	s.kill()
	eventually(t, "failure", func() bool {
		retain(store, "refused")
		return store.Err() != nil
	})
	s.start()
	eventually(t, "recovery", func() bool { return store.Err() == nil })
	retain(store, "behind")
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	wantRetained(t, s, "before", "behind")
}

// A server that keeps nothing comes back empty: the broker must not go on as if its
// messages were there, nor write into what the next one begins with.
func TestStoreServerComesBackEmpty(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	store := soon(t, s)
	retain(store, "lost")
	s.kill()
	s.start()
	becomesLost(t, store, "the Redis server has lost the store's data")
	if keys, err := s.client.Do(t.Context(), "keys", "*").StringSlice(); err != nil || len(keys) > 0 {
		t.Errorf("the server has the keys %q, %v; want none", keys, err)
	}
	wantRetained(t, s)
}

// A server that makes snapshots comes back with the last one.
func TestStoreServerComesBackOld(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	store := soon(t, s)
	retain(store, "old")
	beat := func() int {
		n, err := s.client.Do(t.Context(), "get", "{linnet}:beat").Int64()
		if err != nil {
			t.Fatal(err)
		}
		return int(n)
	}
	eventually(t, "the message", func() bool { return store.Pending() == 0 })
	if err := s.client.Do(t.Context(), "save").Err(); err != nil {
		t.Fatal(err)
	}
	saved := beat()
	retain(store, "lost")
	eventually(t, "a second beat", func() bool { return beat() > saved+2 })
	s.kill()
	s.start()
	becomesLost(t, store, "the Redis server has lost the store's data")
	eventually(t, "the end of the lease", func() bool { return s.client.Do(t.Context(), "exists", "{linnet}:owner").Val() == int64(0) })
	wantRetained(t, s, "old")
}

// A broker that was away while another one had the store does not know what that
// one left.
func TestStoreAfterAnotherBroker(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	store, err := redis.NewStore(redis.Options{URL: s.url(), Lease: time.Hour},
		storage.Options{Commit: kv.Options{ReopenAfter: time.Millisecond, ReopenMax: 10 * time.Millisecond}})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.client.Do(t.Context(), "del", "{linnet}:owner").Err(); err != nil { // what time does
		t.Fatal(err)
	}
	wantRetained(t, s)
	becomesLost(t, store, "has taken over the store")
	wantRetained(t, s)
}

// An idle broker hears that another one has the store from its heartbeat, long before it
// would write.
func TestStoreOfIdleBroker(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	store := soon(t, s)
	heard := make(chan error, 10)
	store.Watch(func(err error) { heard <- err })
	if err := s.client.Do(t.Context(), "set", "{linnet}:fence", "2 b").Err(); err != nil {
		t.Fatal(err)
	}
	if err := <-heard; !errors.Is(err, mqtt.ErrStoreLost) || !strings.Contains(err.Error(), "another linnet (b)") {
		t.Errorf("Watch heard %v, want ErrStoreLost with the other's name", err)
	}
	_ = store.Close() // it is lost
}
