//go:build acceptance

//acceptance:part cluster

package crash

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/hooks/storage/kv"
	"github.com/linnetmq/linnet/hooks/storage/pebble"
	"github.com/linnetmq/linnet/test/need"
)

// TestClusterMistakes makes each operating mistake once, with three data nodes. With LINNET_LONG=1 it draws them among the
// other faults, with three and with five.
func TestClusterMistakes(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	need.Linux(t, "namespaces")
	need.Root(t, "to create namespaces")
	need.Program(t, "haproxy")
	long, sizes := os.Getenv("LINNET_LONG") == "1", []int{3}
	if long {
		sizes = append(sizes, 5)
	}
	for _, size := range sizes {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			t.Parallel()
			c := cluster(t)
			c.Network, c.Seed, c.Size, c.Edges, c.Mistakes = network(t), 1, size, true, true
			conf := Config{Seed: 1, Kills: 2 * len(c.allFaults()), Events: 200, Crowd: 30}
			if !long {
				conf.Kills, conf.Crowd = len(mistakes), 0
				for _, m := range mistakes {
					c.Only = append(c.Only, m.name)
				}
			}
			if clusterHolds(t, c, conf); !t.Failed() {
				comparisonFindsStrayRecord(t, c)
			}
		})
	}
}

func comparisonFindsStrayRecord(t *testing.T, c *Cluster) {
	db, err := pebble.Open(pebble.Options{Dir: filepath.Join(c.nodes[1].Dir, "cluster", "state"), Reserve: -1, Replica: true})
	if err != nil {
		t.Fatal(err)
	}
	var b kv.Batch
	b.Put([]byte("\xffstray"), nil)
	if err := errors.Join(db.Apply(&b, false), db.Flush(), db.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.compareReplicas(); err == nil || !strings.Contains(err.Error(), "0 and 1 differ") {
		t.Errorf("with a stray record: %v", err)
	}
}
