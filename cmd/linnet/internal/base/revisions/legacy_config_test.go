package revisions

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
	"github.com/linnetmq/linnet/test/need"
)

const (
	deployedYAML = "# ours\nlimits: {maximum_clients: 5}\nadmin: {users: [{name: leaver, password: a-long-password}]}\naccess: {password_file: users}\n"
	writtenYAML  = "# ours\nlimits: {maximum_clients: 7}\nadmin: {users: []}\naccess: {password_file: \"\"}\n" + StampPrefix + "2\n"
	editedYAML   = "# edited\n" + writtenYAML
)

// earlierLives are the contents that release 0.8 may have recorded, with the one in effect first.
var earlierLives = map[string][]string{
	"as written":               {writtenYAML, deployedYAML},
	"edited":                   {editedYAML, editedYAML, deployedYAML},
	"edited, and then written": {strings.Replace(editedYAML, StampPrefix+"2", StampPrefix+"3", 1), strings.Replace(editedYAML, ": 7", ": 6", 1), deployedYAML},
}

func acceptAny(*config.Config) error { return nil }

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// brokerWithSavedChanges returns the file of a broker of release 0.8 that has changed a limit, deleted an account, and converted
// its password file.
func brokerWithSavedChanges(t *testing.T, contents []string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "linnet.yaml")
	written := []byte(contents[0])
	h := ConfigHistory{
		Path: path, Digest: Digest(written),
		Stamp: stampNumber(written), Written: written,
		Saved: config.StoredChanges{{Key: "limits.maximum_clients"}, {Key: string(config.AccountList), Name: "leaver"}, {Key: config.GeneralPasswordFile}},
	}
	for _, content := range contents[1:] {
		h.Earlier = append(h.Earlier, []byte(content))
	}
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

// playUpgrade checks the saved changes at each start, and that no start loses an edit of the file.
func playUpgrade(t *testing.T, life string, sequence []string) {
	t.Helper()
	path := brokerWithSavedChanges(t, earlierLives[life])
	for _, event := range sequence {
		before, err := os.ReadFile(path)
		check(t, err)
		switch event {
		case "redeploy":
			check(t, os.WriteFile(path, []byte(deployedYAML), 0o600))
		case "edit":
			check(t, os.WriteFile(path, append([]byte("# edited\n"), before...), 0o600))
		default:
			cfg := startWith(t, path, event == "crash")
			if cfg.Limits.MaximumClients != 7 || len(cfg.Admin.Users) > 0 || cfg.Access.PasswordFile != "" {
				t.Fatalf("%s, %v: the limit is %d, with the stored changes %s", life, sequence, cfg.Limits.MaximumClients, cfg.Stored().Encode())
			}
			if after, _ := os.ReadFile(path); strings.Count(string(after), "# edited") != strings.Count(string(before), "# edited") {
				t.Fatalf("%s, %v: the file %q has become %q", life, sequence, before, after)
			}
		}
	}
	h, err := LoadConfigHistory(filepath.Dir(path))
	if check(t, err); h.Written != nil {
		t.Errorf("%s, %v: the record still has %q", life, sequence, h.Written)
	}
}

// Saved changes stay in effect through any sequence of starts, crashes, edits and redeployments, and end up as stored changes.
func TestSavedChangesBecomeStored(t *testing.T) {
	t.Parallel()
	events := []string{"start", "crash", "redeploy", "edit"}
	for life := range earlierLives {
		t.Run(life, func(t *testing.T) {
			t.Parallel()
			for n := range need.Quick(t, 16, 64) {
				playUpgrade(t, life, []string{events[n%4], events[n/4%4], events[n/16], "redeploy", "start"})
			}
		})
	}
}

func TestUneditedFileGetsItsDeployedContent(t *testing.T) {
	t.Parallel()
	path := brokerWithSavedChanges(t, earlierLives["as written"])
	cfg := startWith(t, path, false)
	if text, _ := os.ReadFile(path); string(text) != deployedYAML || len(cfg.Stored()) != 3 {
		t.Errorf("the file has %q, and the stored changes are %s", text, cfg.Stored().Encode())
	}
}

func TestEditInPlaceReplacesSavedChange(t *testing.T) {
	t.Parallel()
	path := brokerWithSavedChanges(t, earlierLives["edited"])
	for _, text := range []string{strings.Replace(editedYAML, ": 7", ": 8", 1), deployedYAML} {
		check(t, os.WriteFile(path, []byte(text), 0o600))
		if cfg := startWith(t, path, false); cfg.Limits.MaximumClients != 8 {
			t.Errorf("with %q, the limit is %d", text, cfg.Limits.MaximumClients)
		}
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
		h := ConfigHistory{Earlier: [][]byte{[]byte(earlier)}}
		if got := h.MayHaveRememberKey(); got != want {
			t.Errorf("%s: got %t", earlier, got)
		}
	}
}
