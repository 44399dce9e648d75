package mqtt_test

import (
	"net"
	"path/filepath"
	"sync"
	"testing"

	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/need"
)

// throughLink is the environment variable that makes the clients of these tests connect through an edge.
const throughLink = "LINNET_TEST_LINK"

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

func TestSpecificationThroughLinks(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	files, _ := filepath.Glob("*_spec_test.go")
	runTestsOf(t, files, 180, throughLink+"=1")
}
