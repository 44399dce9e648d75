// Command suite runs the tests for "make test" and "make test-all", from the root of the repository:
//
//	go run ./test/suite [-results DIR] PART... [-- flags of go test]
//	go run ./test/suite -results DIR -audit
//
// It prints a line for each package, the output of failed tests, and a count. The audit fails if a test did not
// run in any of the parts whose results are in DIR. It is written in Go so that it needs no particular shell.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := command(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func command(ctx context.Context, args []string, out io.Writer) error {
	r := &runner{out: &printer{w: out}}
	if i := slices.Index(args, "--"); i >= 0 {
		args, r.flags = args[:i], args[i+1:]
	}
	flags := flag.NewFlagSet("suite", flag.ContinueOnError)
	flags.StringVar(&r.resultsDir, "results", "", "`directory` for the result of each test")
	auditOnly := flags.Bool("audit", false, "check the stored results instead of running tests")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *auditOnly {
		if r.resultsDir == "" {
			return errors.New("-audit needs -results")
		}
		return audit(r.resultsDir, r.out)
	}
	selected, err := selectParts(flags.Args())
	if err != nil {
		return err
	}
	return r.run(ctx, selected)
}
