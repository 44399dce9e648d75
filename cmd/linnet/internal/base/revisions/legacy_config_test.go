package revisions

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

const (
	deployedYAML = "# ours\nlimits: {maximum_clients: 5}\nadmin: {users: [{name: leaver, password: a-long-password}]}\n"
	writtenYAML  = "# ours\nlimits: {maximum_clients: 7}\nadmin: {users: []}\n" + StampPrefix + "2\n"
)

func acceptAny(*config.Config) error { return nil }

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// brokerWithSavedChanges returns the file of a broker of release 0.8 that has changed a limit and deleted an account.
func brokerWithSavedChanges(t *testing.T) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "linnet.yaml")
	h := ConfigHistory{Path: path, Digest: Digest([]byte(writtenYAML)), savedChanges: savedChanges{
		Stamp: 2, Written: []byte(writtenYAML), Earlier: [][]byte{[]byte(deployedYAML)},
		Saved: config.StoredChanges{{Key: "limits.maximum_clients"}, {Key: string(config.AccountList), Name: "leaver"}},
	}}
	check(t, h.save(filepath.Dir(path)), os.WriteFile(path, h.Written, 0o600))
	return path
}

// startWith does what package serve does at a start. With crash, it stops before the record is updated.
func startWith(t *testing.T, path string, crash bool) *config.Config {
	t.Helper()
	dir := filepath.Dir(path)
	text, errText := os.ReadFile(path)
	cfg, errParse := config.Parse(path, text, "LINNET_DATA_DIR="+dir)
	h, errHistory := LoadConfigHistory(dir)
	stored, err := datadir.ChangesIn(dir).Load()
	check(t, errText, errParse, errHistory, err)
	stored, err = h.Changes(cfg, stored)
	check(t, err)
	cfg, err = cfg.WithStored(stored, acceptAny)
	check(t, err)
	cfg, err = MoveSavedChanges(cfg, acceptAny)
	check(t, err, Record(cfg, ConfigHistory.Storing), datadir.ChangesIn(dir).Save(cfg.Stored()))
	if !crash {
		check(t, Record(cfg, ConfigHistory.Applied))
	}
	return cfg
}

// Saved changes stay in effect through any sequence of starts, crashes and redeployments, and end up as stored changes.
func TestSavedChangesBecomeStored(t *testing.T) {
	t.Parallel()
	events := []string{"start", "crash", "redeploy"}
	for n := range 27 {
		sequence := []string{events[n%3], events[n/3%3], events[n/9], "start"}
		path := brokerWithSavedChanges(t)
		for _, event := range sequence {
			if event == "redeploy" {
				check(t, os.WriteFile(path, []byte(deployedYAML), 0o600))
				continue
			}
			cfg := startWith(t, path, event == "crash")
			if cfg.Limits.MaximumClients != 7 || len(cfg.Admin.Users) > 0 || len(cfg.Stored()) != 2 {
				t.Fatalf("%v: the limit is %d, with the stored changes %s", sequence, cfg.Limits.MaximumClients, cfg.Stored().Encode())
			}
		}
		text, errText := os.ReadFile(path)
		h, err := LoadConfigHistory(filepath.Dir(path))
		check(t, errText, err)
		if string(text) != deployedYAML || h.Written != nil {
			t.Errorf("%v: the file has %q, and its record %q", sequence, text, h.Written)
		}
	}
}

func TestEditInPlaceAdoptsSavedChanges(t *testing.T) {
	t.Parallel()
	path := brokerWithSavedChanges(t)
	const edited = "log: {level: warn}\n" + writtenYAML
	check(t, os.WriteFile(path, []byte(edited), 0o600))
	cfg := startWith(t, path, false)
	if text, _ := os.ReadFile(path); string(text) != edited || cfg.Limits.MaximumClients != 7 || len(cfg.Stored()) > 0 {
		t.Errorf("the file has %q, and the stored changes are %s", text, cfg.Stored().Encode())
	}
}

func TestChangesToMove(t *testing.T) {
	t.Parallel()
	path := brokerWithSavedChanges(t)
	cfg, err := config.Parse(path, []byte(writtenYAML), "LINNET_DATA_DIR="+filepath.Dir(path))
	check(t, err)
	want := []string{"admin.users/leaver", "limits.maximum_clients"}
	if got, err := ChangesToMove(cfg); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestMayHaveRememberKey(t *testing.T) {
	t.Parallel()
	for earlier, want := range map[string]bool{
		"access: {remember_key: a-secret-of-some-length}": true,
		"access: {remember_key_file: key}":                false,
		"# remember_key: a comment":                       false,
		"# no remember_key\nmembers: {name: a}":           false,
	} {
		h := ConfigHistory{savedChanges: savedChanges{Earlier: [][]byte{[]byte(earlier)}}}
		if got := h.MayHaveRememberKey(); got != want {
			t.Errorf("%s: got %t", earlier, got)
		}
	}
}
