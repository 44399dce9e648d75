package released

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/linnetmq/linnet/test/program"
)

const module = "github.com/linnetmq/linnet"

// private matches the packages without a compatibility promise.
var private = regexp.MustCompile(`(^|/)internal(/|$)|^(tools|bench|examples|deploy|cmd|test|mqtt/tests)/|^docs$|^rest/adapt/ruleview$`)

// API describes the exports of the public packages, and the types of other packages in the module that are
// reachable from them.
func API() ([]string, error) {
	names, err := program.Go("list", module+"/...")
	if err != nil {
		return nil, err
	}
	public := slices.DeleteFunc(strings.Fields(names), func(name string) bool {
		return private.MatchString(strings.TrimPrefix(name, module+"/"))
	})
	exports, err := exportFiles(public)
	if err != nil {
		return nil, err
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	pkgs := make([]*types.Package, len(public))
	for i, name := range public {
		if pkgs[i], err = from.Import(name); err != nil {
			return nil, fmt.Errorf("types of %s: %w", name, err)
		}
	}
	return describeAPI(module, pkgs), nil
}

// exportFiles compiles the packages and their dependencies, and returns the export data file of each.
func exportFiles(names []string) (map[string]string, error) {
	list, err := program.Go(append([]string{"list", "-export", "-deps", "-json=ImportPath,Export"}, names...)...)
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for dec := json.NewDecoder(strings.NewReader(list)); ; {
		var p struct{ ImportPath, Export string }
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return files, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		files[p.ImportPath] = p.Export
	}
}
