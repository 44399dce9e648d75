package released

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/crash"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
	"github.com/linnetmq/linnet/test/testdb"
)

// engines are what the next release leaves a store of.
var engines = []string{"pebble", "bolt", "badger", "redis"}

// TestStores has the code at hand open every store that a release wrote.
func TestStores(t *testing.T) {
	t.Parallel()
	self := program.Linnet(t)
	for _, version := range versions(t) {
		files, err := filepath.Glob(filepath.Join("testdata", version, "*.tar.gz"))
		if err != nil || len(files) < 4 { // the engines of the first release
			t.Fatalf("%d stores of %s, %v", len(files), version, err)
		}
		for _, file := range files {
			engine := strings.TrimSuffix(filepath.Base(file), ".tar.gz")
			t.Run(version+"/"+engine, func(t *testing.T) {
				t.Parallel()
				program.SkipSlowRecording(t, version, engine)
				dir := t.TempDir()
				unpack(t, file, dir)
				if engine != "redis" { // whose store is not in the data directory
					mustBeSound(t, self, dir)
				}
				s := serve(t, engine, self, dir)
				defer s.kill()
				s.check()
			})
		}
	}
}

// writeStore has a program write a store and packs it.
func writeStore(t *testing.T, engine, program, file string) {
	t.Helper()
	dir := t.TempDir()
	s := serve(t, engine, program, dir)
	s.fill()
	s.kill()
	if engine == "badger" { // opened and closed, it gives back gigabytes that it had reserved
		mustBeSound(t, program, dir)
	}
	pack(t, dir, file)
}

// mustBeSound asks "linnet store check".
func mustBeSound(t *testing.T, program, dir string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, "store", "check", "--data", dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("linnet store check: %v\n%s", err, out)
	}
}

type dialer func(context.Context) (net.Conn, error)

// server is a linnet with a store.
type server struct {
	t       *testing.T
	process *crash.Process
	dial    dialer
	stop    []func()
}

func serve(t *testing.T, engine, program, dir string, args ...string) *server {
	t.Helper()
	s := &server{t: t}
	env := []string{"LINNET_ADMIN_ADDRESS=off", "LINNET_STORE_ENGINE=" + engine, "LINNET_SESSIONS_WILL_RESTART_DELAY=1s"}
	if engine == "redis" {
		var settings []string
		if _, err := os.Stat(filepath.Join(dir, "dump.rdb")); err == nil { // Redis loads that only without an append-only file
			env = append(env, "LINNET_STORE_DURABILITY=none")
		} else { // a recording must have all that was acknowledged before the kill
			settings = []string{"--appendonly", "yes", "--appendfsync", "always"}
		}
		env = append(env, "LINNET_STORE_REDIS_URL="+s.startRedis(dir, settings...))
	}
	s.process = &crash.Process{Program: program, Env: env, Args: args, Dir: dir, Patience: time.Minute}
	var err error
	if s.dial, err = s.process.Start(t.Context()); err != nil {
		s.kill()
		t.Fatal(err)
	}
	return s
}

// kill ends the broker as a crash does, and what it needs.
func (s *server) kill() {
	if err := s.process.Kill(); err != nil {
		s.t.Error(err)
	}
	for _, stop := range slices.Backward(s.stop) {
		stop()
	}
}

// startRedis starts a redis-server with the dump in a directory, writes it anew
// when the server stops, and returns its URL.
func (s *server) startRedis(dir string, settings ...string) string {
	s.t.Helper()
	need.Program(s.t, "redis-server")
	at, err := os.MkdirTemp("", "redis") // the path of t.TempDir is too long for a socket
	if err != nil {
		s.t.Fatal(err)
	}
	socket := filepath.Join(at, "s")
	args := append([]string{"--port", "0", "--unixsocket", socket, "--dir", dir, "--save", ""}, settings...)
	cmd := exec.CommandContext(context.WithoutCancel(s.t.Context()), "redis-server", args...)
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	c := testdb.RedisClient(s.t, "unix://"+socket)
	s.stop = append(s.stop, func() {
		if err := c.Do(context.Background(), "save").Err(); err != nil {
			s.t.Error(err)
		}
		_ = c.Close()          // it has nothing to say any more
		_ = cmd.Process.Kill() // it may have ended already
		_ = cmd.Wait()         // it was killed
		_ = os.RemoveAll(at)   // best effort
		// The dump has everything.
		if err := os.RemoveAll(filepath.Join(dir, "appendonlydir")); err != nil {
			s.t.Error(err)
		}
	})
	for deadline := time.After(time.Minute); c.Do(s.t.Context(), "ping").Err() != nil; {
		select {
		case <-deadline:
			s.t.Fatal("redis-server does not answer")
		case <-time.After(10 * time.Millisecond):
		}
	}
	return "unix://" + socket
}

// connect connects a client; present is whether the server must know its session.
func (s *server) connect(pk *packets.Connect, present bool) *mqtttest.Client {
	s.t.Helper()
	c := s.tryConnect(pk)
	if c.Connack.Code.Failed() || c.Connack.SessionPresent != present {
		s.t.Fatalf("CONNECT of %s: %v, session present: %t", pk.ClientID, c.Connack.Code, c.Connack.SessionPresent)
	}
	return c
}

// tryConnect returns a client that has received its CONNACK, which may be a refusal.
func (s *server) tryConnect(pk *packets.Connect) *mqtttest.Client {
	s.t.Helper()
	conn, err := s.dial(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	s.stop = append(s.stop, func() { _ = conn.Close() }) // closed already by most
	c := mqtttest.NewClient(s.t, conn, pk.Version)
	c.Send(pk)
	c.Connack = mqtttest.Expect[*packets.Connack](c)
	return c
}

// pack writes the files below dir into an archive.
func pack(t *testing.T, dir, name string) {
	t.Helper()
	file, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	compressed, err := gzip.NewWriterLevel(file, gzip.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	archive := tar.NewWriter(compressed)
	if err := errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), compressed.Close(), file.Close()); err != nil {
		t.Fatal(err)
	}
}

// unpack writes the files of an archive below dir.
func unpack(t *testing.T, name, dir string) {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }() // it was only read
	compressed, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = root.Close() }() // what is below it is closed
	for archive := tar.NewReader(compressed); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		if header.FileInfo().IsDir() {
			if err := root.MkdirAll(header.Name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
				t.Fatal(err)
			}
			continue
		}
		content, err := io.ReadAll(archive)
		if err == nil {
			err = root.WriteFile(header.Name, content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
