package released

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// record is set by scripts/released.sh, to keep what is recorded.
var record = flag.String("record", "", "new `folder` for what the code at hand promises, and for stores that its program writes")

// breaksHeader begins the list of breaks since a release.
const breaksHeader = `# Deliberate breaks of what this release's manual shows. A line that begins with "- " quotes the beginning of an item
# under "Action required" in the changelog. The breaks with that upgrade step follow it, as the test prints them, with * for any text.
`

// recordRelease writes the folder that a release has in testdata.
func recordRelease(t *testing.T, lists map[string][]string) {
	t.Helper()
	need.Program(t, "redis-server")
	dir := *record
	if dir == "" {
		dir = filepath.Join(t.TempDir(), "unreleased")
	}
	if err := os.Mkdir(dir, 0o750); err != nil { // one that is there is never written over
		t.Fatal(err)
	}
	files := map[string]string{"breaks": breaksHeader}
	for name, facts := range lists {
		files[name] = strings.Join(facts, "\n") + "\n"
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name+".txt"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, engine := range engines {
		writeStore(t, engine, program.Linnet(t), filepath.Join(dir, engine+".tar.gz"))
	}
	writeDeployments(t, program.Linnet(t), filepath.Join(dir, format2Dir), deployments())
	writeDeployments(t, program.Linnet(t), filepath.Join(dir, managedDir), managedDeployments())
	writeDeployments(t, program.Linnet(t), filepath.Join(dir, changesDir), changedDeployments())
}
