package mqtt_test

import (
	"os"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage"
	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/memory"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/mqtttest"
)

// stored reports whether every server of these tests keeps its durable sessions in a
// store, and must behave as if it did not: LINNET_TEST_STORE is set.
var stored = os.Getenv("LINNET_TEST_STORE") != ""

// inMemory is a MemoryBudget that no test reaches, for servers without a store in either case.
const inMemory = 1 << 30

func TestMain(m *testing.M) { runMain(m) }

// runMain runs a package's tests in the mode that the environment selects: with a store, across members, or through links.
func runMain(m *testing.M) {
	if stored {
		mqtttest.Prepare = func(t testing.TB, opts *mqtt.Options) {
			if opts.Store != nil || opts.MemoryBudget > 0 { // which bounds what is in memory
				return
			}
			store, err := storage.New(func() (kv.KV, error) { return memory.New(), nil }, storage.Options{})
			if err != nil {
				t.Fatal(err)
			}
			opts.Store = store
		}
	}
	if os.Getenv(acrossMembers) != "" {
		placeAcrossMembers()
	}
	if os.Getenv(throughLink) != "" {
		connectThroughLinks()
	}
	os.Exit(m.Run())
}
