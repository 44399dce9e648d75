package mqtt_test

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/edge"
	"github.com/linnetmq/linnet/internal/resume"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/edgetest"
	"github.com/linnetmq/linnet/test/need"
)

// These histories add events after which the store does not know all that a device has received. With odd seeds, another
// node keeps the devices' connections while the server is replaced. The promises are those of TestCommandHistories, but:
//
//   - A restore undoes the commands and purges since its backup. It does not undo what the devices have received.
//   - A full store may drop outcomes if it counts them.
func TestCommandHistoriesWithLostWrites(t *testing.T) {
	t.Parallel()
	events := map[string]func(*commandHistory, *commandDevice){
		"restore":            (*commandHistory).restoreOlderCopy,
		"lowered durability": (*commandHistory).cutPowerWithLowerDurability,
		"unwritable store":   (*commandHistory).resumeOnUnwritableStore,
		"no expiry":          (*commandHistory).crashAfterResumeWithoutExpiry,
		"rule":               func(h *commandHistory, d *commandDevice) { h.crashDuringCommand(d, "rule/") },
		"delayed":            func(h *commandHistory, d *commandDevice) { h.crashDuringCommand(d, "$delayed/1/") },
	}
	names := slices.Sorted(maps.Keys(events))
	events["all"] = func(h *commandHistory, d *commandDevice) { events[names[h.random.IntN(len(names))]](h, d) }
	for name, event := range events {
		t.Run(name, func(t *testing.T) {
			seen := map[string]int{}
			for _, seed := range need.Seeds(t, 4, 8, 500) {
				synctest.Test(t, func(t *testing.T) { runLostWritesHistory(t, seed, event, seen) })
			}
			if (seen["purged"] == 0 || seen["kept"] == 0) && !need.FewSeeds() {
				t.Errorf("the histories lack purges or kept connections: %v", seen)
			}
		})
	}
}

func runLostWritesHistory(t *testing.T, seed uint64, event func(*commandHistory, *commandDevice), seen map[string]int) {
	h := newCommandHistory(t, seed, func(h *commandHistory) {
		h.faults, h.hasRule = true, true
		h.StartOptions.SysTopicResendInterval = -1
		h.StartOptions.TopicDurability = []mqtt.TopicDurability{{Filter: "#", Durability: mqtt.DurabilityFsync}}
		if seed%2 == 1 {
			h.node, h.NoMarker = newKeepingNode(t), true
		}
	})
	for range 4 {
		h.steps(25)
		h.restart()
		d := &h.devices[h.random.IntN(len(h.devices))]
		h.connectDevice(d, false)
		h.answerAll(d)
		event(h, d)
		h.purgeAll(d)
		h.settle()
	}
	h.finish(seen)
	if h.node != nil {
		seen["kept"] += int(h.node.Stats().Kept)
	}
}

func (h *commandHistory) steps(limit int) {
	for range h.random.IntN(limit) {
		h.step()
		h.collect()
	}
}

// settle lets batched and lazy commits reach the disk.
func (h *commandHistory) settle() {
	testkit.Advance(200 * time.Millisecond)
	h.collect()
}

func (h *commandHistory) answerAll(d *commandDevice) {
	for h.settle(); len(d.unacked) > 0; h.settle() {
		h.answer(d)
	}
}

func (h *commandHistory) queueWhileOffline(d *commandDevice) {
	h.disconnectDevice(d)
	for range 1 + h.random.IntN(3) {
		h.command(d, "")
	}
	h.settle()
}

// copyOf returns a copy of a store that nobody is writing to.
func (h *commandHistory) copyOf(from *memory.Store) *memory.Store {
	var b kv.Batch
	from.Range(nil, nil, false, func(key, value []byte) bool { b.Put(key, value); return true })
	to := memory.New()
	if err := to.Apply(&b, true); err != nil {
		h.T.Error(err)
	}
	return to
}

// memoryBackup passes a store in memory through storage.Backup and storage.Restore.
type memoryBackup struct{ kv.KV }

func (memoryBackup) Snapshot(dir string) error    { return os.Mkdir(dir, 0o700) }
func (memoryBackup) Close() error                 { return nil }
func (b memoryBackup) open(string) (kv.KV, error) { return b, nil }

func (h *commandHistory) restoreOlderCopy(d *commandDevice) {
	h.queueWhileOffline(d)
	h.calls.Wait()
	older, dir := h.copyOf(h.Memory), filepath.Join(h.T.TempDir(), "backup")
	then := map[*trackedCommand]commandResults{}
	for _, c := range h.commands[1:] {
		then[c] = c.commandResults
	}
	backup := memoryBackup{older}
	if _, err := storage.Backup(backup, dir, "memory", backup.open); err != nil {
		h.T.Fatal(err)
	}
	h.connectDevice(d, false)
	h.steps(10)
	h.kill()
	for i := range h.devices { // a restore stops all nodes
		h.disconnectDevice(&h.devices[i])
	}
	h.calls.Wait()
	for _, c := range h.commands[1:] {
		h.checkRemoval(c)
		c.commandResults = then[c]
	}
	if _, err := storage.Restore(dir, dir+"-restored", backup.open); err != nil {
		h.T.Fatal(err)
	}
	h.Memory = older
	h.boot()
}

