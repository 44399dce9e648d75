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

// allowedHeader begins the list of what has changed since a release.
const allowedHeader = `# Changes since this release that correct a wrong result, as the test prints them,
# each with its reason behind "` + reasonMark + `".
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
	files := map[string]string{"allowed": allowedHeader}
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
	writeFile(t, filepath.Join(dir, "openapi.json"), string(binaryOpenAPI(t)))
}
