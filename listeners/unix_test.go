package listeners

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/test/need"
)

func TestUnixStaleSocketIsRemoved(t *testing.T) {
	t.Parallel()
	path := socketPath(t)
	dead, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		t.Fatal(err)
	}
	dead.SetUnlinkOnClose(false) // as after a crash
	dead.Close()
	if _, err := os.Lstat(path); err != nil {
		t.Fatal(err)
	}
	l := NewUnixSock("x", path)
	start(t, l, nil, echo)
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	limited(t, conn)
	mustWrite(t, conn, []byte("alive"))
	mustRead(t, conn, "alive")
}

// A refused TCP connection has the same error number as a Unix one, so this test also runs under Wine.
func TestOnlyARefusalShowsAStaleSocket(t *testing.T) {
	t.Parallel()
	l := NewTCP("x", "127.0.0.1:0", nil)
	start(t, l, nil, echo)
	client, err := net.Dial("tcp", l.Address())
	if err != nil {
		t.Fatal(err)
	}
	_, refused := net.Dial("tcp", limited(t, client).LocalAddr().String()) // nobody can listen there
	for dialErr, want := range map[error]string{refused: "", nil: "stop the process", os.ErrDeadlineExceeded: "cannot determine"} {
		path := filepath.Join(t.TempDir(), "mqtt.sock")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		err := removeIfRefused(path, dialErr)
		_, missing := os.Lstat(path)
		if stale := want == ""; (err == nil) != stale || (missing != nil) != stale || !stale && !strings.Contains(bindError(path, err).Error(), want) {
			t.Errorf("after %v: %v; the file: %v", dialErr, err, missing)
		}
	}
}

func TestUnixRefusals(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		lay  func(t *testing.T, path string) // puts something in the way
		is   error
		want string
	}{
		{
			"live socket", func(t *testing.T, path string) { start(t, NewUnixSock("first", path), nil, echo) },
			syserr.EADDRINUSE, "stop the process that is using this address",
		},
		{"file", func(t *testing.T, path string) { os.WriteFile(path, []byte("precious"), 0o600) }, nil, "not a socket"},
		{"directory", func(t *testing.T, path string) { os.Mkdir(path, 0o700) }, nil, "not a socket"},
		{"link", func(t *testing.T, path string) { need.Unix(t, "symbolic links"); os.Symlink("/nowhere", path) }, nil, "not a socket"},
		{"datagram socket", func(t *testing.T, path string) {
			need.Unix(t, "datagram sockets")
			c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { c.Close() })
		}, syscall.EPROTOTYPE, "cannot determine whether the existing socket is in use"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			path := socketPath(t)
			tt.lay(t, path)
			l := NewUnixSock("x", path)
			err := l.Listen(nil)
			if err == nil {
				l.Close(t.Context())
				t.Fatal("no error")
			}
			if tt.is != nil && !errors.Is(err, tt.is) || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), path) {
				t.Errorf("%v, want %q", err, tt.want)
			}
			if _, err := os.Lstat(path); err != nil {
				t.Errorf("what was in the way is gone: %v", err)
			}
		})
	}
	t.Run("no directory", func(t *testing.T) {
		need.Unix(t, "ENOENT from bind")
		path := socketPath(t) + "/missing/x.sock"
		if err := NewUnixSock("x", path).Listen(nil); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), path) {
			t.Error(err)
		}
	})
	t.Run("path too long", func(t *testing.T) {
		path := socketPath(t) + strings.Repeat("x", 200)
		if err := NewUnixSock("x", path).Listen(nil); err == nil || !strings.Contains(err.Error(), "too long") {
			t.Error(err)
		}
	})
}

func TestUnixMode(t *testing.T) {
	t.Parallel()
	need.Unix(t, "permission bits")
	for _, mode := range []os.FileMode{0o600, 0o660, 0o666} {
		t.Run(mode.String(), func(t *testing.T) {
			path := socketPath(t)
			start(t, NewUnixSock("x", path, &Config{UnixMode: mode}), nil, echo)
			info, err := os.Stat(path)
			if err != nil || info.Mode().Perm() != mode {
				t.Errorf("%v, %v", info.Mode(), err)
			}
		})
	}
}

func TestUnixCloseRemovesItsFile(t *testing.T) {
	t.Parallel()
	need.Unix(t, "replacing the file of an open socket")
	for _, name := range []string{"own", "gone", "another's"} {
		t.Run(name, func(t *testing.T) {
			path := socketPath(t)
			l := NewUnixSock("x", path)
			if err := l.Listen(nil); err != nil {
				t.Fatal(err)
			}
			if name != "own" {
				os.Remove(path)
			}
			if name == "another's" {
				os.WriteFile(path, nil, 0o600)
			}
			if err := l.Close(t.Context()); err != nil {
				t.Error(err)
			}
			if _, err := os.Lstat(path); (err == nil) != (name == "another's") {
				t.Errorf("after Close: %v", err)
			}
		})
	}
}

func TestUnixProxyProtocol(t *testing.T) {
	t.Parallel()
	l := NewUnixSock("x", socketPath(t), &Config{ProxyProtocol: true})
	establish, conns := handOver()
	start(t, l, nil, establish)
	client, err := net.Dial("unix", l.Address())
	if err != nil {
		t.Fatal(err)
	}
	mustWrite(t, limited(t, client), []byte(proxyLine))
	if conn := limited(t, receive(t, conns, "the connection")); conn.RemoteAddr().String() != "192.0.2.7:12345" {
		t.Errorf("remote %v", conn.RemoteAddr())
	}
}
