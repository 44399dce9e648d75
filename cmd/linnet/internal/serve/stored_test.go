package serve

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/cmd/linnet/internal/imports/migrate"
	"github.com/linnetmq/linnet/rest"
)

// deployment describes how a broker is configured.
type deployment struct {
	file, text string
	mode       os.FileMode // 0: the file is missing, as it can be in Home Assistant
	environ    []string
}

func (i *deployment) start(t *testing.T) *listFile {
	t.Helper()
	dir := t.TempDir()
	name, environ := filepath.Join(dir, i.file), slices.Concat(i.environ, []string{"LINNET_DATA_DIR=" + dir, "LINNET_LISTENERS=[{address: '127.0.0.1:0'}]"})
	load := func() (*config.Config, error) { return effective(migrate.LoadAndValidate(name, environ)) }
	switch {
	case i.file == "":
		name = ""
	case i.mode == 0:
		load = func() (*config.Config, error) { return effective(config.Parse(name, nil, environ...)) }
	default:
		if err := os.WriteFile(name, []byte(i.text), i.mode); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := load()
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	b := serving(t, cfg, log)
	return &listFile{reloader: b.reloader(&logs{Logger: log}, load), bridges: b.bridges}
}

func TestEveryInstallationSavesChanges(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]deployment{
		"writable":   {"l.yaml", fileWithRule, 0o600, nil},
		"no file":    {},
		"missing":    {file: "l.yaml"},
		"read-only":  {"l.yaml", fileWithRule, 0o400, nil},
		"JSON":       {"l.json", `{"rules": []}`, 0o600, nil},
		"flow style": {"l.yaml", "rules: [{name: a, filters: [a], to: [{publish: b}]}]", 0o600, nil},
		"mosquitto":  {"mosquitto.conf", "allow_anonymous true\n", 0o600, nil},
		"variables":  {"l.yaml", fileWithRule, 0o600, []string{"LINNET_RULES_0_WHEN=true", "LINNET_LIMITS_MAXIMUM_CLIENTS=3"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := tt.start(t)
			before := f.Read()
			_, ofRule := f.Change(rest.EntryChange{Text: coldRule})
			_, ofLimit := f.reloader.changeSettings(map[string]string{"limits.maximum_clients": "7"})
			restarted, err := f.reloader.load()
			if err := errors.Join(ofRule, ofLimit, err); err != nil || before.ReadOnly != "" {
				t.Fatal(err, before.ReadOnly)
			}
			if restarted.Limits.MaximumClients != 7 || len(restarted.Stored()) != 2 || len(config.Changes(restarted, f.reloader.config())) > 0 {
				t.Errorf("a restart has the limit %d and the changes %s", restarted.Limits.MaximumClients, restarted.Stored().Encode())
			}
			if after, n := f.Read().Rules, len(before.Rules); len(after) != n+1 || !slices.Equal(after[:n], before.Rules) || after[n].Text != coldRule {
				t.Errorf("the rules are %+v", after)
			}
		})
	}
}

type unwritableChanges struct{ changeStore }

func (unwritableChanges) Save(config.StoredChanges) error { return errors.New("disk full") }

func TestFailedChangeIsNotStored(t *testing.T) {
	t.Parallel()
	fails := trying(func(*config.Config) (func() error, error) {
		return func() error { return errors.New("store down") }, nil
	})
	for want, tt := range map[string]struct {
		text  string
		first func(*reloader)
	}{
		"the rule:4:1: wen: unknown":  {text: coldRule + "wen: true"},
		"the rule:4:7: rules[1].when": {text: coldRule + "when: paylod > 1"},
		"already used":                {text: strings.Replace(coldRule, "cold", "hot", 1)},
		"name":                        {text: "filters: [a]\nto: [{publish: c}]"},
		"disk full":                   {coldRule, func(r *reloader) { r.changes = unwritableChanges{r.changes} }},
		"store down":                  {coldRule, func(r *reloader) { r.components = []reloadFunc{fails} }},
		"not applied yet (rules/cold)": {coldRule, func(r *reloader) {
			_ = os.Remove(r.current.FileName)
			_ = os.WriteFile(r.current.FileName, []byte(strings.Replace(fileWithRule, "hot", "cold", 1)), 0o400)
		}},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			f := (&deployment{"l.yaml", fileWithRule, 0o400, nil}).start(t)
			if tt.first != nil {
				tt.first(f.reloader)
			}
			if _, err := f.Change(rest.EntryChange{Text: tt.text}); err == nil || !strings.Contains(err.Error(), want) || errors.Is(err, rest.ErrBadRule) != (tt.first == nil) {
				t.Errorf("the error is %v", err)
			}
			if saved, err := f.reloader.changes.Load(); err != nil || len(saved) > 0 || len(f.reloader.config().Rules) != 1 {
				t.Errorf("stored: %v, %v", saved, err)
			}
		})
	}
}

func TestStoredBridgeKeepsTheGuards(t *testing.T) {
	t.Parallel()
	f := (&deployment{environ: []string{"LINNET_BRIDGES=[{name: b, filters: [a], http: {url: 'https://a.test', header: 'A: s3cret'}}]"}}).start(t)
	entry := f.ReadList("bridges").Entries[0]
	if strings.Contains(entry.Text, "s3cret") || entry.Source != config.SourceEnvironment {
		t.Fatalf("%+v", entry)
	}
	draft := func(old, text string) (*draft, error) {
		return draftOf(config.BridgeList, rest.EntryChange{Name: "b", Text: strings.Replace(entry.Text, old, text, 1)}, f.reloader.config())
	}
	if d, err := draft("[a]", "[b]"); err != nil || !strings.Contains(d.edits[0].Text, "s3cret") {
		t.Errorf("the same target has lost its secret: %v", err)
	}
	if d, err := draft("a.test", "b.test"); err != nil || strings.Contains(d.edits[0].Text, "s3cret") {
		t.Errorf("another target gets the secret: %v", err)
	}
	if _, err := draft(`header: "***"`, "header_file: f"); err == nil || !strings.Contains(err.Error(), "name a file") {
		t.Errorf("a path: %v", err)
	}
}

func TestInvalidFileBlocksOnlyReloads(t *testing.T) {
	t.Parallel()
	for _, mode := range []os.FileMode{0o600, 0o400} {
		table, acl := filepath.Join(t.TempDir(), "t.csv"), filepath.Join(t.TempDir(), "acl")
		write := func(rows, rules string) {
			if err := errors.Join(os.WriteFile(table, []byte(rows), 0o600), os.WriteFile(acl, []byte(rules), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		write("id,a\n1,2\n", "topic a\n")
		text := "tables: [{name: t, file: " + config.Quote(table) + "}]\naccess: {acl_file: " + config.Quote(acl) + "}\n" + fileWithRule
		f := (&deployment{"l.yaml", text, mode, nil}).start(t)
		write("id,a\n1,\"2\n", "topik a\n")
		_, ofRule := f.Change(rest.EntryChange{Text: coldRule})
		_, ofLimit := f.reloader.changeSettings(map[string]string{"limits.maximum_clients": "7"})
		if ofReload := f.reloader.Reload(); ofRule != nil || ofLimit != nil || ofReload == nil {
			t.Errorf("mode %o: a rule: %v; a limit: %v; a reload: %v", mode, ofRule, ofLimit, ofReload)
		}
	}
}
