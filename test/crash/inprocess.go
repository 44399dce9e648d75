package crash

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

// InProcess is an mqtt.Server in this process, on an in-memory disk. Kill simulates a power failure: all
// connections stop at once, and only synced data is guaranteed to survive until the next Start. The zero
// value is a broker without a store.
type InProcess struct {
	// Options returns the options for each start. Their Store keeps its data in files, and is closed by the
	// server. The default is a server without a store.
	Options func(files vfs.FS) (*mqtt.Options, error)
	// Hooks are added to each server.
	Hooks []any
	// Unsynced is the percentage of unsynced blocks that survive anyway, as on a real disk.
	Unsynced int
	// Seed determines which blocks survive.
	Seed uint64
	// CutOnly makes Kill only close the connections. The broker loses no state, so the Checker must find no
	// violation.
	CutOnly bool
	// InMemory connects the clients without sockets, so that a run can use the fake time of testing/synctest.
	InMemory bool

	disk   *vfs.MemFS
	server *mqtt.Server
	gate   *gate
	dial   dialer
	kills  uint64

	batched, skipped int64 // the writes of the servers that have been killed
}

var _ Broker = (*InProcess)(nil)

// Start implements [Broker].
func (b *InProcess) Start(context.Context) (func(context.Context) (net.Conn, error), error) {
	if b.disk == nil {
		b.disk = vfs.NewCrashableMem()
	}
	if b.server == nil {
		if err := b.serve(); err != nil {
			return nil, err
		}
	}
	b.gate.open()
	return b.dial, nil
}

// serve creates and starts a server.
func (b *InProcess) serve() (err error) {
	var opts *mqtt.Options
	if b.Options != nil {
		if opts, err = b.Options(b.disk); err != nil {
			return fmt.Errorf("open the store: %w", err)
		}
	}
	s := mqtt.New(opts)
	defer func() {
		if err != nil {
			err = errors.Join(err, s.Close())
		}
	}()
	for _, hook := range append([]any{new(auth.AllowHook)}, b.Hooks...) {
		if err := s.AddHook(hook, nil); err != nil {
			return err
		}
	}
	l, dial := b.newListener()
	b.gate, b.dial = newGate(l), dial
	if err := s.AddListener(b.gate); err != nil {
		return err
	}
	if err := s.Serve(); err != nil {
		return err
	}
	b.server = s
	return nil
}

func (b *InProcess) newListener() (mqtt.Listener, dialer) {
	if b.InMemory {
		l := listeners.NewMemory("crash")
		return l, l.Dial
	}
	l := listeners.NewTCP("crash", "127.0.0.1:0", nil)
	return l, func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", l.Address())
	}
}

// Kill implements [Broker].
func (b *InProcess) Kill() error {
	if b.server == nil {
		return nil
	}
	b.kills++
	b.gate.shut(func() {
		if !b.CutOnly {
			b.disk = b.disk.CrashClone(vfs.CrashCloneCfg{
				UnsyncedDataPercent: b.Unsynced, RNG: rand.New(rand.NewPCG(b.Seed, b.kills)),
			})
		}
	})
	if b.CutOnly {
		return nil
	}
	stats := b.server.Stats()
	b.batched, b.skipped = b.batched+stats.WritesBatched, b.skipped+stats.WritesSkipped
	// Further writes of the old server go to the discarded disk, and its output reaches no client.
	err := b.server.Close()
	b.server = nil
	return err
}

// End closes a broker that CutOnly has left running.
func (b *InProcess) End() error {
	if b.server == nil {
		return nil
	}
	err := b.server.Close()
	b.server = nil
	return err
}

// Disk returns the file system as the last Kill left it.
func (b *InProcess) Disk() vfs.FS { return b.disk }

// Log implements [Broker].
func (*InProcess) Log() string { return "" }
