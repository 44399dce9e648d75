//go:build unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
)

// readerRow finds the share of a link's reader, with all that it calls, in the output of pprof -top.
var readerRow = regexp.MustCompile(`([\d.]+)%\s+\S+/mqtt\.\(\*link\)\.serve\n`)

// readerShares runs a load twice more with profiling, and returns the share of each member's CPU time that
// the link's reader used.
func readerShares(l load, from, to *broker) (shares [2]float64, err error) {
	scratch, err := os.MkdirTemp("", "linnet-members")
	if err != nil {
		return shares, err
	}
	defer func() { _ = os.RemoveAll(scratch) }() // it is temporary
	a, b := filepath.Join(cmp.Or(*profile, scratch), "a"), filepath.Join(cmp.Or(*profile, scratch), "b")
	tell := func(verb string) error {
		_, errA := from.command(verb + " " + a)
		_, errB := to.command(verb + " " + b)
		return errors.Join(errA, errB)
	}
	err = tell("begin")
	for i := 0; i < 2 && err == nil; i++ {
		_, err = l.run(from, to)
	}
	if err := errors.Join(err, tell("end")); err != nil {
		return shares, err
	}
	if shares[0], err = readerShare(a + ".cpu"); err != nil {
		return shares, err
	}
	if shares[1], err = readerShare(b + ".cpu"); err == nil && shares[1] == 0 {
		err = errors.New("go tool pprof does not show the link's reader")
	}
	return shares, err
}

// readerShare returns the reader's share in a profile, or 0 if it does not appear. At QoS 0, the reader on
// the publisher's member is almost idle.
func readerShare(path string) (float64, error) {
	top, err := exec.CommandContext(context.Background(), "go", "tool", "pprof", "-top", "-cum", path).CombinedOutput() //nolint:gosec // our own file
	if err != nil {
		return 0, fmt.Errorf("go tool pprof: %w: %.500s", err, top)
	}
	row := readerRow.FindSubmatch(top)
	if row == nil {
		return 0, nil
	}
	percent, err := strconv.ParseFloat(string(row[1]), 64)
	return percent / 100, err
}

var cpuProfile bytes.Buffer

// followProfile executes a profiling command from readerShares in a broker process.
func followProfile(line string) error {
	switch verb, path, _ := strings.Cut(line, " "); verb {
	case "begin":
		runtime.SetMutexProfileFraction(1)
		return pprof.StartCPUProfile(&cpuProfile)
	case "end":
		pprof.StopCPUProfile()
		var mutex bytes.Buffer
		err := pprof.Lookup("mutex").WriteTo(&mutex, 0)
		return errors.Join(err, os.WriteFile(path+".cpu", cpuProfile.Bytes(), 0o600), os.WriteFile(path+".mutex", mutex.Bytes(), 0o600))
	}
	return nil
}
