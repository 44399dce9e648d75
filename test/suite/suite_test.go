package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// repository makes a directory with the given files the working directory.
func repository(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	files["go.mod"] = "module " + program.Module + "\ngo 1.27\n"
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDeclaredTests(t *testing.T) {
	repository(t, map[string]string{
		"a/a_test.go": "package a\nfunc TestMain() {}\nfunc TestA() {}\nfunc Testify() {}\nfunc FuzzA() {}\n" +
			"func Example() {\n// Output: a\n}\nfunc Example_compiledOnly() {}\n",
		"a/cost_test.go":       "//go:build !race\n\npackage a\nfunc TestCost() {}",
		"a/d_test.go":          "package a\nfunc TestSearch() { need.Seeds(t, 1, 2, 3) }",
		"a/long_test.go":       "//go:build acceptance\n\npackage a\nfunc TestLong() {}",
		"a/typo_test.go":       "//go:build linuks\n\npackage a\nfunc TestTypo() {}",
		"a/._a_test.go":        "metadata from macOS",
		"a/testdata/x_test.go": "package x\nfunc TestData() {}",
		"b/go.mod":             "module b",
		"b/c/c_test.go":        "package c\nfunc TestC() {}",
	})
	got, err := declaredTests()
	want := []declared{
		{testID: testID{"a", "TestA"}},
		{testID: testID{"a", "FuzzA"}},
		{testID: testID{"a", "Example"}},
		{testID: testID{"a", "TestCost"}, noRace: true},
		{testID: testID{"a", "TestSearch"}, sized: true},
		{testID: testID{"a", "TestTypo"}},
		{testID: testID{"b/c", "TestC"}, module: "b"},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %#v, %v\nwant %#v", got, err, want)
	}
}

func TestGaps(t *testing.T) {
	t.Parallel()
	in := func(part, test, outcome string) result {
		return result{testID: testID{"a", test}, Part: part, Outcome: outcome}
	}
	partly := func(r result) result {
		r.Partial = true
		return r
	}
	for _, tt := range []struct {
		name    string
		results []result
		want    string
	}{
		{"passed in the full run only", []result{in("short", "TestA", skipped), in("raced", "TestA", passed)}, ""},
		{"passed with -short only", []result{in("short", "TestA", passed)}, "a TestA ran in no part of make test-all"},
		{"never started", nil, "a TestA ran in no part of make test-all"},
		{"skipped by the only part", []result{in("short", "TestA", skipped)}, "a TestA ran in no part of make test-all"},
		{"subtest never ran", []result{in("short", "TestA/b", skipped), in("raced", "TestA", passed)}, "a TestA/b ran in no part of make test-all"},
		{"skipped in the full run", []result{in("short", "TestA", passed), in("raced", "TestA", skipped)}, "a TestA was skipped in part raced"},
		{"reduced, and then full", []result{partly(in("raced", "TestA", passed)), in("unraced", "TestA", passed)}, ""},
		{"always reduced", []result{partly(in("short", "TestA", passed)), partly(in("raced", "TestA", passed))}, "a TestA left something out in every part"},
		{"skipped, and then reduced", []result{in("short", "TestA", skipped), in("raced", "TestA", passed), partly(in("raced", "TestA/b", skipped))}, "a TestA left something out in every part"},
		{"too slow for both", []result{in("short", "TestA", skipped), partly(in("raced", "TestA", skipped))}, "a TestA ran in no part of make test-all"},
		{"too slow for the race detector", []result{partly(in("raced", "TestA", skipped)), in("unraced", "TestA", passed)}, ""},
		{"short, and too slow for the race detector", []result{in("short", "TestA", passed), partly(in("raced", "TestA", skipped))}, ""},
		{"failed once", []result{in("short", "TestA", failed), in("raced", "TestA", passed)}, "a TestA failed in part short"},
	} {
		got := strings.Join(gaps([]declared{{testID: testID{"a", "TestA"}, sized: true}}, tt.results), "\n")
		if problem, _, _ := strings.Cut(got, ":"); problem != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Only what "make test" has left out runs again in the same mode.
func TestNoRepeats(t *testing.T) {
	const main = "package main\nfunc main() {}"
	repository(t, map[string]string{
		"cmd/linnet/main.go":       main,
		"bench/testbroker/main.go": main,
		"a/a_test.go": "//go:build !race\n\n" + `package a
			import "testing"
			func TestWhole(t *testing.T) { if !testing.Short() { t.Error("repeated") } }
			func TestSkips(t *testing.T) {
				t.Run("b", TestWhole)
				t.Run("b (c|d)/e", func(t *testing.T) { if testing.Short() { t.Skip() } })
			}
			func TestPartial(t *testing.T) { t.Run("b", func(t *testing.T) { if testing.Short() { t.Attr("` + need.PartialAttribute + `", "true") } }) }`,
	})
	tests, err := declaredTests()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	var all []result
	for _, step := range []struct {
		part string
		gaps int
	}{{"short", 3}, {"unraced", 0}} {
		var out strings.Builder
		if err := command(t.Context(), []string{"-results", dir, step.part}, &out); err != nil {
			t.Fatalf("%s: %v\n%s", step.part, err, &out)
		}
		results, err := loadResults(dir, step.part)
		if all = append(all, results...); err != nil || len(gaps(tests, all)) != step.gaps {
			t.Errorf("after %s: %q, %v; want %d gaps", step.part, gaps(tests, all), err, step.gaps)
		}
	}
}

// Every kind of failure must reach the output and the exit code.
func TestRun(t *testing.T) {
	const main, header = "package main\nfunc main() {}", "package p\nimport \"testing\"\n"
	repository(t, map[string]string{
		"cmd/linnet/main.go":       main,
		"bench/testbroker/main.go": main,
		"good/p_test.go":           header + `func TestPass(t *testing.T) { t.Log("noise") }; func TestSkip(t *testing.T) { t.Skip() }`,
		"untested/p.go":            "package p\nvar _ = unknown",
		"broken/p_test.go":         header + `func TestBroken(t *testing.T) { missing() }`,
		"bad/p_test.go": header + `func TestFail(t *testing.T) { t.Error("wrong value") }
			func TestCrash(t *testing.T) { go panic("crashed"); select {} }`,
	})
	var out strings.Builder
	results := t.TempDir()
	if err := command(t.Context(), []string{"-results", results, "short"}, &out); err == nil {
		t.Error("the run succeeded")
	}
	for _, want := range []string{
		"ok   good", "wrong value", "panic: crashed", "undefined: missing", "undefined: unknown", "FAIL bad TestFail", "FAIL broken",
		"1 tests passed, 1 failed, 1 skipped", "make test-all",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}
	if stored, err := os.ReadFile(filepath.Join(results, "short.json")); !strings.Contains(string(stored), "wrong value") {
		t.Errorf("the results lack the reason of the failure: %s, %v", stored, err)
	}
	if strings.Contains(out.String(), "noise") {
		t.Errorf("the output has the log of a passed test:\n%s", &out)
	}
	if err := command(t.Context(), []string{"-results", results, "-audit"}, &out); err == nil || !strings.Contains(err.Error(), "part raced") {
		t.Errorf("the audit of an incomplete run: %v", err)
	}
	if err := command(t.Context(), []string{"short", "--", "-run=TestSkip"}, &out); err == nil || !strings.Contains(err.Error(), "no test ran") {
		t.Errorf("a run in which every test is skipped: %v", err)
	}
	if err := command(t.Context(), []string{"core", "cor"}, &out); err == nil || !strings.Contains(err.Error(), "specify short") {
		t.Errorf("an unknown part: %v", err)
	}
}

// A cached pass must not outlive the program that it tested, even if the source changed during that run.
func TestCacheFollowsTheProgram(t *testing.T) {
	need.FullRun(t)
	files := map[string]string{
		"cmd/linnet/main.go":       "package main\nfunc main() {}",
		"bench/testbroker/main.go": "package main\nfunc main() {}",
		"a/a_test.go": `package a
			import ("os"; "os/exec"; "testing"; "time"; "` + program.Module + `/test/program")
			func TestProgram(t *testing.T) {
				if exec.Command(program.Linnet(t)).Run() != nil {
					t.Fatal("the program is broken")
				}
				os.WriteFile("../cmd/linnet/main.go", []byte("package main; func main() { panic(0) }"), 0o600)
				os.Chtimes("../cmd/linnet/main.go", time.Time{}, time.Unix(1e9, 0)) // Go does not cache after a recent change
			}`,
	}
	for _, name := range []string{"program/program.go", "program/source.go", "need/need.go", "need/size.go", "need/norace.go"} {
		text, err := os.ReadFile("../" + name)
		if err != nil {
			t.Fatal(err)
		}
		files["test/"+name] = string(text)
	}
	repository(t, files)
	var out strings.Builder
	if err := command(t.Context(), []string{"short"}, &out); err != nil {
		t.Fatalf("the first run: %v\n%s", err, &out)
	}
	if err := command(t.Context(), []string{"short"}, &out); err == nil || !strings.Contains(out.String(), "the program is broken") {
		t.Errorf("the second run: %v\n%s", err, &out)
	}
}