func (h *commandHistory) cutPowerWithLowerDurability(d *commandDevice) {
	h.queueWhileOffline(d)
	synced := h.copyOf(h.Memory)
	h.OnSync.Store(new(func() { synced = h.copyOf(h.Memory) }))
	lower := []mqtt.Durability{mqtt.DurabilityOS, mqtt.DurabilityNone}[h.random.IntN(2)]
	if err := h.SetListenerOptions(&mqtt.Options{ListenerDurability: map[string]mqtt.Durability{"memory": lower}}); err != nil {
		h.T.Fatal(err)
	}
	h.connectDevice(d, false)
	h.answerAll(d)
	h.kill()
	h.OnSync.Store(nil)
	h.Memory = synced
	h.boot()
}

func (h *commandHistory) resumeOnUnwritableStore(d *commandDevice) {
	h.queueWhileOffline(d)
	switch h.random.IntN(5) {
	case 0:
		h.Fail(testkit.ErrDisk)
	case 1:
		h.Fail(kv.ErrNoSpace)
	default:
		h.FillUp()
	}
	h.connectDevice(d, false)
	h.answerAll(d)
	if h.random.IntN(2) == 0 {
		h.Close()
	}
	h.lostOutcomes += h.rule.Dropped()["not_stored"]
	h.restart()
}

// crashAfterResumeWithoutExpiry resumes a session that will end with its connection, whose Will needs a record of its own.
func (h *commandHistory) crashAfterResumeWithoutExpiry(d *commandDevice) {
	h.queueWhileOffline(d)
	pk := testkit.WithReceiveMaximum(testkit.WithWill(testkit.DurableConnect(packets.V5, d.id), "offline"), 1)
	pk.Properties.SessionExpiryInterval = 0
	h.dialDevice(d, pk)
	h.settle()
	h.restart()
}

// crashDuringCommand sends a command by way of a rule or a delay, and crashes after a few of its writes. Either the device
// or a purge may have got the first copy by then.
func (h *commandHistory) crashDuringCommand(d *commandDevice, prefix string) {
	purges := h.random.IntN(3) == 0
	if purges {
		h.disconnectDevice(d)
	}
	h.settle()
	h.resume = h.Stop()
	h.command(d, prefix)
	for range h.random.IntN(5) {
		h.settle()
		if purges && h.random.IntN(2) == 0 {
			h.purgeAll(d)
			h.settle()
		}
		h.Disk.Step()
		testkit.Advance(time.Second)
	}
	h.settle()
	h.disconnectDevice(d)
	h.restart()
	testkit.Advance(time.Second)
	h.settle()
}

// topic returns the topic on which the device gets the command.
func (c *trackedCommand) topic() string {
	_, rest, _ := strings.Cut(c.packet.Topic, "cmd/")
	return "cmd/" + rest
}

// keepingNode is a cluster node that keeps its clients connected while the leader changes.
type keepingNode struct {
	*edge.Keeper
	cut func() // breaks the link

	mu      sync.Mutex
	link    *edgetest.Link
	changed chan struct{}
}

func newKeepingNode(t *testing.T) *keepingNode {
	n := &keepingNode{changed: make(chan struct{})}
	n.Keeper = edge.NewKeeper(edge.KeeperOptions{
		Link: n.awaitLink, Timeout: 15 * time.Second, Isolated: func() bool { return false }, MemoryBudget: 8 << 20,
		Log: func() *slog.Logger { return slog.New(slog.DiscardHandler) },
	})
	var running sync.WaitGroup
	running.Go(func() { n.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return n
}

func (n *keepingNode) follow(t *testing.T, leader *mqtt.Server) {
	near, far := edgetest.Pipe(t)
	timing := edge.Timing{Heartbeat: time.Hour, Timeout: 3 * time.Hour}
	link := &edgetest.Link{
		Down: edge.NewDownlink(far, edge.DownlinkOptions{
			Timing: timing, Accept: leader.EstablishConnection, Stopping: leader.Stopping(), KeepMode: func(string) resume.Mode { return resume.Durable },
		}),
		Up: edge.NewUplink(near, edge.UplinkOptions{Timing: timing, Keeper: n.Keeper}),
	}
	t.Cleanup(func() {
		link.Down.Close()
		link.Up.Close()
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	close(n.changed)
	n.link, n.changed, n.cut = link, make(chan struct{}), func() { far.Close() }
}

func (n *keepingNode) awaitLink(ctx context.Context) (*edge.Uplink, error) {
	for {
		n.mu.Lock()
		link, changed := n.link.Up, n.changed
		n.mu.Unlock()
		select {
		case <-link.Done():
		default:
			return link, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (h *commandHistory) deviceConn() net.Conn {
	if h.node == nil {
		return h.Conn(h.T)
	}
	conn, err := h.node.link.Dial(h.T, "memory")
	if err != nil {
		h.T.Fatal(err)
	}
	return conn
}
