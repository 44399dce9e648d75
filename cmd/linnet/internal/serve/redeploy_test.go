package serve

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/revisions"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/rest"
)

const deployedRules = `limits:
  maximum_clients: 5
rules:
  - {name: a, filters: [a], to: [{publish: x}]}
  - {name: b, filters: [b], to: [{bridge: web}]}
  - {name: c, filters: [c], to: [{publish: x}]}
`

const deployedBridge = "bridges:\n  - {name: web, http: {url: 'http://127.0.0.1:1'}}\n"

func mustSucceed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func (f *listFile) deploy(text string) error {
	return errors.Join(os.WriteFile(f.reloader.config().FileName, []byte(text), 0o600), f.reloader.Reload())
}

func (f *listFile) changeRule(c rest.EntryChange) error { _, err := f.Change(c); return err }

// Package config searches the sequences of events. This test has the parts that need a broker.
func TestRedeployingAFileKeepsChanges(t *testing.T) {
	t.Parallel()
	const deployed = deployedRules + deployedBridge
	f := (&deployment{"l.yaml", deployed, 0o600, nil}).start(t)
	_, ofLimit := f.reloader.changeSettings(map[string]string{"limits.maximum_clients": "7"})
	mustSucceed(t, ofLimit,
		f.changeRule(rest.EntryChange{Name: "a", Text: "{name: d, filters: [a], to: [{publish: x}]}"}),
		f.changeRule(rest.EntryChange{Name: "d", Text: "{name: e, filters: [a], to: [{publish: x}]}"}),
		f.changeRule(rest.EntryChange{Name: "b", Enabled: new(false)}),
		f.changeRule(rest.EntryChange{Name: "c", Delete: true}),
		f.changeRule(rest.EntryChange{Text: coldRule}))
	changed := f.reloader.config()
	for _, text := range []string{deployed, deployed + "# a comment\n"} {
		mustSucceed(t, f.deploy(text))
		restarted, err := f.reloader.load()
		mustSucceed(t, err)
		if lost := slices.Concat(config.Changes(changed, f.reloader.config()), config.Changes(changed, restarted)); len(lost) > 0 {
			t.Errorf("the deployment has changed %v; the rules are %v", lost, config.RuleList.Names(restarted))
		}
	}
	mustSucceed(t, f.deploy(strings.NewReplacer("clients: 5", "clients: 6", "[b]", "[other]").Replace(deployed)))
	if cfg := f.reloader.config(); cfg.Limits.MaximumClients != 6 || cfg.Rules[1].Filters[0] != "other" || cfg.Rules[1].Enabled {
		t.Errorf("the limit is %d, and the rule %+v", cfg.Limits.MaximumClients, cfg.Rules[1])
	}
}

func TestRepeatedDeploymentsKeepTheOrderOfRules(t *testing.T) {
	t.Parallel()
	rule := func(name string) string { return "{name: " + name + ", filters: [a], to: [{publish: x}]}" }
	f := (&deployment{"l.yaml", deployedRules + deployedBridge, 0o600, nil}).start(t)
	adopted := strings.Replace(deployedRules, "name: a", "name: d", 1) + deployedBridge
	mustSucceed(t,
		f.changeRule(rest.EntryChange{Name: "a", Text: rule("d")}),
		f.deploy(adopted),
		f.changeRule(rest.EntryChange{Name: "d", Text: rule("e")}),
		f.changeRule(rest.EntryChange{Text: rule("f")}),
		f.changeRule(rest.EntryChange{Text: rule("a")}),
		f.deploy(adopted))
	if got := config.RuleList.Names(f.reloader.config()); !slices.Equal(got, []string{"e", "b", "c", "f", "a"}) {
		t.Errorf("the rules are %v", got)
	}
}

func TestChangeThatADeploymentInvalidatesCanBeReset(t *testing.T) {
	t.Parallel()
	f := (&deployment{"l.yaml", deployedBridge, 0o600, nil}).start(t)
	mustSucceed(t, f.changeRule(rest.EntryChange{Text: "{name: r, filters: [a], to: [{bridge: web}]}"}))
	if err := f.deploy("# no bridges\n"); err == nil || !strings.Contains(err.Error(), "config reset rules/r") {
		t.Fatalf("the reload returns %v", err)
	}
	_, _, err := f.reloader.resetStored(t.Context(), []string{"rules/r"}, nil)
	if mustSucceed(t, err, f.reloader.Reload()); len(f.reloader.config().Rules) > 0 {
		t.Error("the rule is still in effect")
	}
}

func TestStartRefusesAnEmptiedFile(t *testing.T) {
	t.Parallel()
	for text, refused := range map[string]bool{fileWithRule: true, "": false} {
		r := (&deployment{"l.yaml", text, 0o600, nil}).start(t).reloader
		mustSucceed(t, os.WriteFile(r.current.FileName, []byte("\n"), 0o600))
		if _, err := r.load(); errors.Is(err, config.ErrEmptyFile) != refused {
			t.Errorf("after %q: %v", text, err)
		}
		// The file may have named the data directory, which has its history.
		if cfg, _ := config.Parse(r.current.FileName, nil); !revisions.MayHaveLostDataDir(cfg) {
			t.Error("the broker would start with another data directory, without a warning")
		}
	}
}

func TestRedeployingAFileThatWasAlwaysEmpty(t *testing.T) {
	t.Parallel()
	for edit, want := range map[string]error{"": nil, "access: {anonymous: nobody}\n": config.ErrEmptyFile} {
		f := (&deployment{"l.yaml", "", 0o600, nil}).start(t)
		r := f.reloader
		r.load = guarded(r.load)
		_, err := r.changeSettings(map[string]string{"limits.maximum_clients": "7"})
		mustSucceed(t, err, f.deploy(edit))
		for range 2 {
			if err := f.deploy("\n"); !errors.Is(err, want) || r.config().Limits.MaximumClients != 7 {
				t.Errorf("after the edit %q: %v, and the limit is %d", edit, err, r.config().Limits.MaximumClients)
			}
		}
	}
}
