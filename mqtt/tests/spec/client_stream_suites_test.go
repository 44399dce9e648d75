package spec

import (
	"path/filepath"
	"testing"

	"github.com/linnetmq/linnet/mqtt/internal/testkit"
	"github.com/linnetmq/linnet/test/need"
)

func TestSpecificationThroughLinks(t *testing.T) {
	t.Parallel()
	need.FullRun(t)
	files, _ := filepath.Glob("*_spec_test.go")
	testkit.RunTestsOf(t, files, 180, testkit.ThroughLink+"=1")
}
