// Package testport reserves TCP ports for tests that need a port before a server listens on it, or while the
// server is down. Opening and closing an ephemeral port is not safe, because the system may assign it to any
// other process. Tests that can ask their listener for its address should listen on port 0 instead.
package testport

import (
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"testing"
)

// The ports are above 10080, the highest that browsers block, and below the ephemeral range, which starts at
// 32768.
const first, count = 11_000, 21_000

// Reserve returns a port that is free on all local addresses. This package does not return it again, in any
// process, until release is called.
func Reserve() (port int, release func(), err error) {
	for range 1000 {
		port := first + rand.IntN(count)
		// The UDP port with the same number serves as a lock, which is released at the latest when the
		// process exits.
		lock, err := net.ListenPacket("udp", address(port)) //nolint:noctx // it listens at once
		if err != nil {
			continue
		}
		release := func() { _ = lock.Close() }                               // nothing was sent
		if l, err := net.Listen("tcp", ":"+strconv.Itoa(port)); err == nil { //nolint:noctx,gosec // it checks all addresses, and closes at once
			_ = l.Close() // it had no connection
			return port, release, nil
		}
		release()
	}
	return 0, nil, errors.New("reserve a port: none is free")
}

// Number returns a port that is reserved until the test ends.
func Number(t testing.TB) int {
	t.Helper()
	port, release, err := Reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return port
}

// For is Number as text.
func For(t testing.TB) string {
	t.Helper()
	return strconv.Itoa(Number(t))
}

// Address is Number with the host 127.0.0.1.
func Address(t testing.TB) string {
	t.Helper()
	return address(Number(t))
}

// Socket returns an unused path for a Unix socket, which is removed when the test ends. A path under t.TempDir
// contains the test's name, and can exceed the 103 bytes that macOS allows.
func Socket(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "linnet") //nolint:usetesting // the path of t.TempDir is too long
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // best effort
	return filepath.Join(dir, "s")
}

func address(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }
