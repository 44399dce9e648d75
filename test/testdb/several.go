package testdb

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/linnetmq/linnet/internal/redisclient"
	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/testport"
)

// Address is the server's host and port for TCP.
func (s *Server) Address() string { return fmt.Sprint("127.0.0.1:", s.port) }

// Silent returns the address of a server that accepts connections and never responds.
func Silent(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // it listens at once
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

// Node is a Redis server or Sentinel that ends with its test.
type Node struct {
	redisclient.Conn
	Address string
	// Kill simulates a crash.
	Kill func()
}

func startNode(t testing.TB, configuration string, args ...string) *Node {
	t.Helper()
	need.Program(t, "redis-server")
	dir, port := t.TempDir(), testport.Number(t)
	file := filepath.Join(dir, "redis.conf") // which a Sentinel writes to
	if err := os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %d\n%s", port, configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	process := exec.CommandContext(t.Context(), "redis-server", append([]string{file}, args...)...) //nolint:gosec // a command of this package
	process.Dir = dir
	if err := process.Start(); err != nil {
		t.Fatalf("%v (the tests need the Debian package redis-server, or the like)", err)
	}
	n := &Node{Address: fmt.Sprint("127.0.0.1:", port), Kill: func() { _, _ = process.Process.Kill(), process.Wait() }}
	n.Conn = RedisClient(t, "redis://"+n.Address)
	t.Cleanup(func() {
		n.Kill()
		_ = n.Close() // the server is gone
	})
	n.await(t, "PONG", "PING")
	return n
}

// await repeats a command until its response contains want.
func (n *Node) await(t testing.TB, want string, command ...any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		reply := n.Do(ctx, command...)
		answer, err := reply.Val(), reply.Err()
		if err == nil && strings.Contains(fmt.Sprint(answer), want) {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%v: %v, %v, want %s", command, answer, err, want)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

// RedisCluster starts two servers that each own half of the slots.
func RedisCluster(t testing.TB) (low, high *Node) {
	t.Helper()
	bus := testport.Number(t)
	low = startNode(t, fmt.Sprint("cluster-enabled yes\ncluster-port ", bus))
	high = startNode(t, fmt.Sprint("cluster-enabled yes\ncluster-port ", testport.Number(t)))
	low.await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", 0, 8191)
	high.await(t, "OK", "CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
	host, port, _ := strings.Cut(low.Address, ":")
	high.await(t, "OK", "CLUSTER", "MEET", host, port, bus)
	low.await(t, "cluster_state:ok", "CLUSTER", "INFO")
	high.await(t, "cluster_state:ok", "CLUSTER", "INFO")
	return low, high
}

// RedisSentinel starts a master named main, a replica, and a Sentinel. failover kills the master once the
// replica has caught up, and returns when the Sentinel has promoted the replica.
func RedisSentinel(t testing.TB) (master, sentinel *Node, failover func()) {
	t.Helper()
	words := func(n *Node) string { return strings.Replace(n.Address, ":", " ", 1) }
	master = startNode(t, "repl-diskless-sync-delay 0")
	replica := startNode(t, "replicaof "+words(master))
	replica.await(t, "master_link_status:up", "INFO", "replication")
	sentinel = startNode(t, "sentinel monitor main "+words(master)+" 1", "--sentinel")
	return master, sentinel, func() {
		t.Helper()
		master.await(t, "OK", "SET", "last", "written")
		replica.await(t, "written", "GET", "last")
		sentinel.await(t, "OK", "SENTINEL", "FAILOVER", "main")
		master.Kill()
		_, port, _ := strings.Cut(replica.Address, ":")
		sentinel.await(t, port, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")
	}
}
