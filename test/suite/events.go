package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/linnetmq/linnet/test/need"
	"github.com/linnetmq/linnet/test/program"
)

// Outcomes, as "go test -json" names them.
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
)

// result is the outcome of a test in one part. If Test is empty, it is that of the package.
type result struct {
	testID
	Part    string
	Outcome string
	Seconds float64
	Partial bool   `json:",omitempty"` // see need.PartialAttribute
	Reason  string `json:",omitempty"` // why it was skipped, or an excerpt of the output of a failure
}

// event is a line of "go test -json". See "go doc test2json" and "go help buildjson".
type event struct {
	Action, Package, Test, Output, Key string
	Elapsed                            float64
}

// printer serializes the output of concurrent parts.
type printer struct {
	mu sync.Mutex
	w  io.Writer
}

func (p *printer) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, _ = fmt.Fprintf(p.w, format, args...) // there is nowhere to report an error
}

// progress turns the events of one part into results and lines of output.
type progress struct {
	part     string
	packages int
	verbose  bool // print the output of all tests
	out      *printer

	done    int                 // packages
	running map[testID][]string // the output of tests and packages that have no outcome yet
	partial map[testID]bool
	results []result
}

func (p *progress) read(r io.Reader) error {
	p.running, p.partial = map[testID][]string{}, map[testID]bool{}
	for lines := bufio.NewReader(r); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) == nil {
			p.handle(e)
		} else {
			p.out.printf("%s", line) // a message from the go command
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (p *progress) handle(e event) {
	id := testID{strings.TrimPrefix(e.Package, program.Module+"/"), e.Test}
	switch e.Action {
	case "build-output":
		p.out.printf("%s", e.Output)
	case "attr":
		p.partial[id] = p.partial[id] || e.Key == need.PartialAttribute
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			p.running[id] = append(p.running[id], e.Output)
		}
	case passed, failed, skipped:
		p.finish(result{testID: id, Part: p.part, Outcome: e.Action, Seconds: e.Elapsed, Partial: p.partial[id]})
	}
}

func (p *progress) finish(r result) {
	lines := p.running[r.testID]
	delete(p.running, r.testID)
	if r.Test == "" && r.Outcome == skipped { // it has no tests
		return
	}
	output := strings.Join(lines, "")
	if r.Outcome == skipped && len(lines) > 1 {
		r.Reason = strings.TrimSpace(lines[len(lines)-2]) // the last line is "--- SKIP"
	}
	if r.Outcome == failed {
		r.Reason = excerpt(lines)
	}
	if r.Outcome == failed && r.Test == "" {
		r.Reason += p.stacksOfUnfinished(r.Dir)
	}
	p.results = append(p.results, r)
	if r.Outcome == failed || p.verbose {
		p.out.printf("=== %s\n%s", r.testID, output)
	}
	if r.Test != "" {
		return
	}
	verdict, duration := "ok", fmt.Sprintf("%.1fs", r.Seconds)
	if strings.Contains(output, "\t(cached)") {
		duration = "(cached)"
	}
	if r.Outcome == failed {
		verdict = "FAIL"
		p.printUnfinished(r.Dir)
	}
	p.done++
	p.out.printf("%s %3d/%d  %-4s %s %s\n", p.part, p.done, p.packages, verdict, r.Dir, duration)
}

// excerpt returns the start and the end of a test's output, one of which usually has the failed assertion.
func excerpt(lines []string) string {
	const eachEnd = 15
	if len(lines) > 2*eachEnd {
		lines = slices.Concat(lines[:eachEnd], []string{"    ...\n"}, lines[len(lines)-eachEnd:])
	}
	return strings.TrimRight(strings.Join(lines, ""), "\n")
}

// unfinished returns the tests of a package that a crash or timeout has interrupted.
func (p *progress) unfinished(dir string) []testID {
	ids := slices.SortedFunc(maps.Keys(p.running), func(a, b testID) int { return strings.Compare(a.Test, b.Test) })
	return slices.DeleteFunc(ids, func(id testID) bool { return id.Dir != dir })
}

// printUnfinished prints the output of those tests. It has the stack traces.
func (p *progress) printUnfinished(dir string) {
	for _, id := range p.unfinished(dir) {
		p.out.printf("=== %s did not finish\n%s", id, strings.Join(p.running[id], ""))
	}
}

// stacksOfUnfinished returns where those tests were waiting, out of the thousands of goroutines that a timeout prints.
func (p *progress) stacksOfUnfinished(dir string) string {
	var stacks strings.Builder
	for _, id := range p.unfinished(dir) {
		for stack := range strings.SplitSeq(strings.Join(p.running[id], ""), "\n\n") {
			if strings.Contains(stack, "\ntesting.tRunner(") && !strings.Contains(stack, "\ntesting.(*T).Parallel(") {
				stacks.WriteString("\n" + excerpt(strings.SplitAfter(stack, "\n")))
			}
		}
	}
	return stacks.String()
}
