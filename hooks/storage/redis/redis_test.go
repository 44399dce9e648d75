package redis_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/kv/kvtest"
	"github.com/linnetmq/linnet/hooks/storage/redis"
	"github.com/linnetmq/linnet/internal/redisclient"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testdb"
)

// server is a redis-server of the test's own.
type server struct {
	t       *testing.T
	dir     string
	args    []string
	process *exec.Cmd
	client  redisclient.Conn
}

// startServer starts one on a socket in a directory of its own.
func startServer(t *testing.T, args ...string) *server {
	t.Helper()
	need.Program(t, "redis-server")
	dir, err := os.MkdirTemp("", "redis") //nolint:usetesting // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, dir: dir, args: args, client: testdb.RedisClient(t, "unix://"+filepath.Join(dir, "s"))}
	s.start()
	t.Cleanup(func() {
		s.kill()
		_ = s.client.Close()    // it has nothing to say any more
		_ = os.RemoveAll(s.dir) // best effort
	})
	return s
}

func (s *server) url() string { return "unix://" + filepath.Join(s.dir, "s") }

func (s *server) start() {
	s.t.Helper()
	path := need.Program(s.t, "redis-server")
	args := append([]string{
		"--port", "0", "--unixsocket", filepath.Join(s.dir, "s"), "--dir", s.dir, "--save", "",
		"--lua-time-limit", "60000",
	}, s.args...) // a busy machine may take long for what costs little
	s.process = exec.Command(path, args...)
	if err := s.process.Start(); err != nil {
		s.t.Fatal(err)
	}
	deadline := time.After(20 * time.Second)
	for s.client.Do(context.Background(), "ping").Err() != nil {
		select {
		case <-deadline:
			s.t.Fatal("redis-server does not answer")
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func (s *server) kill() {
	_ = s.process.Process.Kill() // it may have ended already
	_ = s.process.Wait()         // it was killed
}

var opened atomic.Int64

func (s *server) open(t *testing.T, o redis.Options) *redis.Store {
	t.Helper()
	store, err := s.tryOpen(o)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func (s *server) tryOpen(o redis.Options) (*redis.Store, error) {
	o.URL = s.url()
	if o.Owner == "" {
		o.Owner = fmt.Sprint("test ", opened.Add(1))
	}
	return redis.Open(o)
}

func mustClose(t *testing.T, store kv.KV) {
	t.Helper()
	if err := store.Close(); err != nil {
		t.Errorf("Close: %v", err)
	}
}

func put(key, value string) *kv.Batch {
	var b kv.Batch
	b.Put([]byte(key), []byte(value))
	return &b
}

func want(t *testing.T, store kv.KV, key, value string) {
	t.Helper()
	if got, err := store.Get([]byte(key), nil); err != nil || string(got) != value {
		t.Errorf("Get(%s) = %q, %v; want %q", key, got, err, value)
	}
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !ok(); {
		if time.Now().After(deadline) {
			t.Fatalf("%s does not happen", what)
		}
		<-time.After(time.Millisecond)
	}
}

func TestContract(t *testing.T) {
	s := startServer(t, "--appendonly", "yes", "--appendfsync", "always")
	kvtest.Run(t, func(t *testing.T, dir string) kv.KV {
		return s.open(t, redis.Options{Prefix: dir, Timeout: time.Minute})
	})
}

func TestOneAfterTheOther(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	a := s.open(t, redis.Options{Owner: "a"})
	_, err := s.tryOpen(redis.Options{Owner: "b"})
	if !errors.Is(err, kv.ErrLocked) || !strings.Contains(err.Error(), "(a)") {
		t.Errorf("Open while a has it = %v; want ErrLocked with the owner's name", err)
	}
	other := s.open(t, redis.Options{Owner: "b", Prefix: "other"})
	if err := a.Apply(put("k", "from a"), true); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Get([]byte("k"), nil); !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("another prefix: %v, want ErrNotFound", err)
	}
	mustClose(t, other)
	mustClose(t, a)
	b := s.open(t, redis.Options{Owner: "b"})
	want(t, b, "k", "from a")
	mustClose(t, b)
}

// TestFenced lets a's lease run out as if a had been stopped for a while: b takes
// over, and what a then writes must not arrive.
func TestFenced(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	ctx := t.Context()
	a := s.open(t, redis.Options{Owner: "a", Lease: time.Hour})
	if err := a.Apply(put("k", "from a"), true); err != nil {
		t.Fatal(err)
	}
	if err := s.client.Do(ctx, "del", "{linnet}:owner").Err(); err != nil { // what time does
		t.Fatal(err)
	}
	if err := a.Apply(put("k", "a again"), true); err != nil {
		t.Errorf("nobody has taken over yet: %v", err)
	}
	b := s.open(t, redis.Options{Owner: "b"})
	err := a.Apply(put("k", "from a, late"), true)
	if !errors.Is(err, kv.ErrFenced) || !errors.Is(err, kv.ErrFailed) {
		t.Errorf("Apply of the fenced = %v, want ErrFenced", err)
	}
	if _, err := a.Get([]byte("k"), nil); !errors.Is(err, kv.ErrFenced) {
		t.Errorf("Get of the fenced = %v, want ErrFenced", err)
	}
	want(t, b, "k", "a again")
	mustClose(t, a) // must not give away b's lease
	if _, err := s.tryOpen(redis.Options{Owner: "c"}); !errors.Is(err, kv.ErrLocked) {
		t.Errorf("Open while b has it = %v, want ErrLocked", err)
	}
	mustClose(t, b)
}

// TestHeartbeat: the idle owner keeps its lease, and notices when it has lost it.
func TestHeartbeat(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	a := s.open(t, redis.Options{Owner: "a", Lease: 30 * time.Millisecond})
	if err := s.client.Do(t.Context(), "del", "{linnet}:owner").Err(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "renewal", func() bool { return s.client.Do(t.Context(), "get", "{linnet}:owner").Val() == "a" })
	if err := s.client.Do(t.Context(), "set", "{linnet}:fence", "2 b").Err(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "fencing of an idle owner", func() bool {
		_, err := a.Get([]byte("k"), nil)
		return errors.Is(err, kv.ErrFenced)
	})
	mustClose(t, a)
}

// TestConnectionLoss kills the server: the handle fails and stays so, and the
// same owner can open again at once and finds what was synced.
func TestConnectionLoss(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--appendonly", "yes", "--appendfsync", "always")
	a := s.open(t, redis.Options{Owner: "a", Lease: time.Hour})
	for i := range 50 {
		if err := a.Apply(put(fmt.Sprint("k", i), "v"), true); err != nil {
			t.Fatal(err)
		}
	}
	s.kill()
	if err := a.Apply(put("lost", "v"), true); !errors.Is(err, kv.ErrFailed) || kv.Refused(err) {
		t.Errorf("Apply without a server = %v, want ErrFailed", err)
	}
	if _, err := s.tryOpen(redis.Options{Owner: "a", Timeout: time.Second}); err == nil {
		t.Error("Open without a server succeeded")
	}
	s.start()
	if err := a.Apply(put("late", "v"), true); !errors.Is(err, kv.ErrFailed) {
		t.Errorf("Apply on the failed handle = %v, want ErrFailed", err)
	}
	again := s.open(t, redis.Options{Owner: "a"})
	for i := range 50 {
		want(t, again, fmt.Sprint("k", i), "v")
	}
	mustClose(t, a)
	mustClose(t, again)
}

// TestServerForgets: an owner must not go on as if nothing had
// happened.
func TestServerForgets(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	a := s.open(t, redis.Options{})
	idle := s.open(t, redis.Options{Prefix: "idle", Lease: 300 * time.Millisecond})
	if err := s.client.Do(t.Context(), "flushall").Err(); err != nil {
		t.Fatal(err)
	}
	if err := a.Apply(put("k", "v"), true); !errors.Is(err, kv.ErrFenced) || !strings.Contains(err.Error(), "lost the store's data") {
		t.Errorf("Apply = %v; want ErrFenced, the data is lost", err)
	}
	eventually(t, "refusal of reads", func() bool {
		_, err := idle.Get([]byte("k"), nil)
		return errors.Is(err, kv.ErrFailed)
	})
	mustClose(t, a)
	mustClose(t, idle)
}

// TestFullServer: no memory is a refusal of the whole batch, and what removes
// gets through, as does a broker that is started to let clients take their messages.
func TestFullServer(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	a := s.open(t, redis.Options{Lease: 300 * time.Millisecond})
	if err := a.Apply(put("old", "v"), true); err != nil {
		t.Fatal(err)
	}
	if err := s.client.Do(t.Context(), "config", "set", "maxmemory", "1").Err(); err != nil {
		t.Fatal(err)
	}
	beat := func() int {
		n, err := s.client.Do(t.Context(), "get", "{linnet}:beat").Int64()
		if err != nil {
			t.Fatal(err)
		}
		return int(n)
	}
	before := beat()
	eventually(t, "a renewed lease", func() bool { return beat() > before })
	mustClose(t, a)
	a = s.open(t, redis.Options{})
	var note kv.Batch
	note.Note([]byte("old"), []byte("w")) // as the Committer writes what takes another's place
	if err := a.Apply(&note, true); err != nil {
		t.Errorf("Apply of a note = %v", err)
	}
	if err := a.Apply(put("new", "v"), true); !errors.Is(err, kv.ErrNoSpace) {
		t.Errorf("Apply = %v, want ErrNoSpace", err)
	}
	var removal kv.Batch
	removal.Delete([]byte("old"))
	if err := a.Apply(&removal, true); err != nil {
		t.Errorf("Apply of a removal = %v", err)
	}
	if err := s.client.Do(t.Context(), "config", "set", "maxmemory", "0").Err(); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"old", "new"} {
		if _, err := a.Get([]byte(key), nil); !errors.Is(err, kv.ErrNotFound) {
			t.Errorf("%s: %v, want ErrNotFound", key, err)
		}
	}
	if err := a.Apply(put("new", "v"), true); err != nil {
		t.Errorf("with memory again: %v", err)
	}
	mustClose(t, a)
}

func TestDurability(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name string
		args []string
		want kv.Durability
	}{
		{"no file", nil, kv.Volatile},
		{"never synced", []string{"--appendonly", "yes", "--appendfsync", "no"}, kv.Volatile},
		{"always", []string{"--appendonly", "yes", "--appendfsync", "always"}, kv.Disk},
		{"always, but no file", []string{"--appendfsync", "always"}, kv.Volatile},
		{"not told", []string{"--appendonly", "yes", "--appendfsync", "always", "--rename-command", "CONFIG", ""}, kv.Volatile},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := startServer(t, test.args...)
			store := s.open(t, redis.Options{})
			if got := kv.DurabilityOf(store); got != test.want {
				t.Errorf("durability %v, want %v", got, test.want)
			}
			if err := store.Apply(put("k", "v"), true); err != nil {
				t.Error(err)
			}
			mustClose(t, store)
		})
	}
}

// TestEverySecond: what is promised depends on the server's release (TestSyncs),
// and a commit is done in each.
func TestEverySecond(t *testing.T) {
	t.Parallel()
	s := startServer(t, "--appendonly", "yes", "--appendfsync", "everysec")
	store := s.open(t, redis.Options{Timeout: time.Minute})
	for range 3 {
		began := time.Now()
		if err := store.Apply(put("k", "v"), true); err != nil {
			t.Fatal(err)
		}
		t.Logf("%v after %v", kv.DurabilityOf(store), time.Since(began))
	}
	mustClose(t, store)
}

func TestOpenErrors(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]redis.Options{
		"Owner is empty":          {URL: "redis://localhost"},
		"URL: invalid syntax":     {URL: "http://user:secret@localhost", Owner: "a"},
		"Prefix contains a brace": {URL: "redis://localhost", Owner: "a", Prefix: "a}b"},
	} {
		_, err := redis.Open(o)
		if err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%v, want %q", err, name)
		}
	}
}
