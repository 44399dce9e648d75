package alarms

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/internal/textfile"
)

func TestFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		file, acl := filepath.Join(t.TempDir(), "linnet.yaml"), filepath.Join(t.TempDir(), "acl.conf")
		write := func(path, text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		base := "access: {acl_file: '" + acl + "'}\n"
		write(file, base)
		write(acl, "")
		load := func() (*config.Config, error) {
			text, _ := os.ReadFile(file)
			return config.Parse(file, text)
		}
		current, err := load()
		if err != nil {
			t.Fatal(err)
		}
		current.FileName = file
		var reloads, checks atomic.Int64
		f := &Files{
			Log: slog.New(slog.DiscardHandler), Current: func() *config.Config { return current }, Load: load,
			Reloads: func() (int64, bool) { return reloads.Load(), reloads.Load() == 1 },
			Check: func(*config.Config) error {
				checks.Add(1)
				if text, _ := os.ReadFile(acl); len(text) > 0 {
					return &textfile.Error{File: acl, Line: 7, Err: fmt.Errorf("invalid line %s", text)}
				}
				return nil
			},
		}
		defer f.Watch()()
		const soon = 3 * fileInterval
		if expect(t, f.Alarms, 5*time.Minute, ""); checks.Load() > 0 {
			t.Error("unchanged files were read")
		}
		write(acl, "a secret")
		expect(t, f.Alarms, soon, "file_invalid")
		if text := f.Alarms()[0].Text; !strings.HasSuffix(text, acl+":7") {
			t.Errorf("the text must have the position, but not the error: %s", text)
		}
		write(acl, "")
		expect(t, f.Alarms, soon, "")
		write(file, base+"unknown: 1\n")
		expect(t, f.Alarms, soon, "file_invalid")
		write(file, base+"log: {level: debug}\ndelayed: {enabled: false}\n")
		expect(t, f.Alarms, soon, "restart_required")
		expect(t, f.Alarms, reloadGrace, "reload_required, restart_required")
		write(file, base)
		expect(t, f.Alarms, soon, "")
		reloads.Add(1)
		expect(t, f.Alarms, soon, "reload_failed")
		reloads.Add(1)
		expect(t, f.Alarms, soon, "")
	})
}
