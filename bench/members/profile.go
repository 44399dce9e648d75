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

// readerShare runs a load twice more with profiles, and returns which part of the time of the subscriber's
// member the link's reader has taken.
func readerShare(l load, from, to *broker) (float64, error) {
	scratch, err := os.MkdirTemp("", "linnet-members")
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.RemoveAll(scratch) }() // it is temporary
	a, b := filepath.Join(cmp.Or(*profile, scratch), "a"), filepath.Join(cmp.Or(*profile, scratch), "b")
	tell := func(verb string) error {
		_, errA := from.ask(verb + " " + a)
		_, errB := to.ask(verb + " " + b)
		return errors.Join(errA, errB)
	}
	err = tell("begin")
	for i := 0; i < 2 && err == nil; i++ {
		_, err = l.run(from, to)
	}
	if err := errors.Join(err, tell("end")); err != nil {
		return 0, err
	}
	top, err := exec.CommandContext(context.Background(), "go", "tool", "pprof", "-top", "-cum", b+".cpu").CombinedOutput() //nolint:gosec // our own file
	row := readerRow.FindSubmatch(top)
	if row == nil {
		return 0, errors.Join(fmt.Errorf("go tool pprof does not show the link's reader: %.500s", top), err)
	}
	percent, err := strconv.ParseFloat(string(row[1]), 64)
	return percent / 100, err
}

var cpuProfile bytes.Buffer

// followProfile does in a broker what readerShare tells it.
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
