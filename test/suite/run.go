package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/test/program"
)

// concurrentParts keeps the two cores of a small machine busy, since each part also runs its tests in parallel. More would
// only starve the tests with a cluster or a browser.
const concurrentParts = 2

type runner struct {
	out        *printer
	flags      []string // for "go test"
	resultsDir string

	tests    []declared
	programs string // the temporary directory of the programs that tests start
	digest   string // their hash
}

func (r *runner) run(ctx context.Context, parts []part) error {
	start := time.Now()
	var err error
	if r.tests, err = declaredTests(); err != nil {
		return err
	}
	if r.programs, err = os.MkdirTemp("", "linnet-programs"); err != nil {
		return err
	}
	defer os.RemoveAll(r.programs) //nolint:errcheck // best effort
	if err := r.build(ctx, parts); err != nil {
		return err
	}

	results, errs := make([][]result, len(parts)), make([]error, len(parts))
	slots := make(chan struct{}, concurrentParts)
	var running sync.WaitGroup
	for i, p := range parts {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			results[i], errs[i] = r.runPart(ctx, p)
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return errors.New("the tests were interrupted")
	}
	all := slices.Concat(results...)
	summarize(r.out, all, time.Since(start))
	if parts[0].name == short.name {
		r.out.printf("\"make test-all\" adds the skipped tests, longer runs, the race detector, real servers, a browser and other MQTT clients.\n")
	}
	if !slices.ContainsFunc(all, func(r result) bool { return r.Test != "" && r.Outcome != skipped }) {
		errs = append(errs, errors.New("no test ran"))
	}
	return errors.Join(errs...)
}

// build builds the programs that tests start. That also compiles nearly all packages, which concurrent parts
// would otherwise each compile.
func (r *runner) build(ctx context.Context, parts []part) error {
	r.out.printf("Building linnet. The first build takes a few minutes.\n")
	if err := r.buildPrograms(ctx, false, r.programs, "./cmd/linnet", "./bench/testbroker"); err != nil {
		return err
	}
	if slices.ContainsFunc(parts, func(p part) bool { return p.startsRaced }) {
		r.out.printf("Building linnet with the race detector, which needs a C compiler.\n")
		if err := r.buildPrograms(ctx, true, program.Path(r.programs, program.RacedName), "./cmd/linnet"); err != nil {
			return err
		}
	}
	var err error
	r.digest, err = digest(r.programs)
	return err
}

func (r *runner) buildPrograms(ctx context.Context, race bool, output string, packages ...string) error {
	start := time.Now()
	cmd := r.goCommand(ctx, race, "build", append([]string{"-buildvcs=false", "-ldflags=-w", "-o", output}, packages...)...)
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build linnet: %w", err)
	}
	printTimes(r.out, "The build", start, cmd.ProcessState)
	return nil
}

func digest(dir string) (string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return "", err
		}
		sum.Write(content)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

func (r *runner) goCommand(ctx context.Context, race bool, verb string, args ...string) *exec.Cmd {
	flags, env := []string{verb}, append(os.Environ(), program.DirVariable+"="+r.programs, program.DigestVariable+"="+r.digest)
	if runtime.GOOS != "windows" {
		// The compiler and the linker are faster with fewer garbage collections. The tests keep the default.
		flags = append(flags, "-toolexec=env GOGC=400")
	}
	if race {
		// The race detector normally sleeps for a second when a program exits.
		flags, env = append(flags, program.RaceFlags...), append(append(env, program.RaceEnv...), "GORACE=atexit_sleep_ms=0")
	}
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...) //nolint:gosec // our own and the user's arguments
	cmd.Env = env
	// After an interrupt, the go command removes its temporary files.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(os.Interrupt) }, 10*time.Second
	return cmd
}

func (r *runner) runPart(ctx context.Context, p part) ([]result, error) {
	if !slices.ContainsFunc(r.tests, p.includes) {
		return nil, fmt.Errorf("part %s has no tests: run this command in the root of the repository", p.name)
	}
	earlier := r.shortResults(p)
	packages, tests := p.selection(remaining(r.tests, earlier))
	if len(packages) == 0 {
		return nil, saveResults(r.resultsDir, p.name, nil)
	}
	args := []string{"-json", "-timeout=40m"} // the timeout only catches hangs, and must hold on an overloaded machine
	if p.name == short.name {
		args = append(args, fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+1)) // one more, since tests also wait
	} else {
		args = append(args, "-count=1")
	}
	if p.module == "" {
		args = append(args, "-vet=off") // "make lint" runs go vet on the main module
	}
	if p.race {
		args = append(args, "-exec=env CGO_ENABLED="+os.Getenv("CGO_ENABLED")) // for tests that run the go command
	}
	patterns := packages
	if p.selects == nil {
		patterns = []string{"./..."} // also compiles the packages without tests
	}
	if p.likeShort {
		args = append(args, "-run="+runPattern(tests, earlier))
	}
	cmd := r.goCommand(ctx, p.race, "test", slices.Concat(args, p.flags, patterns, r.flags)...)
	cmd.Dir, cmd.Env = p.module, append(cmd.Env, p.env...)
	events, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	report := &progress{part: p.name, packages: len(packages), verbose: slices.Contains(r.flags, "-v"), out: r.out}
	if err = errors.Join(report.read(events), cmd.Wait()); err != nil {
		err = fmt.Errorf("part %s failed: go test: %w", p.name, err)
	}
	printTimes(r.out, "Part "+p.name, start, cmd.ProcessState)
	if r.resultsDir != "" {
		err = errors.Join(err, saveResults(r.resultsDir, p.name, report.results))
	}
	return report.results, err
}

// summarize lists the failures, the reasons for unexpected skips, and the counts.
func summarize(out *printer, results []result, elapsed time.Duration) {
	count, reasons := map[string]int{}, map[string]bool{}
	out.printf("\n")
	for _, r := range results {
		if r.Test != "" {
			count[r.Outcome]++
		}
		switch {
		case r.Outcome == failed:
			out.printf("FAIL %s (%s)\n", strings.TrimSpace(r.String()), r.Part)
		case r.Outcome == skipped && r.Part != short.name && !r.Partial && !reasons[r.Reason]:
			reasons[r.Reason] = true
			out.printf("SKIP %s: %s\n", r.testID, cmp.Or(r.Reason, "no reason given"))
		}
	}
	out.printf("%d tests passed, %d failed, %d skipped in %s (subtests included).\n", count[passed], count[failed], count[skipped], elapsed.Round(time.Second))
}
