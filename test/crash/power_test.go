package crash

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/mqtt"
)

const storeDir = "/data/store"

// pebbleStore is for InProcess.Options: a broker with the default store, whose
// write buffer is small so that tables are written and joined, too.
func pebbleStore(d mqtt.Durability, wrap func(vfs.FS) vfs.FS) func(vfs.FS) (*mqtt.Options, error) {
	return func(files vfs.FS) (*mqtt.Options, error) {
		if wrap != nil {
			files = wrap(files)
		}
		store, err := pebble.NewStore(pebble.Options{Dir: storeDir, FS: files, MemTableSize: 64 << 10}, storage.Options{})
		if err != nil {
			return nil, err
		}
		return &mqtt.Options{Store: store, Durability: d}, nil
	}
}

// What was acknowledged survives power cuts at random moments. TestPowerCut does the same in real time, over TCP.
func TestPowerCutInFakeTime(t *testing.T) {
	t.Parallel()
	for seed, unsynced := range []int{0, 50, 95} {
		t.Run(fmt.Sprintf("%d percent kept", unsynced), func(t *testing.T) {
			t.Parallel()
			b := &InProcess{Options: pebbleStore(mqtt.DurabilityFsync, nil), Unsynced: unsynced, Seed: uint64(seed)}
			inFakeTime(t, b, func(t *testing.T) { mustHold(t, b, Config{Seed: 100 + uint64(seed), Kills: 2}) })
		})
	}
}

// lyingDisk says that it has synced a log, and has not.
type lyingDisk struct{ vfs.FS }

func (d lyingDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, c)
	return lie(name, f), err
}

func (d lyingDisk) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.ReuseForWrite(old, name, c)
	return lie(name, f), err
}

func lie(name string, f vfs.File) vfs.File {
	if f == nil || !strings.HasSuffix(name, ".log") {
		return f
	}
	return lyingFile{f}
}

type lyingFile struct{ vfs.File }

func (lyingFile) Sync() error                { return nil }
func (lyingFile) SyncData() error            { return nil }
func (lyingFile) SyncTo(int64) (bool, error) { return true, nil }

// declaresGroup is a hook that declares the group of the tests below.
type declaresGroup struct{}

func (declaresGroup) Attach(s *mqtt.Server) error {
	_, err := s.AddConsumerGroup("ingest", mqtt.ConsumerGroupOptions{Filter: "meter/#", Order: mqtt.OrderByTopic})
	return err
}

func (declaresGroup) OnStarted() {}
