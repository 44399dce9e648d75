package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/doc"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
)

// testID identifies a test or subtest.
type testID struct {
	Dir  string // the package's directory, relative to the repository
	Test string
}

func (id testID) String() string { return id.Dir + " " + id.Test }

// declared is a test, fuzzer or example in the source code.
type declared struct {
	testID
	module string // its module's directory, or "" for the main module
	noRace bool   // it is not compiled with the race detector
	sized  bool   // its file has tests that do less under the race detector
}

// declaredTests returns the tests of all modules under the working directory, except those for "make acceptance"
// and for other systems. It reads the files itself, since "go list" would hide a test with a misspelled build tag.
func declaredTests() ([]declared, error) {
	var all []declared
	root := os.DirFS(".")
	err := fs.WalkDir(root, ".", func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && file != "." && ignoredDir.MatchString(entry.Name()):
			return fs.SkipDir
		case !testFile.MatchString(entry.Name()):
			return nil
		}
		plain, raced := compiled(file, runtime.GOOS, runtime.GOARCH), compiled(file, runtime.GOOS, runtime.GOARCH, "race")
		if !plain && !raced && runsElsewhere(file) {
			return nil
		}
		source, err := fs.ReadFile(root, file)
		if err != nil {
			return err
		}
		names, err := testNames(file, source)
		dir := path.Dir(file)
		module, sized := moduleOf(dir), sizing.Match(source)
		for _, name := range names {
			all = append(all, declared{testID: testID{dir, name}, module: module, noRace: plain && !raced, sized: sized})
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("find the tests: %w", err)
	}
	return all, nil
}

var (
	ignoredDir = regexp.MustCompile(`^([._].*|testdata|node_modules|vendor|bin|linnet-data)$`)
	testFile   = regexp.MustCompile(`^[^._].*_test\.go$`)
	testName   = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)
	sizing     = regexp.MustCompile(`\bneed\.(NoRace|Quick|Seeds)\(`)
)

func compiled(file, goos, goarch string, tags ...string) bool {
	target := build.Default
	target.GOOS, target.GOARCH, target.BuildTags = goos, goarch, tags
	ok, err := target.MatchFile(filepath.Split(file))
	return ok || err != nil // the parser or the compiler reports the error
}

func runsElsewhere(file string) bool {
	for _, goos := range []string{"linux", "darwin", "windows"} {
		for _, goarch := range []string{"amd64", "arm64", "arm", "386"} {
			if compiled(file, goos, goarch, "acceptance") {
				return true
			}
		}
	}
	return false
}

func moduleOf(dir string) string {
	for ; dir != "."; dir = path.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	return ""
}

// testNames returns the functions in a file that "go test" runs.
func testNames(file string, source []byte) ([]string, error) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.ParseComments)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, decl := range parsed.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
			names = append(names, f.Name.Name)
		}
	}
	for _, example := range doc.Examples(parsed) {
		if example.Output != "" || example.EmptyOutput {
			names = append(names, "Example"+example.Name)
		}
	}
	return names, nil
}
