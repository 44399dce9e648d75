package testkit

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/edgetest"
)

// ThroughLink is the environment variable that makes the clients of these tests connect through an edge.
const ThroughLink = "LINNET_TEST_LINK"

// connectThroughLinks gives each server two links, and has new clients alternate between them.
func connectThroughLinks() {
	type edges struct {
		links [2]*edgetest.Link
		next  int
	}
	var mu sync.Mutex
	all := map[*mqtttest.Server]*edges{}
	mqtttest.Open = func(t testing.TB, s *mqtttest.Server, _ string) net.Conn {
		mu.Lock()
		e := all[s]
		if e == nil {
			e = new(edges)
			for i := range e.links {
				e.links[i] = edgetest.Connect(t, s.Server, edgetest.Options{})
			}
			all[s] = e
			t.Cleanup(func() {
				mu.Lock()
				defer mu.Unlock()
				delete(all, s)
			})
		}
		e.next++
		link := e.links[e.next%len(e.links)]
		mu.Unlock()
		conn, err := link.Dial(t, "memory")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
}

// Stored reports whether every server of these tests keeps its durable sessions in a
// store, and must behave as if it did not: LINNET_TEST_STORE is set.
var Stored = os.Getenv("LINNET_TEST_STORE") != ""

// InMemory is a MemoryBudget that no test reaches, for servers without a store in either case.
const InMemory = 1 << 30

// Main runs a package's tests in the mode that the environment selects: with a store, or through links.
func Main(m *testing.M) {
	if Stored {
		mqtttest.Prepare = func(t testing.TB, opts *mqtt.Options) {
			if opts.Store != nil || opts.MemoryBudget > 0 { // which bounds what is in memory
				return
			}
			store, err := storage.New(func() (kv.KV, error) { return memory.New(), nil }, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			opts.Store = store
		}
	}
	if os.Getenv(ThroughLink) != "" {
		connectThroughLinks()
	}
	os.Exit(m.Run())
}

// Long reports whether the tests run in their long form, as in "make acceptance".
var Long = os.Getenv("LINNET_LONG") == "1"

// RunTestsOf runs the tests in some files again, in a process with another environment variable. There must be at
// least the given number of them.
func RunTestsOf(t *testing.T, files []string, least int, variables ...string) {
	t.Helper()
	var names []string
	for _, file := range files {
		src, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for function := range strings.SplitSeq(string(src), "\nfunc ") {
			name, _, _ := strings.Cut(function, "(")
			if strings.HasPrefix(name, "Test") {
				names = append(names, name)
			}
		}
	}
	if len(names) < least {
		t.Errorf("only %d tests were found", len(names))
	}
	t.Log(len(names), "tests")
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.timeout=10m", fmt.Sprint("-test.short=", testing.Short()), "-test.run=^("+strings.Join(names, "|")+")$")
	cmd.Env = append(os.Environ(), variables...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
