package upgradecheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/cmd/linnet/internal/base/datadir"
	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

func TestOnlyLaterReleasesAreReported(t *testing.T) {
	finds := func(err error, names ...string) finder {
		return func(context.Context, *Installation) ([]string, error) { return names, err }
	}
	table := []item{
		{release: "0.5", name: "a", text: "fix", find: finds(nil, strings.Fields("1 2 3 4 5 6 7 8 9 10 11 12")...)},
		{release: "0.5", name: "b", text: "fix", find: finds(nil)},
		{release: "0.10", name: "c", text: "fix", find: finds(errors.New("down"), "x"), blocks: true},
	}
	blockers, uninspected := []string{"c (x): fix"}, []string{"c (down): fix"}
	for release, want := range map[datadir.Release]Report{
		"0.4":  {[]string{"a (1, 2, 3, 4, 5, 6, 7, 8, 9, 10 and 2 more): fix"}, blockers, uninspected},
		"0.5":  {nil, blockers, uninspected},
		"0.10": {},
	} {
		if got := run(t.Context(), nil, release, table); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q", release, got)
		}
	}
}

// installationOf returns a broker with responses by path. Other requests fail.
func installationOf(t *testing.T, settings string, responses map[string]string) *Installation {
	t.Helper()
	cfg, err := config.Parse("linnet.yaml", []byte(settings))
	if err != nil {
		t.Fatal(err)
	}
	return &Installation{
		Config: cfg,
		Get: func(_ context.Context, path string, _ url.Values, out any) error {
			return json.Unmarshal([]byte(responses[path]), out)
		},
	}
}

func TestPlainInstallation(t *testing.T) {
	const earlier, outside = "releases before 0.9", "builds, directories and other programs"
	for _, tt := range []struct{ name, file, release, node, change, uninspected string }{
		{name: "no data", file: "other", uninspected: "the effects of an upgrade"},
		{name: "0.5 is running", file: datadir.LockFile, node: `{"version": "0.5.0"}`, change: earlier, uninspected: outside},
		{name: "0.8 is recorded", file: datadir.LockFile, release: "0.8\n", change: earlier, uninspected: outside},
		{name: "0.9 is running", file: datadir.LockFile, node: `{"version": "0.9.0-dev-d4ce673b"}`, uninspected: outside},
		{name: "0.9 is recorded", file: datadir.LockFile, release: "0.9\n", uninspected: outside},
		{name: "this release", file: datadir.LockFile, release: string(datadir.CurrentRelease())},
		{name: "unknown release", file: datadir.LockFile, uninspected: outside + ", " + earlier},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := errors.Join(os.WriteFile(tt.file, nil, 0o600), os.WriteFile("release", []byte(tt.release), 0o600)); err != nil {
				t.Fatal(err)
			}
			r := Run(t.Context(), installationOf(t, "data_dir: .", map[string]string{"/node": tt.node}))
			if len(r.Blockers) > 0 || subjects(r.Changes) != tt.change || subjects(r.Uninspected) != tt.uninspected {
				t.Errorf("got %q", r)
			}
		})
	}
}

func TestMemberQueues(t *testing.T) {
	const clients = `{"clients": [{"client_id": "linnet:member:b"}, {"client_id": "pump", "username": "linnet:member:c"}]}`
	r := run(t.Context(), installationOf(t, "data_dir: .", map[string]string{"/clients": clients}), "0.9", items)
	if len(r.Changes) != 1 || !strings.HasPrefix(r.Changes[0], "queues of former members (linnet:member:b): ") {
		t.Errorf("got %q", r.Changes)
	}
}

// subjects returns the names of the items in some lines of a report.
func subjects(lines []string) string {
	var names []string
	for _, line := range lines {
		name, _, _ := strings.Cut(line, " (")
		names = append(names, name)
	}
	return shortList(names)
}

func TestUpgradedLeaderHidesNoItems(t *testing.T) {
	in := installationOf(t, "cluster: {address: 'a:1'}", map[string]string{"/node": fmt.Sprintf(`{"version": %q}`, datadir.CurrentRelease())})
	if got := in.release(t.Context()); got != datadir.UnknownRelease {
		t.Errorf("got %s", got)
	}
}
