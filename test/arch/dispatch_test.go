package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The scheduler of consumer groups must stay testable without a broker, so it may use only these packages and names.
var (
	schedulerImports = []string{"cmp", "hash/maphash", "maps", "math", "slices", "strings", "time"}
	schedulerTime    = []string{"Duration", "Millisecond", "Second", "Minute", "Hour"}
)

func TestSchedulerHasNoLockOrClock(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("../../mqtt/internal/dispatch/*.go")
	if err != nil || len(paths) == 0 {
		t.Fatalf("found %d files of package dispatch: %v", len(paths), err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.ImportSpec:
				if !slices.Contains(schedulerImports, strings.Trim(n.Path.Value, `"`)) {
					t.Errorf("%s imports %s; locks, clocks and sessions belong in mqtt/consumers_dispatch.go", path, n.Path.Value)
				}
			case *ast.SelectorExpr:
				if types.ExprString(n.X) == "time" && !slices.Contains(schedulerTime, n.Sel.Name) {
					t.Errorf("%s uses time.%s; use the time that Scheduler.Begin was given", path, n.Sel.Name)
				}
			}
			return true
		})
	}
}
