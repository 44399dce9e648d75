//go:build acceptance

//acceptance:part crash

package crash

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/internal/socket"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/test/need"
)

// forcesBatching is set in the processes that TestBatching starts.
var forcesBatching = socket.ForcedBatching() != ""

// TestPowerCut cuts the power: what was acknowledged is there although the disk
// forgets what was not synced.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	var batched, skipped atomic.Int64
	if forcesBatching {
		t.Cleanup(func() {
			if t.Logf("%d writes were batched, and %d skipped", batched.Load(), skipped.Load()); batched.Load() == 0 {
				t.Error("no write was batched")
			}
		})
	}
	for seed, unsynced := range []int{0, 50, 95} {
		t.Run(fmt.Sprintf("%d percent kept", unsynced), func(t *testing.T) {
			t.Parallel()
			b := &InProcess{Options: pebbleStore(mqtt.DurabilityFsync, nil), Unsynced: unsynced, Seed: uint64(seed)}
			mustHold(t, b, Config{Seed: 100 + uint64(seed), Kills: need.Size(2, 10), Quiet: forcesBatching})
			batched.Add(b.batched)
			skipped.Add(b.skipped)
		})
	}
}

// TestPowerCutFindsLoss: where nothing waits for the disk, TestPowerCut's checks
// fail.
func TestPowerCutFindsLoss(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	for _, tt := range []struct {
		name       string
		durability mqtt.Durability
		disk       func(vfs.FS) vfs.FS
	}{
		{"durability os", mqtt.DurabilityOS, nil},
		{"durability none", mqtt.DurabilityNone, nil},
		{"a disk that lies", mqtt.DurabilityFsync, func(files vfs.FS) vfs.FS { return lyingDisk{files} }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			mustLose(t, &InProcess{Options: pebbleStore(tt.durability, tt.disk)}, Config{Seed: 200, Quiet: forcesBatching})
		})
	}
}
