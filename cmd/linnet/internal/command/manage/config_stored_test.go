package manage

import (
	"io"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/cli"
	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func TestScriptedResetKeepsAuthentication(t *testing.T) {
	t.Parallel()
	listener := func(field, value string) config.StoredChange {
		return config.StoredChange{Key: string(config.ListenerList), Name: "a", Text: field + ": " + value, Fields: map[string]string{field: "digest"}}
	}
	for _, tt := range []struct {
		change config.StoredChange
		asks   bool
	}{
		{config.StoredChange{Key: anonymousSetting, Text: config.Nobody}, true},
		{config.StoredChange{Key: anonymousSetting, Text: config.Everybody}, false},
		{listener("anonymous", config.Nobody), true},
		{listener("anonymous", config.Everybody), false},
		{listener("address", "localhost:1"), false},
	} {
		dir := t.TempDir()
		if err := datadir.ChangesIn(dir).Save(config.StoredChanges{tt.change}); err != nil {
			t.Fatal(err)
		}
		cmd := newResetChanges(cli.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		cmd.SetArgs([]string{"--all", "--data", dir})
		err := cmd.Execute()
		if left, _ := localChanges(dir); (err != nil) != tt.asks || (len(left) > 0) != tt.asks {
			t.Errorf("%+v: %v, with %d changes left", tt.change, err, len(left))
		}
	}
}
