package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/test/faketime"
	"github.com/linnetmq/linnet/test/memnet"
)

// group is some machines in this process.
type group struct {
	t       testing.TB
	opts    []Options
	nodes   []*Node // nil: stopped
	network *memnet.Network
}

// host is that of all nodes. Without certificates, only a loopback address is allowed.
const host = "127.0.0.1"

// newGroup prepares nodes in a directory, on a network in memory. Node 0 has the lowest address, so it bootstraps the
// cluster and leads first.
func newGroup(t testing.TB, dir string, count int, change func(i int, o *Options)) *group {
	t.Helper()
	return newGroupFoundedBy(t, 0, dir, count, change)
}

// newGroupFoundedBy is newGroup with the lowest address for another node.
func newGroupFoundedBy(t testing.TB, founder int, dir string, count int, change func(i int, o *Options)) *group {
	t.Helper()
	g := &group{t: t, nodes: make([]*Node, count), network: new(memnet.Network)}
	var addresses []string
	for i := range count {
		addresses = append(addresses, fmt.Sprint(host, ":", 7401+(count+i-founder)%count))
	}
	for i, a := range addresses {
		o := Options{
			Address: a, Machines: addresses, Dir: filepath.Join(dir, fmt.Sprint(i)), Timeout: 10 * time.Second, Reserve: -1,
			MemoryBudget: 1 << 20, // small buffers, since most of a test's CPU time is for opening stores
			Network:      g.network, BootTime: faketime.BootTime, fs: fastDisk,
		}
		if testing.Verbose() {
			// Not what Raft says: its transport may do so when the test is over.
			o.Logger = slog.New(slog.NewTextHandler(t.Output(), nil)).With("node", i)
		}
		if change != nil {
			change(i, &o)
		}
		g.opts = append(g.opts, o)
	}
	return g
}

// withFounders runs a test in fake time for each of the nodes that are to lead first. It is for a test that singles out a node
// by its number.
func withFounders(t *testing.T, founders []int, test func(t *testing.T, founder int)) {
	t.Helper()
	for _, founder := range founders {
		t.Run(fmt.Sprint("node ", founder, " leads first"), func(t *testing.T) {
			t.Parallel()
			faketime.Test(t, func(t *testing.T) { test(t, founder) })
		})
	}
}

// plainDial connects as a node with these options would, but without the handshake and Options.dial.
func (o *Options) plainDial(ctx context.Context, to string, k kind) (net.Conn, error) {
	return newPort(o.Network, o.TLS).dial(ctx, to, k)
}

func (g *group) start(which ...int) {
	g.t.Helper()
	for _, i := range which {
		n, err := Open(context.Background(), g.opts[i])
		if err != nil {
			g.t.Fatal(err)
		}
		g.nodes[i] = n
	}
}

func (g *group) stop(which ...int) {
	g.t.Helper()
	for _, i := range which {
		if g.nodes[i] == nil {
			continue
		}
		if err := g.nodes[i].Close(); err != nil {
			g.t.Errorf("close machine %d: %v", i, err)
		}
		g.nodes[i] = nil
	}
}

// lead waits until one of the running machines leads.
func (g *group) lead() (leader int, term *Term) {
	g.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	type result struct {
		i    int
		term *Term
	}
	found := make(chan result, len(g.nodes))
	for i, n := range g.nodes {
		if n != nil {
			go func() {
				if t, err := n.Lead(ctx); err == nil {
					found <- result{i, t}
				}
			}()
		}
	}
	select {
	case r := <-found:
		return r.i, r.term
	case <-ctx.Done():
		g.t.Fatal("no machine leads")
		return 0, nil
	}
}

// fastDisk is the real file system without syncs, which no test here can observe, since none cuts the power.
var fastDisk vfs.FS = unsyncedDisk{vfs.Default}

type unsyncedDisk struct{ vfs.FS }

func (d unsyncedDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(d.FS.Create(name, c))
}

func (d unsyncedDisk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(d.FS.ReuseForWrite(old, name, c))
}

func (d unsyncedDisk) OpenDir(name string) (vfs.File, error) { return unsynced(d.FS.OpenDir(name)) }

type unsyncedFile struct{ vfs.File }

func unsynced(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (unsyncedFile) Sync() error                         { return nil }
func (unsyncedFile) SyncData() error                     { return nil }
func (unsyncedFile) SyncTo(int64) (full bool, err error) { return true, nil }

func admitAll(*portConn, kind) error { return nil }
