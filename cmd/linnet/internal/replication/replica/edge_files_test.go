package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func TestEdgeComparesFileContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, leader := config.Default(), config.Default()
		for _, cfg := range []*config.Config{own, leader} {
			cfg.Listeners = []config.Listener{{ID: "l", Protocol: config.TCP}}
			cfg.Access.Anonymous, cfg.Access.PasswordFile = config.Nobody, filepath.Join(t.TempDir(), "users")
		}
		write := func(cfg *config.Config, text string) func() {
			return func() {
				if err := os.WriteFile(cfg.Access.PasswordFile, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
		var replicated bool
		settings := accessSettings(func() *config.Config { return leader }, new(fileDigests), func() bool { return replicated })
		check := listenerCheck{config: own, relayed: map[string]bool{"l": false}}
		for _, step := range []struct {
			name string
			do   func()
			want string
		}{
			{"no copy", write(leader, "ann bob"), ""},
			{"fewer users", write(own, "ann"), "differs"},
			{"identical", write(own, "ann bob"), ""},
			{"a later user", write(leader, "ann bob eve"), "differs"},
			{"managed by the API", func() { replicated = true }, ""},
			{"another managed file", func() { leader.Access.PasswordFile += ".all" }, "differs"},
			{"no file on the leader", func() { leader.Access.PasswordFile = "" }, "has no password_file"},
		} {
			step.do()
			<-time.After(time.Second)
			check.leader = settings()
			if err := check.compareLocked()["l"]; err != nil {
				t.Errorf("%s: clients are refused: %v", step.name, err)
			}
			if got := check.differingFiles(); (got == nil) != (step.want == "") || !strings.Contains(fmt.Sprint(got), step.want) {
				t.Errorf("%s: got %q, want %q", step.name, got, step.want)
			}
		}
	})
}
