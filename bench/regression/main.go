// Command regression compares the instructions per message and per connection of two builds of linnet, and fails if
// the second needs more. It counts them with valgrind, so the result is repeatable on an idle machine. Time in the
// kernel, on cache misses or waiting for locks is not included. "make regression" runs it against the last release.
//
//	go run ./bench/regression OLD NEW
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/linnetmq/linnet/packets"
)

// scenario is traffic from one publisher to one subscriber, or clients that connect.
type scenario struct {
	name           string
	version        packets.Version
	qos            byte
	batch, batches int // messages per write, and the number of writes
	connections    int
}

var scenarios = []scenario{
	{"QoS 0", packets.V311, 0, 100, 1000, 0},
	{"QoS 1", packets.V311, 1, 100, 600, 0},
	{"QoS 2", packets.V311, 2, 100, 400, 0},
	{"QoS 1, MQTT 5.0", packets.V5, 1, 100, 600, 0},
	{"QoS 1, single messages", packets.V311, 1, 1, 20_000, 0},
	{name: "connections", version: packets.V311, connections: 5000},
}

func main() {
	limit := flag.Float64("limit", 1.05, "highest acceptable `ratio` of new to old")
	only := flag.String("run", "", "measure only the scenarios whose name starts with this `prefix`")
	flag.Parse()
	scenarios = slices.DeleteFunc(scenarios, func(s scenario) bool { return !strings.HasPrefix(s.name, *only) })
	if flag.NArg() != 2 || len(scenarios) == 0 {
		fmt.Fprintln(os.Stderr, "usage: regression [-limit ratio] [-run prefix] OLD NEW")
		os.Exit(2)
	}
	if err := run(flag.Arg(0), flag.Arg(1), *limit); err != nil {
		fmt.Fprintln(os.Stderr, "regression:", err)
		os.Exit(1)
	}
}

func run(before, after string, limit float64) error {
	if _, err := exec.LookPath("valgrind"); err != nil {
		return fmt.Errorf("install valgrind: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Minute)
	defer cancel()
	old, err := measure(ctx, before)
	if err != nil {
		return err
	}
	current, err := measure(ctx, after)
	if err != nil {
		return err
	}
	return compare(os.Stdout, old, current, limit)
}

// measure returns the instructions per message or connection for each scenario, without those of startup and shutdown.
func measure(ctx context.Context, linnet string) (perMessage []float64, err error) {
	idle, err := countInstructions(ctx, linnet, scenario{version: packets.V311})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", linnet, err)
	}
	for _, s := range scenarios {
		total, err := countInstructions(ctx, linnet, s)
		if err != nil {
			return nil, fmt.Errorf("%s, %s: %w", linnet, s.name, err)
		}
		perMessage = append(perMessage, float64(total-idle)/float64(s.batch*s.batches+s.connections))
	}
	return perMessage, nil
}

// compare prints the results, and returns an error for each scenario above the limit.
func compare(out io.Writer, old, current []float64, limit float64) error {
	var errs []error
	text := fmt.Appendf(nil, "%-26s%8s%8s%7s\n", "instructions for each", "old", "new", "ratio")
	for i, s := range scenarios {
		ratio := current[i] / old[i]
		text = fmt.Appendf(text, "%-26s%8.0f%8.0f%7.2f\n", s.name, old[i], current[i], ratio)
		if ratio > limit && s.batch != 1 { // single messages include the scheduler, whose work depends on timing
			errs = append(errs, fmt.Errorf("%s: %.3f times the instructions; the limit is %g", s.name, ratio, limit))
		}
	}
	_, err := out.Write(text)
	return errors.Join(append(errs, err)...)
}
