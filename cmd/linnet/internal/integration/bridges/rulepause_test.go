package bridges

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/mqtttest"
)

// fileBridges is a broker with a store, whose bridges write files and therefore work in fake time.
type fileBridges struct {
	*Set
	t     *testing.T
	dir   string
	disk  bridgetest.Disk
	rules *Rules
}

func newFileBridges(t *testing.T) *fileBridges {
	t.Helper()
	f := &fileBridges{t: t, dir: t.TempDir(), disk: bridgetest.NewDisk()}
	f.restart()
	return f
}

func (f *fileBridges) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// restart starts a broker without bridges or rules on the same store.
func (f *fileBridges) restart() {
	if f.Set != nil {
		f.must(f.server.Close())
	}
	srv, log := mqtttest.NewServerWith(f.t, f.disk.Options(f.t)).Server, slog.New(slog.DiscardHandler)
	f.Set, f.rules = New(srv, nil, log), NewRules(srv, nil, log)
	f.rules.PauseWith(f.Set)
}

// bridge returns the settings of a bridge that writes the topic of its name to a directory.
func (f *fileBridges) bridge(name, dir string) string {
	return fmt.Sprintf("{name: %s, filters: [%[1]s], file: {directory: %q}}", name, filepath.Join(f.dir, dir))
}

func (f *fileBridges) load(bridges, rules string) {
	f.t.Helper()
	cfg := configOf(f.t, "bridges: ["+bridges+"]\nrules: ["+rules+"]")
	f.must(applied(f.Prepare(cfg)))
	synctest.Wait()
	f.must(applied(f.rules.Prepare(cfg)))
}

func (f *fileBridges) expectWritten(dir string, want bool) {
	f.t.Helper()
	<-time.After(10 * time.Second)
	files, err := filepath.Glob(filepath.Join(f.dir, dir, "*"))
	if err != nil || len(files) > 0 != want {
		f.t.Fatalf("%s has the files %q, %v; want any: %t", dir, files, err, want)
	}
}

func TestPausingABridgePausesItsRules(t *testing.T) {
	t.Parallel()
	for _, separate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFileBridges(t)
			bridges := f.bridge("a", "a") + ", " + f.bridge("b", "b")
			rule := fmt.Sprintf("{name: r, filters: [in], separate_queues: %t, to: [{bridge: a}, {bridge: b}]}", separate)
			f.load(bridges, rule)
			f.must(f.Pause("a"))
			f.must(f.server.Publish("in", []byte("m"), false, 1))
			f.must(f.Resume("b"))
			f.expectWritten("a", false)
			f.expectWritten("b", true)
			f.restart()
			f.load(bridges, rule)
			f.expectWritten("a", false)
			before := f.rules.List()[0].Paused
			f.must(f.Resume("a"))
			if after := f.rules.List()[0].Paused; !before || after {
				t.Errorf("separate queues %t: paused is %t before resuming, and %t after", separate, before, after)
			}
			f.expectWritten("a", true)
			f.expectWritten("b", true)
		})
	}
}

func TestRuleResumesWithAnotherBridge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFileBridges(t)
		f.load(f.bridge("a", "a"), "{name: r, filters: [in], to: [{bridge: a}]}")
		f.must(f.Pause("a"))
		f.must(f.server.Publish("in", []byte("m"), false, 1))
		f.load(f.bridge("b", "b"), "{name: r, filters: [in], to: [{bridge: b}]}")
		f.expectWritten("a", false)
		f.expectWritten("b", true)
	})
}
