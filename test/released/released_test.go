package released

import (
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/program"
)

// TestReleased compares the current code with the manual of the last release, and records it like a release.
func TestReleased(t *testing.T) {
	t.Parallel()
	now := describe(t)
	t.Run("record", func(t *testing.T) {
		t.Parallel()
		recordRelease(t, now)
	})
	t.Run("manual", func(t *testing.T) {
		t.Parallel()
		broken := brokenPrograms(t)
		for list, facts := range now {
			broken = append(broken, Compare(strings.Split(recorded(t, list+".txt"), "\n"), facts)...)
		}
		slices.Sort(broken)
		steps := upgradeSteps(readFile(t, "../../CHANGELOG.md"))
		list := filepath.Join(lastRelease(t), "breaks.txt")
		left, err := withoutListed(slices.Compact(broken), readFile(t, list), steps)
		if err != nil {
			t.Fatalf("%s: %v", list, err)
		}
		if len(left) > 0 {
			t.Errorf("users of the last release rely on what this changes:\n%s\nKeep it working. If users gain from the break, list it in %s.", strings.Join(left, "\n"), list)
		}
	})
}

// describe returns the interfaces of the current code: lists of facts, by their names in testdata.
func describe(t *testing.T) map[string][]string {
	t.Helper()
	m := layout{tenants: true}.create(t, program.Linnet(t), t.TempDir())
	defer m.kill()
	document := m.call("admin", "GET /openapi.json", "")
	lists := map[string][]string{"openapi-names": openAPINames(t, document), "metrics": m.metricNames()}
	for name, list := range map[string]func() ([]string, error){
		"commands":    listCommands,
		"config":      func() ([]string, error) { return Config(program.Linnet(t)) },
		"rest":        REST,
		"rest-binary": func() ([]string, error) { return describeREST(document) },
	} {
		var err error
		if lists[name], err = list(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	return lists
}

func listCommands() ([]string, error) {
	text, err := program.Go("run", "../../cmd/linnet/internal/command/listcommands")
	return strings.Split(text, "\n"), err
}

// metricNames describes the broker's own metrics, with their types.
func (m *managed) metricNames() []string {
	m.t.Helper()
	status, _, text := m.send("admin", http.MethodGet, "/metrics", "")
	if status != http.StatusOK {
		m.t.Fatalf("GET /metrics: status %d: %s", status, text)
	}
	names := facts{}
	for line := range strings.Lines(string(text)) {
		if name, ok := strings.CutPrefix(line, "# TYPE linnet_"); ok {
			names.add("metric linnet_" + strings.TrimSpace(name))
		}
	}
	return names.sorted()
}

// brokenPrograms returns a break for each Go program of the last release's manual that does not compile.
func brokenPrograms(t *testing.T) (broken []string) {
	t.Helper()
	programs := "./" + filepath.ToSlash(lastRelease(t)) + "/programs/..."
	const format = `{{.ImportPath}} {{printf "%q" (print .Error .DepsErrors)}} {{.Export}}`
	text, err := program.Go("list", "-e", "-export", "-f", format, programs)
	if err != nil || text == "" {
		t.Fatalf("no programs in %s: %v", programs, err)
	}
	for line := range strings.Lines(text) {
		name, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.HasSuffix(result, `"`) { // the compiler has written no export file
			t.Logf("%s: %s", path.Base(name), result)
			broken = append(broken, "does not compile: "+path.Base(name))
		}
	}
	return broken
}

// versions returns the releases in testdata.
func versions(t *testing.T) []string {
	t.Helper()
	dirs, err := filepath.Glob("testdata/*")
	if err != nil || len(dirs) == 0 {
		t.Fatalf("no releases: %v", err)
	}
	for i, dir := range dirs {
		dirs[i] = filepath.Base(dir)
	}
	return dirs
}

// lastRelease returns the directory of the only release whose interfaces are recorded.
func lastRelease(t *testing.T) string {
	t.Helper()
	lists, err := filepath.Glob("testdata/*/breaks.txt")
	if err != nil || len(lists) != 1 {
		t.Fatalf("the lists of breaks are %q, want exactly one: %v", lists, err)
	}
	return filepath.Dir(lists[0])
}

// recorded returns the contents of a file of the last release.
func recorded(t *testing.T, name string) string {
	t.Helper()
	return readFile(t, filepath.Join(lastRelease(t), name))
}
