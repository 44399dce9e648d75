package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/need"
)

// deviceTable is the receiver of a webhook that keeps a table of the clients that are connected.
type deviceTable struct {
	mu      sync.Mutex
	table   map[string]bool
	changed chan struct{} // holds one: the table is another
}

func (p *deviceTable) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var batch struct{ Events []bridge.Notice }
	if err := json.NewDecoder(r.Body).Decode(&batch); err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range batch.Events {
		switch n.Event {
		case bridge.Started:
			clear(p.table)
		case bridge.Connected:
			p.table[n.ClientID] = true
		case bridge.Disconnected:
			delete(p.table, n.ClientID)
		case bridge.Subscribed, bridge.Unsubscribed, bridge.Published: // are not asked for
		}
	}
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// await waits until the table has these clients and no others.
func (p *deviceTable) await(t *testing.T, want ...string) {
	t.Helper()
	for patience := time.After(30 * time.Second); ; {
		p.mu.Lock()
		have := slices.Sorted(maps.Keys(p.table))
		p.mu.Unlock()
		if slices.Equal(have, want) {
			return
		}
		select {
		case <-p.changed:
		case <-patience:
			t.Fatalf("the table has %q, want %q", have, want)
		}
	}
}

// TestDeviceTable has a table of connected clients kept by the events of a webhook. It is right after
// whatever end of the broker, though some clients do not come back.
func TestDeviceTable(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Unix(t, "signals")
	for name, end := range map[string]func(t *testing.T, p *Process) error{
		"killed":    func(_ *testing.T, p *Process) error { return p.End() },
		"stopped":   func(_ *testing.T, p *Process) error { return p.Stop() },
		"restarted": func(_ *testing.T, p *Process) error { return p.restart() },
		"upgraded": func(t *testing.T, p *Process) error {
			t.Helper()
			out, err := p.command("upgrade", "--data", p.Dir).CombinedOutput()
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := linnet(t)
			table := newDeviceTable(t, &p.Args)
			dial, err := p.Start(testContext(t))
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if err := p.Stop(); err != nil {
					t.Error(err)
				}
			}()
			table.survive(t, dial, func() (func(context.Context) (net.Conn, error), error) {
				if err := end(t, p); err != nil || name == "upgraded" {
					return dial, err
				}
				return p.Start(testContext(t))
			})
		})
	}
}

// TestDeviceTableInCluster is TestDeviceTable for a cluster whose leader is killed.
func TestDeviceTableInCluster(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	c := cluster(t)
	table := newDeviceTable(t, &c.Args)
	dial, err := c.Start(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.End(); err != nil {
			t.Error(err)
		}
	}()
	table.survive(t, dial, func() (func(context.Context) (net.Conn, error), error) {
		if err := c.kill(int(c.leader.Load())); err != nil {
			return nil, err
		}
		return dial, c.awaitService(testContext(t))
	})
}

// newDeviceTable starts the receiver, and adds the webhook to the arguments of a broker.
func newDeviceTable(t *testing.T, args *[]string) *deviceTable {
	t.Helper()
	p := &deviceTable{table: make(map[string]bool), changed: make(chan struct{}, 1)}
	receiver := httptest.NewServer(p)
	t.Cleanup(receiver.Close)
	file := filepath.Join(t.TempDir(), "linnet.yaml")
	text := fmt.Sprintf("webhooks: [{url: %q, events: [started, connected, disconnected], batch_delay: 1ms}]\n", receiver.URL)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	*args = append(*args, "-c", file)
	return p
}

// survive connects clients, ends the broker, and has only some of them come back.
func (p *deviceTable) survive(t *testing.T, dial func(context.Context) (net.Conn, error), renew func() (func(context.Context) (net.Conn, error), error)) {
	t.Helper()
	connect := func(clientIDs ...string) (links []*link) {
		for i, clientID := range clientIDs {
			conn, err := dial(testContext(t))
			if err != nil {
				t.Fatal(err)
			}
			l := newLink(conn, 0, packets.V311)
			t.Cleanup(l.close)
			links = append(links, l)
			if err := l.send(&packets.Connect{Version: packets.V311, ClientID: clientID, CleanStart: i%2 == 0}); err != nil {
				t.Fatal(err)
			}
			if pk, err := l.receive(); err != nil {
				t.Fatalf("%s: %v, %v", clientID, pk, err)
			}
		}
		return links
	}
	before := connect("a", "b", "c", "d")
	p.await(t, "a", "b", "c", "d")
	next, err := renew()
	for _, l := range before { // a cluster may have kept them
		l.close()
	}
	if err != nil {
		t.Fatal(err)
	}
	dial = next
	connect("c", "d", "e")
	p.await(t, "c", "d", "e")
}
