package testkit

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// Unopenable is a store in which queues cannot be opened for a while.
type Unopenable struct {
	mqtt.NoteStore
	Failing atomic.Bool
}

func (u *Unopenable) QueueEnds(session uint64) (first, last mqtt.StoredReference, err error) {
	if u.Failing.Load() {
		return first, last, ErrDisk
	}
	return u.NoteStore.QueueEnds(session)
}

// ServeIf is serve, or a server without a store.
func (d *Disk) ServeIf(t *testing.T, stored bool, opts *mqtt.Options, hooks ...any) *mqtttest.Server {
	t.Helper()
	if stored {
		return d.NewServer(t, opts, hooks...)
	}
	return mqtttest.NewServerWith(t, opts, hooks...)
}

// Disk outlives the servers that store on it. It can be stopped, fail and be full.
type Disk struct {
	Memory  *memory.Store
	Syncs   atomic.Int64 // writes that had to be durable
	Refused atomic.Int64 // reads that failed
	Scans   atomic.Int64 // reads of a range

	OnSync   atomic.Pointer[func()] // called after each durable write
	marker   atomic.Bool            // see kv.Marker
	NoMarker bool                   // it has none, like the store of a cluster

	Mu      sync.Mutex
	Servers int // only the newest one writes: those before it have crashed
	failure error
	unsure  bool          // writes fail, but are done all the same
	brimful bool          // removals fail, too
	stopped chan struct{} // not nil: writes wait
	unread  error         // not nil: reads fail with it, writes do not
	held    chan struct{} // not nil: what is read is told later
}

func NewDisk() *Disk { return &Disk{Memory: memory.New()} }

func (d *Disk) Fail(err error) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.failure, d.unsure, d.brimful = err, false, false
}

// FillUp leaves no space, not even for a removal.
func (d *Disk) FillUp() {
	d.Fail(kv.ErrNoSpace)
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.brimful = true
}

// FailNow is fail for a server that is to know of it: nothing is tried any more,
// so that no outcome is unknown.
func (d *Disk) FailNow(t *testing.T, s *mqtttest.Server, err error) {
	t.Helper()
	d.Fail(err)
	if s.Publish("down", []byte("x"), true, 1) == nil {
		t.Error("a retained message was published without a store")
	}
}

// FailReads lets reads fail; nil ends that.
func (d *Disk) FailReads(err error) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.unread = err
}

// FailUnsure lets writes be done, and fail nevertheless.
func (d *Disk) FailUnsure(err error) {
	d.Fail(err)
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.unsure = true
}

// Stop lets writes wait until the returned function is called.
func (d *Disk) Stop() (resume func()) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.stopped = make(chan struct{})
	return func() {
		d.Mu.Lock()
		defer d.Mu.Unlock()
		stopped := d.stopped
		d.stopped = nil
		close(stopped)
	}
}

// Step lets the write that waits since stop be done, and no other.
func (d *Disk) Step() {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	waits := d.stopped
	d.stopped = make(chan struct{})
	close(waits)
}

// HoldReads lets readers wait with what they have read until the returned function
// is called.
func (d *Disk) HoldReads() (release func()) {
	held := make(chan struct{})
	d.Mu.Lock()
	defer d.Mu.Unlock()
	d.held = held
	return func() {
		d.Mu.Lock()
		defer d.Mu.Unlock()
		d.held = nil
		close(held)
	}
}

// Count returns how many records of a kind there are, apart from the epoch, which every server writes.
func (d *Disk) Count(t *testing.T, kind byte) (n int) {
	t.Helper()
	err := d.Memory.Range([]byte{kind}, []byte{kind + 1}, false, func(key, _ []byte) bool {
		if !bytes.Contains(key, []byte(mqtt.EpochNotebook)) {
			n++
		}
		return true
	})
	if err != nil {
		t.Error(err)
	}
	return n
}

func (d *Disk) open(server int) (kv.KV, error) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if server != d.Servers {
		return nil, ErrCrashed
	}
	if d.failure != nil && !kv.Refused(d.failure) {
		return nil, d.failure
	}
	return &handle{disk: d, server: server, KV: d.Memory}, nil
}

// Store is for one server.
func (d *Disk) Store(t *testing.T) mqtt.Store {
	t.Helper()
	d.Mu.Lock()
	d.Servers++
	server := d.Servers
	d.Mu.Unlock()
	s, err := storage.New(func() (kv.KV, error) { return d.open(server) }, storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// handle is a disk as one server sees it.
type handle struct {
	kv.KV
	disk   *Disk
	server int
}

var ErrCrashed = errors.New("this server has crashed")

func (h *handle) Apply(b *kv.Batch, durable bool) error {
	if durable {
		h.disk.Syncs.Add(1)
	}
	h.disk.Mu.Lock()
	stopped := h.disk.stopped
	h.disk.Mu.Unlock()
	if stopped != nil {
		<-stopped
	}
	h.disk.Mu.Lock()
	failure, newest, unsure, brimful := h.disk.failure, h.disk.Servers, h.disk.unsure, h.disk.brimful
	h.disk.Mu.Unlock()
	switch {
	case newest != h.server:
		return ErrCrashed
	case unsure:
		if err := h.KV.Apply(b, durable); err != nil {
			return err
		}
		return failure
	case failure != nil && (!kv.Refused(failure) || b.Grows() || brimful):
		return failure
	}
	if synced := h.disk.OnSync.Load(); synced != nil && durable {
		defer (*synced)()
	}
	return h.KV.Apply(b, durable)
}

var _ kv.Marker = (*handle)(nil)

func (h *handle) HasMarker() bool { return h.disk.marker.Load() }

func (h *handle) SetMarker(set bool) error {
	if h.disk.NoMarker {
		return errors.ErrUnsupported
	}
	h.disk.marker.Store(set)
	return nil
}

func (h *handle) Range(from, to []byte, reverse bool, f func(k, v []byte) bool) error {
	h.disk.Scans.Add(1)
	h.disk.Mu.Lock()
	unread, held := h.disk.unread, h.disk.held
	h.disk.Mu.Unlock()
	if unread != nil {
		h.disk.Refused.Add(1)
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

// NewServer starts a server that stores on the disk. One that did before has crashed
// at this moment.
func (d *Disk) NewServer(t *testing.T, opts *mqtt.Options, hooks ...any) *mqtttest.Server {
	t.Helper()
	var o mqtt.Options
	if opts != nil {
		o = *opts
	}
	o.Store = d.Store(t)
	return mqtttest.NewServerWith(t, &o, hooks...)
}
