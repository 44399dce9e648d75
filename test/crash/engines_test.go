package crash

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/linnetmq/linnet/test/need"
)

// withEngine is linnet with its store in an engine.
func withEngine(t *testing.T, engine string, args ...string) *Process {
	t.Helper()
	p := linnet(t, args...)
	p.Env = append(p.Env, "LINNET_STORE_ENGINE="+engine)
	if engine == "redis" {
		p.Env = append(p.Env, "LINNET_STORE_REDIS_URL=unix://"+redisServer(t))
	}
	t.Cleanup(func() { _ = p.Kill() }) // it may be over
	return p
}

// redisServer starts a server and returns its socket.
func redisServer(t *testing.T) string {
	t.Helper()
	program := need.Program(t, "redis-server")
	dir, err := os.MkdirTemp("", "redis") //nolint:usetesting // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	socket := filepath.Join(dir, "s")
	server := exec.CommandContext(context.WithoutCancel(t.Context()), program, "--port", "0", "--unixsocket", socket, "--dir", dir, "--save", "",
		"--appendonly", "yes", "--appendfsync", "always")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = server.Process.Kill(), server.Wait() // it was killed
		_ = os.RemoveAll(dir)                       // best effort
	})
	deadline := time.After(startTimeout)
	for {
		var d net.Dialer
		conn, err := d.DialContext(t.Context(), "unix", socket)
		if err == nil {
			_ = conn.Close() // it has said nothing
			return socket
		}
		select {
		case <-deadline:
			t.Fatal(err)
		case <-time.After(10 * time.Millisecond):
		}
	}
}
