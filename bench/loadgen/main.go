package loadgen

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
)

// Exit codes of Main.
const (
	exitOK     = 0
	exitFailed = 1 // also used if messages were lost or reordered
	exitUsage  = 2
)

// Main runs "linnet bench" with the arguments that follow these two words. It returns the exit code: 0 on
// success, 1 if the run failed or the broker lost or reordered messages, and 2 for a usage error.
func Main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 || args[0] == "help" || args[0] == "-h" || args[0] == "--help" || args[0] == "-help" {
		usage(stderr)
		if len(args) == 0 {
			return exitUsage
		}
		return exitOK
	}
	if g := gmqttOf(args[0]); g != nil {
		return g.main(ctx, args[1:], stdout, stderr)
	}
	s := patternNamed(args[0])
	if s == nil {
		printf(stderr, "linnet bench: unknown pattern %q\n\n", args[0])
		usage(stderr)
		return exitUsage
	}
	return s.main(ctx, args[1:], stdout, stderr)
}

func usage(stderr io.Writer) {
	printf(stderr, "usage: linnet bench <pattern> [flags] [url]\n\npatterns:\n")
	for i := range patterns {
		printf(stderr, "  %-14s %s\n", patterns[i].name, patterns[i].about)
	}
	for _, g := range gmqttPrograms {
		printf(stderr, "  %-14s %s\n", g.name, g.about)
	}
	printf(stderr, "\nRun \"linnet bench <pattern> -help\" for the flags of a pattern.\n")
}

// main runs one pattern.
func (s *pattern) main(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	c, o := Config{Pattern: s.name}, options{}
	fs := newFlags(s, &c, &o, stderr)
	switch err := fs.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return exitOK
	case err != nil:
		return exitUsage // the flag set has printed the error
	}
	if fs.NArg() > 0 {
		c.URL = fs.Arg(0)
		if fs.Parse(fs.Args()[1:]) != nil { // flags may follow the URL
			return exitUsage
		}
	}
	if fs.NArg() > 0 {
		return usageError(stderr, fmt.Errorf("too many arguments: %q", fs.Args()))
	}
	if err := o.apply(s, &c); err != nil {
		return usageError(stderr, err)
	}
	if isTerminal(stderr) {
		c.Progress = stderr
	}
	res, err := Run(ctx, c)
	if res == nil {
		return usageError(stderr, err)
	}
	if err := o.print(res, stdout); err != nil {
		printf(stderr, "linnet bench: %v\n", err)
		return exitFailed
	}
	if !res.OK() {
		return exitFailed
	}
	return exitOK
}

// usageError reports an invalid command line, and returns the exit code.
func usageError(stderr io.Writer, err error) int {
	printf(stderr, "linnet bench: %v\n", err)
	return exitUsage
}

// printf writes to standard error, and ignores failures.
func printf(stderr io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintf(stderr, format, args...)
}

func (o *options) print(res *Result, w io.Writer) error {
	if !o.json {
		return res.Print(w)
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(res)
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
