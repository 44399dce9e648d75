package storecmd

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/operations/stores"
	"github.com/linnetmq/linnet/test/storeepoch"
)

func TestEpochOfACopy(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		command      string
		marked, want bool
	}{
		{command: "salvage"},
		{command: "convert", marked: true},
		{command: "convert", want: true},
	} {
		from := t.TempDir()
		storeepoch.Create(t, stores.Engines[config.Pebble].Open, filepath.Join(from, datadir.StoreDir), tc.marked)
		to, arg := from, "--engine=bolt"
		if tc.command == "salvage" {
			to = t.TempDir()
			arg = to
		}
		cmd := NewCommand(cli.Streams{Out: io.Discard, Err: io.Discard}, func(string) (io.Closer, error) { return io.NopCloser(nil), nil })
		cmd.SetArgs([]string{tc.command, arg, "--data", from})
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
		copied, err := stores.Find(to)
		if err != nil {
			t.Fatal(err)
		}
		if got := storeepoch.Exists(t, copied.Open, copied.Dir); got != tc.want {
			t.Errorf("%+v: the copy has the epoch: %t", tc, got)
		}
	}
}
