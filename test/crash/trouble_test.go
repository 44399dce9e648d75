//go:build acceptance

//acceptance:part crash

package crash

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/internal/syserr"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
)

// trouble fails operations of a file system while it is on: of every period
// that fit, the last length ones.
type trouble struct {
	on             atomic.Bool
	n, failed      atomic.Int64
	period, length int64
	err            error
	fits           func(errorfs.Op) bool
}

func (*trouble) String() string { return "trouble" }

func (tr *trouble) MaybeError(op errorfs.Op) error {
	if !tr.on.Load() || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose ||
		op.Kind == errorfs.OpFilePreallocate || !tr.fits(op) {
		return nil
	}
	if tr.n.Add(1)%tr.period < tr.period-tr.length {
		return nil
	}
	tr.failed.Add(1)
	return tr.err
}

func anyWrite(errorfs.Op) bool { return true }

func logSync(op errorfs.Op) bool {
	return strings.HasSuffix(op.Path, ".log") && (op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpFileSyncTo)
}

type troubleTest struct {
	name           string
	seed           uint64
	cfg            Config
	period, length int64
	err            error
	fits           func(errorfs.Op) bool
}

// TestTrouble runs over a disk that fails now and then, and has its power cut:
// the broker may refuse what it cannot store, but breaks no rule. In long rounds
// there is more to be undone and written again before the power is cut; with
// LINNET_LONG=1 they are run with more seeds.
func TestTrouble(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	rounds, long := Config{Kills: 6}, Config{Kills: 3, Events: 3000}
	tests := []troubleTest{
		{"a write fails", 300, rounds, 40, 1, syscall.EIO, anyWrite},
		{"a sync of the log fails", 301, rounds, 30, 1, syscall.EIO, logSync},
		{"writes fail for a while", 302, rounds, 100, 20, syscall.EIO, anyWrite},
		{"the disk is full for a while", 303, rounds, 100, 30, syserr.ENOSPC, anyWrite},
		{"a write fails in long rounds", 2016, long, 60, 1, syscall.EIO, anyWrite},
	}
	if os.Getenv("LINNET_LONG") == "1" {
		for _, seed := range []uint64{2001, 2031, 2046} {
			tests = append(tests, troubleTest{fmt.Sprint("a write fails in long rounds ", seed), seed, long, 60, 1, syscall.EIO, anyWrite})
		}
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			tr := &trouble{period: tt.period, length: tt.length, err: tt.err, fits: tt.fits}
			b := &InProcess{Options: func(files vfs.FS) (*mqtt.Options, error) {
				store, err := pebble.NewStore(
					pebble.Options{Dir: storeDir, FS: errorfs.Wrap(files, tr), MemTableSize: 64 << 10},
					storage.Options{Commit: kv.Options{ReopenMax: 200 * time.Millisecond}})
				if err != nil {
					return nil, err
				}
				return &mqtt.Options{Store: store}, nil
			}}
			cfg := tt.cfg
			cfg.Seed, cfg.GoOn, cfg.Trouble = tt.seed, true, tr.on.Store
			r, err := Run(testContext(t), b, cfg)
			if err != nil {
				t.Fatal(err)
			}
			if rules := r.Rules(); len(rules) > 0 {
				t.Errorf("broken: %v\n%s", rules, r)
			}
			if tr.failed.Load() == 0 {
				t.Error("nothing failed")
			}
			t.Logf("%d operations failed", tr.failed.Load())
		})
	}
}
