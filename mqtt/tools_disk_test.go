package mqtt_test

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/internal/hookext"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
	"github.com/linnetmq/linnet/packets"
)

// disk outlives the servers that store on it. It can be stopped, fail and be full.
type disk struct {
	memory  *memory.Store
	syncs   atomic.Int64 // writes that had to be durable
	refused atomic.Int64 // reads that failed
	scans   atomic.Int64 // reads of a range

	onSync   atomic.Pointer[func()] // called after each durable write
	marker   atomic.Bool            // see hookext.Marker
	noMarker bool                   // it has none, like the store of a cluster

	mu      sync.Mutex
	servers int // only the newest one writes: those before it have crashed
	failure error
	unsure  bool          // writes fail, but are done all the same
	brimful bool          // removals fail, too
	stopped chan struct{} // not nil: writes wait
	unread  error         // not nil: reads fail with it, writes do not
	held    chan struct{} // not nil: what is read is told later
}

func newDisk() *disk { return &disk{memory: memory.New()} }

func (d *disk) fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failure, d.unsure, d.brimful = err, false, false
}

// fillUp leaves no space, not even for a removal.
func (d *disk) fillUp() {
	d.fail(kv.ErrNoSpace)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.brimful = true
}

// failNow is fail for a server that is to know of it: nothing is tried any more,
// so that no outcome is unknown.
func (d *disk) failNow(t *testing.T, s *mqtttest.Server, err error) {
	t.Helper()
	d.fail(err)
	if s.Publish("down", []byte("x"), true, 1) == nil {
		t.Error("a retained message was published without a store")
	}
}

// failReads lets reads fail; nil ends that.
func (d *disk) failReads(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unread = err
}

// failUnsure lets writes be done, and fail nevertheless.
func (d *disk) failUnsure(err error) {
	d.fail(err)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unsure = true
}

// stop lets writes wait until the returned function is called.
func (d *disk) stop() (resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stopped = make(chan struct{})
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		stopped := d.stopped
		d.stopped = nil
		close(stopped)
	}
}

// step lets the write that waits since stop be done, and no other.
func (d *disk) step() {
	d.mu.Lock()
	defer d.mu.Unlock()
	waits := d.stopped
	d.stopped = make(chan struct{})
	close(waits)
}

// holdReads lets readers wait with what they have read until the returned function
// is called.
func (d *disk) holdReads() (release func()) {
	held := make(chan struct{})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.held = held
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.held = nil
		close(held)
	}
}

// count returns how many records of a kind there are, apart from the epoch, which every server writes.
func (d *disk) count(t *testing.T, kind byte) (n int) {
	t.Helper()
	err := d.memory.Range([]byte{kind}, []byte{kind + 1}, false, func(key, _ []byte) bool {
		if !bytes.Contains(key, []byte(hookext.EpochNotebook)) {
			n++
		}
		return true
	})
	if err != nil {
		t.Error(err)
	}
	return n
}

func (d *disk) open(server int) (kv.KV, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if server != d.servers {
		return nil, errCrashed
	}
	if d.failure != nil && !kv.Refused(d.failure) {
		return nil, d.failure
	}
	return &handle{disk: d, server: server, KV: d.memory, MarkerHolder: hookext.HoldMarker(diskMarker{d})}, nil
}

// store is for one server.
func (d *disk) store(t *testing.T) mqtt.Store {
	t.Helper()
	d.mu.Lock()
	d.servers++
	server := d.servers
	d.mu.Unlock()
	s, err := storage.New(func() (kv.KV, error) { return d.open(server) }, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// handle is a disk as one server sees it.
type handle struct {
	kv.KV
	hookext.MarkerHolder
	disk   *disk
	server int
}

var errCrashed = errors.New("this server has crashed")

func (h *handle) Apply(b *kv.Batch, durable bool) error {
	if durable {
		h.disk.syncs.Add(1)
	}
	h.disk.mu.Lock()
	stopped := h.disk.stopped
	h.disk.mu.Unlock()
	if stopped != nil {
		<-stopped
	}
	h.disk.mu.Lock()
	failure, newest, unsure, brimful := h.disk.failure, h.disk.servers, h.disk.unsure, h.disk.brimful
	h.disk.mu.Unlock()
	switch {
	case newest != h.server:
		return errCrashed
	case unsure:
		if err := h.KV.Apply(b, durable); err != nil {
			return err
		}
		return failure
	case failure != nil && (!kv.Refused(failure) || b.Grows() || brimful):
		return failure
	}
	if synced := h.disk.onSync.Load(); synced != nil && durable {
		defer (*synced)()
	}
	return h.KV.Apply(b, durable)
}

type diskMarker struct{ disk *disk }

func (m diskMarker) IsSet() bool { return m.disk.marker.Load() }

func (m diskMarker) Set(set bool) error {
	if m.disk.noMarker {
		return errors.ErrUnsupported
	}
	m.disk.marker.Store(set)
	return nil
}

func (h *handle) Range(from, to []byte, reverse bool, f func(k, v []byte) bool) error {
	h.disk.scans.Add(1)
	h.disk.mu.Lock()
	unread, held := h.disk.unread, h.disk.held
	h.disk.mu.Unlock()
	if unread != nil {
		h.disk.refused.Add(1)
		return unread
	}
	if held != nil {
		return h.rangeLater(from, to, reverse, f, held)
	}
	return h.KV.Range(from, to, reverse, f)
}

// rangeLater reads now and calls f when held is closed.
func (h *handle) rangeLater(from, to []byte, reverse bool, f func(k, v []byte) bool, held <-chan struct{}) error {
	var found [][2][]byte
	err := h.KV.Range(from, to, reverse, func(k, v []byte) bool {
		found = append(found, [2][]byte{bytes.Clone(k), bytes.Clone(v)})
		return true
	})
	<-held
	for _, kv := range found {
		if !f(kv[0], kv[1]) {
			break
		}
	}
	return err
}

func (h *handle) Close() error { return nil }

// on starts a server that stores on the disk. One that did before has crashed
// at this moment.
func (d *disk) serve(t *testing.T, opts *mqtt.Options, hooks ...any) *mqtttest.Server {
	t.Helper()
	var o mqtt.Options
	if opts != nil {
		o = *opts
	}
	o.Store = d.store(t)
	return mqtttest.NewServerWith(t, &o, hooks...)
}

// dial connects a client whose session outlives its connection.
func dial(t *testing.T, s *mqtttest.Server, v packets.Version, clientID string) *mqtttest.Client {
	t.Helper()
	return mqtttest.Dial(t, s, durableConnect(v, clientID))
}

func expectPresent(t *testing.T, c *mqtttest.Client, want bool) {
	t.Helper()
	if c.Connack.SessionPresent != want {
		t.Errorf("session present %v, want %v", c.Connack.SessionPresent, want)
	}
}

func isPublish(t *testing.T, pk *packets.Publish, payload string, id uint16, dup bool) {
	t.Helper()
	if string(pk.Payload) != payload || pk.PacketID != id || pk.Dup != dup {
		t.Errorf("got %q, packet identifier %d, DUP %v; want %q, %d, %v", pk.Payload, pk.PacketID, pk.Dup, payload, id, dup)
	}
}
