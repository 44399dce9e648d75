package serve

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/rest"
)

const (
	fileWithRule = "listeners: [{address: '127.0.0.1:0'}]\nrules:\n  # Ours.\n  - name: hot\n    filters: [a]\n    to: [{publish: b}]\n"
	coldRule     = "name: cold\nfilters: [a]\nto: [{publish: c}]\n"
)

// ruleFileOf is that of a broker which has started with fileWithRule.
func ruleFileOf(t *testing.T, environ ...string) (f *listFile, b *testBroker, name string) {
	t.Helper()
	name = filepath.Join(t.TempDir(), "linnet.yaml")
	if err := errors.Join(os.WriteFile(name, []byte(fileWithRule), 0o600), os.Chmod(name, 0o644)); err != nil {
		t.Fatal(err)
	}
	load := func() (*config.Config, error) {
		cfg, err := migrate.Load(name, append(environ, "LINNET_DATA_DIR="+filepath.Dir(name)))
		if err != nil {
			return nil, err
		}
		return cfg, cfg.Validate()
	}
	cfg, err := load()
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	b = serving(t, cfg, log)
	r := b.reloader(&logs{Logger: log}, load)
	return &listFile{reloader: r}, b, name
}

func TestRulesAreSavedAndInForce(t *testing.T) {
	t.Parallel()
	f, b, name := ruleFileOf(t)
	before, _ := os.Stat(name)
	for _, tt := range []struct {
		change  rest.EntryChange
		running string
	}{
		{rest.EntryChange{Text: coldRule, Enabled: new(false)}, "hot"},
		{rest.EntryChange{Name: "cold", Enabled: new(true)}, "hot cold"},
		{rest.EntryChange{Name: "cold", Text: strings.Replace(coldRule, "cold", "mild", 1)}, "hot mild"},
		{rest.EntryChange{Name: "mild", Delete: true}, "hot"},
	} {
		_, err := f.Change(tt.change)
		var running []string
		for _, r := range b.rules.List() {
			running = append(running, r.Name)
		}
		if err != nil || strings.Join(running, " ") != tt.running {
			t.Fatalf("%+v: %v, and %q run, want %s", tt.change, err, running, tt.running)
		}
	}
	after, _ := os.Stat(name)
	if text, _ := os.ReadFile(name); string(text) != fileWithRule || after.Mode() != before.Mode() {
		t.Errorf("the file has the mode %v, and\n%s", after.Mode(), text)
	}
}

func TestRulesThatAreNotSaved(t *testing.T) {
	t.Parallel()
	refuses := committing(func(*config.Config) (func(), error) { return nil, errors.New("no certificate") })
	for want, tt := range map[string]struct {
		text    string
		bad     bool
		environ []string
		first   func(f *listFile, name string)
	}{
		"rules[1].when":   {text: coldRule + "when: paylod > 1", bad: true},
		"already used":    {text: strings.Replace(coldRule, "cold", "hot", 1), bad: true},
		"unknown bridge":  {text: "name: c\nfilters: [a]\nto: [{bridge: none}]", bad: true},
		"runtime_changes": {environ: []string{"LINNET_RUNTIME_CHANGES=false"}},
		"no certificate":  {first: func(f *listFile, _ string) { f.reloader.components = []reloadFunc{refuses} }},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			f, b, name := ruleFileOf(t, tt.environ...)
			if tt.first != nil {
				tt.first(f, name)
			}
			if tt.text == "" {
				tt.text = coldRule
			}
			before, _ := os.ReadFile(name)
			if _, err := f.Change(rest.EntryChange{Text: tt.text}); err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, rest.ErrBadRule) != tt.bad {
				t.Errorf("the error is %v", err)
			}
			if after, _ := os.ReadFile(name); string(after) != string(before) || len(b.rules.List()) != 1 {
				t.Errorf("%d rules run, and the file has\n%s", len(b.rules.List()), after)
			}
		})
	}
}
