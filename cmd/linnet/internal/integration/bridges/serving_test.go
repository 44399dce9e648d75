package bridges

import (
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/hooks/auth"
	"github.com/linnetmq/linnet/internal/payload"
	"github.com/linnetmq/linnet/listeners"
	"github.com/linnetmq/linnet/mqtt"
)

var yamlBlocks = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// readPage returns a page of the documentation.
func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../../../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// targetsPage has a section for each kind of target.
const targetsPage = "reference/bridge-targets.md"

// readTarget returns the section of targetsPage with the given heading.
func readTarget(t *testing.T, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(readPage(t, targetsPage), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no section %q", targetsPage, heading)
	}
	section, _, _ := strings.Cut(rest, "\n## ")
	return section
}

// configOf returns a configuration that is valid.
func configOf(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("test", []byte(text))
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// serving returns a broker with the bridges and rules of a configuration, which serves until
// the test ends.
func serving(t *testing.T, text string) *mqtt.Server {
	t.Helper()
	srv := started(t, configOf(t, text), nil)
	t.Cleanup(func() {
		if err := srv.Close(); err != nil {
			t.Error(err)
		}
	})
	return srv
}

// started is serving where the test ends the broker.
func started(t *testing.T, cfg *config.Config, store mqtt.Store) *mqtt.Server {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	srv := mqtt.New(&mqtt.Options{Logger: log, Store: store})
	err := srv.AddHook(new(auth.AllowHook), nil)
	if err == nil {
		err = srv.AddListener(listeners.NewTCP("t1", "127.0.0.1:0", nil))
	}
	if err == nil {
		_, err = AddWebhooks(srv, cfg, log)
	}
	if err == nil {
		_, err = Add(srv, cfg, log)
	}
	if err == nil {
		_, err = AddRules(srv, cfg, nil, log)
	}
	if err == nil {
		err = srv.Serve()
	}
	if err != nil {
		t.Fatal(err)
	}
	return srv
}

// These functions prepare and start a component, as package serve does.

func Add(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (*Set, error) {
	set := New(srv, nil, log)
	return set, applied(set.Prepare(cfg))
}

func AddSources(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (*Sources, error) {
	set := NewSources(srv, log)
	return set, applied(set.Prepare(cfg))
}

func AddRules(srv *mqtt.Server, cfg *config.Config, decoder *payload.Decoder, log *slog.Logger) (*Rules, error) {
	set := NewRules(srv, decoder, log)
	apply, err := set.Prepare(cfg)
	return set, applied(func() error { return set.Start(apply) }, err)
}

func AddWebhooks(srv *mqtt.Server, cfg *config.Config, log *slog.Logger) (*Webhooks, error) {
	all := NewWebhooks(srv, log)
	return all, applied(all.Prepare(cfg))
}

func applied(apply func() error, err error) error {
	if err != nil {
		return err
	}
	return apply()
}
