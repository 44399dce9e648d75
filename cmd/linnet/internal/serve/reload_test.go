package serve

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/testport"
)

// A reload takes up what is new in the file of a secret, for the bridge and for rules.
func TestReloadWithAnotherSecret(t *testing.T) {
	t.Parallel()
	headers := make(chan string, 10)
	there := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { headers <- r.Header.Get("Key") }))
	defer there.Close()
	secret := filepath.Join(t.TempDir(), "secret")
	load := func() (*config.Config, error) {
		return parsed(t, fmt.Sprintf(`
bridges: [{name: post, filters: [s], http: {url: '%s', header_file: '%s'}}]
rules: [{name: hot, filters: [s], to: [{bridge: post}]}]
`, there.URL, secret)), nil
	}
	write := func(key string) {
		if err := os.WriteFile(secret, []byte("Key: "+key), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("old")
	cfg, _ := load()
	log := slog.New(slog.DiscardHandler)
	b := serving(t, cfg, log)
	publish := func(want string) {
		if err := b.Publish("s", nil, false, 1); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if key := <-headers; key != want {
				t.Errorf("a request has the key %q, want %q", key, want)
			}
		}
	}
	publish("old")
	write("new")
	if err := b.reloader(&logs{Logger: log}, load).Reload(); err != nil {
		t.Fatal(err)
	}
	publish("new")
}

// Whichever step of a reload fails, the rules and listeners stay as they were, and the next reload works.
func TestFailedReloadChangesNothing(t *testing.T) {
	t.Parallel()
	for _, failing := range []string{"prepare", "try", "commit"} {
		t.Run(failing, func(t *testing.T) {
			t.Parallel()
			named := func(name string) *config.Config {
				cfg := parsed(t, fmt.Sprintf("rules: [{name: %s, filters: [a], to: [{publish: b}]}]", name))
				cfg.Listeners = append(cfg.Listeners, config.NewListener(name, config.Unix, testport.Socket(t)))
				return cfg
			}
			before, after, log := named("old"), named("new"), slog.New(slog.DiscardHandler)
			b := serving(t, before, log)
			r := b.reloader(&logs{Logger: log}, func() (*config.Config, error) { return after, nil })
			trouble := errors.New("no room")
			r.components = append(r.components, func(next *config.Config) (change, error) {
				errs := map[string]error{}
				if next == after {
					errs[failing] = trouble
				}
				return change{try: func() error { return errs["try"] }, commit: func() error { return errs["commit"] }}, errs["prepare"]
			})
			for _, want := range []string{"old", "new"} {
				if err := r.Reload(); fmt.Sprint(err) != fmt.Sprint(trouble) {
					t.Fatalf("got %v, want %v", err, trouble)
				}
				rules, listeners := b.rules.List(), b.Listeners()
				if len(rules) != 1 || rules[0].Name != want || len(listeners) != 2 || listeners[1].ID() != want || r.config().Listener(want) == nil {
					t.Errorf("rules %+v and listeners %v, want those named %s", rules, listeners, want)
				}
				trouble = nil
			}
		})
	}
}

// A reload while the file is being written ends no bridge and no rule that the rest of it has.
func TestReloadOfHalfAFile(t *testing.T) {
	t.Parallel()
	whole := "bridges: [{name: b, filters: [a], file: {directory: /f}}]\nrules: [{name: r, filters: [a], to: [{publish: b}]}]\n"
	for name, tt := range map[string]struct {
		first, second string
		left          int
	}{
		"no bridge yet":   {"", whole, 2},
		"no rule yet":     {strings.SplitAfter(whole, "\n")[0], whole, 2},
		"both are gone":   {"", "", 0},
		"nothing changes": {whole, "", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := &reloader{logs: &logs{Logger: slog.New(slog.DiscardHandler)}, metrics: newReloadMetrics(), current: parsed(t, whole)}
			r.process, r.changes = new(process), datadir.ChangesIn(t.TempDir())
			next := []string{tt.first, tt.second}
			r.load = func() (*config.Config, error) {
				text := next[0]
				next = next[1:]
				return parsed(t, text), nil
			}
			if err := r.Reload(); err != nil {
				t.Fatal(err)
			}
			if c := r.config(); len(c.Bridges)+len(c.Rules) != tt.left {
				t.Errorf("%d bridges and %d rules are left, want %d in all", len(c.Bridges), len(c.Rules), tt.left)
			}
		})
	}
}

// parsed is a configuration for a broker at a free port.
func parsed(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte("listeners: [{address: '127.0.0.1:0'}]\n"+text))
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}
