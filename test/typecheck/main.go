// Command typecheck checks the types of this module's packages, tests included, for
// the systems named, such as windows/amd64: "go run ./test/typecheck linux/386".
//
// Go's own tools compile every dependency for a system before they look at a
// package. This reads sources alone, and of dependencies only the declarations: a
// few seconds for each system, whatever was compiled before.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	failed := len(os.Args) < 2
	if failed {
		fmt.Fprintln(os.Stderr, "usage: typecheck SYSTEM..., such as windows/amd64")
	}
	for _, system := range os.Args[1:] {
		fmt.Fprintln(os.Stderr, "---", system)
		if err := check(context.Background(), system); err != nil {
			fmt.Fprintln(os.Stderr, err)
			failed = true
		}
	}
	if failed {
		os.Exit(1)
	}
}

// listed is a package in the output of "go list".
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string // from a path in the sources to a listed package
	Module          *struct {
		Main      bool
		GoVersion string
	}
	Error *struct{ Err string }
}

// check checks the types of all packages for one system and returns what it found.
func check(ctx context.Context, system string) error {
	goos, goarch, ok := strings.Cut(system, "/") //arch:ok a system, no topic
	if !ok {
		return fmt.Errorf("%q is no system such as windows/amd64", system)
	}
	packages, err := list(ctx, goos, goarch)
	if err != nil {
		return err
	}
	c := &checker{sizes: types.SizesFor("gc", goarch), done: map[string]*types.Package{"unsafe": types.Unsafe}}
	for _, p := range packages {
		if p.ImportPath != "unsafe" {
			c.check(p)
		}
	}
	return errors.Join(c.found...)
}

// list returns the packages and their tests after everything that they import.
func list(ctx context.Context, goos, goarch string) ([]*listed, error) {
	tags := "-tags="
	if goos == "linux" && goarch == "amd64" {
		tags += "acceptance" // tests that CI does not run must compile, too
	}
	cmd := exec.CommandContext(ctx, "go", "list", tags, "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,Module,Error", "./...")
	cmd.Env = append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	var all []*listed
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		p := new(listed)
		if err := dec.Decode(p); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		if p.Error != nil {
			return nil, fmt.Errorf("%s: %s", p.ImportPath, p.Error.Err)
		}
		all = append(all, p)
	}
}

// checker holds the packages that are checked already.
type checker struct {
	sizes types.Sizes
	done  map[string]*types.Package
	found []error
}

// check type-checks one package, including function bodies if it is ours. Errors in dependencies are ignored,
// because some are incomplete without cgo and assembly.
func (c *checker) check(p *listed) {
	ours := p.Module != nil && p.Module.Main
	report := func(err error) {
		if ours {
			c.found = append(c.found, err)
		}
	}
	config := types.Config{
		IgnoreFuncBodies: !ours,
		FakeImportC:      true,
		Sizes:            c.sizes,
		Importer:         importer{c, p.ImportMap},
		Error:            report,
	}
	if p.Module != nil && p.Module.GoVersion != "" {
		config.GoVersion = "go" + p.Module.GoVersion
	}
	var parsed []*ast.File
	for _, name := range p.GoFiles {
		if !filepath.IsAbs(name) {
			name = filepath.Join(p.Dir, name)
		}
		file, err := parse(name, ours)
		if err != nil {
			report(err)
			return
		}
		parsed = append(parsed, file)
	}
	path, _, _ := strings.Cut(p.ImportPath, " ")                     // a package with its tests is "path [path.test]"
	c.done[p.ImportPath], _ = config.Check(path, files, parsed, nil) // errors went to report
}

// Most files are the same for all systems, so each is parsed once.
var (
	files       = token.NewFileSet()
	parsedFiles = map[string]*ast.File{}
)

// parse returns a file's syntax tree. Function bodies are emptied unless they are needed, to save memory.
func parse(name string, needsBodies bool) (*ast.File, error) {
	if file := parsedFiles[name]; file != nil {
		return file, nil
	}
	file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Body != nil && !needsBodies {
			f.Body.List = nil
		}
	}
	parsedFiles[name] = file
	return file, nil
}

// importer finds what a package imports among those that are checked.
type importer struct {
	*checker
	paths map[string]string
}

func (i importer) Import(path string) (*types.Package, error) {
	if mapped, ok := i.paths[path]; ok {
		path = mapped
	}
	if p := i.done[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("%s was not listed", path)
}
