package main

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// publishedReport returns the results in the repository, whose root must be the working directory.
func publishedReport(t *testing.T, flags ...string) *report {
	t.Helper()
	o, err := parse(append(flags, "-page"), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	brokers, err := readBrokers("")
	if err != nil {
		t.Fatal(err)
	}
	r, err := newReport(&o, o.allCases(), brokers)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestPublishedPagesMatchTheResults(t *testing.T) {
	t.Chdir("../..")
	files := map[string][]byte{}
	for _, r := range []*report{publishedReport(t), publishedReport(t, "-headlines")} {
		generated, err := r.files(publishedDir)
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(files, generated)
	}
	for path, want := range files {
		if got, err := os.ReadFile(path); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs from the results (%v); run go run ./bench/compare -page, with -headlines for the README", path, err)
		}
	}
	plots, _ := filepath.Glob(filepath.Join(publishedDir, "*.svg")) // the pattern is valid
	for _, path := range plots {
		if files[path] == nil {
			t.Errorf("%s is from another run; delete it", path)
		}
	}
}

func checkOneCommit(t *testing.T, r *report) {
	t.Helper()
	if r.Commit == "" || strings.HasSuffix(r.Commit, "-dirty") {
		t.Errorf("the run began at %q, want a clean commit", r.Commit)
	}
	for _, b := range r.brokers {
		if version := r.Versions[b.Name]; b.isOurs() && version != "" && version != r.Commit {
			t.Errorf("%s was measured at %s, and the run began at %s", b.Name, version, r.Commit)
		}
	}
}

func TestHeadlinesAreOneCompleteAndNewerRun(t *testing.T) {
	t.Chdir("../..")
	r := publishedReport(t, "-headlines")
	checkOneCommit(t, r)
	for _, row := range headlineRows {
		for _, name := range r.caseNamed(row.name).Brokers {
			if n := len(r.values(name, row.name, columnNamed(row.column))); n < 3 {
				t.Errorf("%s completed %d runs of %q, want three", name, n, row.name)
			}
		}
	}
	if page := publishedReport(t); r.Date < page.Date {
		t.Errorf("the README's run of %s is older than the page's of %s; run go run ./bench/compare -headlines", r.Date, page.Date)
	}
}

func TestPublishedResultsAreOneCompleteRun(t *testing.T) {
	t.Chdir("../..")
	r := publishedReport(t)
	checkOneCommit(t, r)
	for i := range sections {
		for _, row := range sections[i].rows {
			for _, name := range r.columnsOf(&sections[i]) {
				if !r.has(name, row.name, 3) {
					t.Errorf("%s has fewer than three runs of %q", name, row.name)
				}
			}
		}
	}
	for _, f := range features {
		for _, c := range f.commands {
			if n := len(r.outputsOf(c.line)); n < 3 {
				t.Errorf("%s has %d runs, want three", c.line, n)
			}
		}
	}
}

// Settings are written in KiB and MiB, and measurements in these units.
var measuredFigure = regexp.MustCompile(`\d\s(ns|µs|ms|KB|MB|GB|times)\b|\dx\b|\d% (more|less)|\d\.\d+\s(s|seconds)\b|` +
	`\d{2},\d{3}\s(stored\s)?messages|(\d{3}|million)\s(stored\s)?(msg/s|messages/s|messages\s(per|a)\ssecond)`)

func TestPagesQuoteResultsOnlyInTheirTables(t *testing.T) {
	t.Chdir("../..")
	checkQuotes(t, publishedReport(t))
	checkQuotes(t, publishedReport(t, "-headlines"))
}

func checkQuotes(t *testing.T, r *report) {
	t.Helper()
	quotes, err := r.quotes()
	if err != nil {
		t.Fatal(err)
	}
	pages, err := r.quotingPages()
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range quotes {
		pages[q.page] = bytes.Replace(pages[q.page], q.text(), nil, 1)
	}
	for path, text := range pages {
		for _, figure := range measuredFigure.FindAll(text, -1) {
			t.Errorf("%s has %q outside its generated tables; measure it in the published run, or link to a table", path, figure)
		}
	}
}
