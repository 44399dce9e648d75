//go:build linux

// Command cost gives two brokers the same work in alternating runs, and compares their processor
// time and memory from start to end, which other programs on the machine hardly change. The
// second has the management API, with its history and alarms; the first is another build, or the
// same one without the API.
//
//	go build ./cmd/linnet && go run ./bench/cost
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
	"github.com/linnetmq/linnet/test/testport"
)

// workloads holds arguments for "linnet bench".
var workloads = []struct{ name, bench string }{
	{"2,000,000 messages, QoS 0", "p2p -count 200000"},
	{"300,000 messages, QoS 1", "p2p -count 30000 -qos 1"},
	{"messages dropped for 4 clients", "fanout -count 100000 -size 256 -publishers 1 -subscribers 1 -deaf 4"},
	{"5,000 connects, disconnects", "connect -clients 5000"},
}

// broker is an executable and the address of its management API.
type broker struct{ program, admin string }

func main() {
	linnet := flag.String("linnet", "./linnet", "`program`")
	before := flag.String("before", "", "`program` to compare with (default: the same one, without the management API)")
	rounds := flag.Int("rounds", 5, "number of runs per workload; the median is reported")
	flag.Parse()
	brokers := [2]broker{{*linnet, "off"}, {*linnet, "127.0.0.1:0"}}
	if *before != "" {
		brokers[0] = broker{*before, brokers[1].admin}
	}
	if err := compare(context.Background(), os.Stdout, brokers, max(*rounds, 1)); err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("cost", "err", err)
		os.Exit(1)
	}
}

func compare(ctx context.Context, to io.Writer, brokers [2]broker, rounds int) error {
	const columns = "%-30s%22v%22v%7v%9v%9v\n"
	if _, err := fmt.Fprintf(to, columns, "", "first, ms (range)", "second, ms (range)", "ratio", "MB", "MB"); err != nil {
		return err
	}
	for _, work := range workloads {
		var times, memory [2][]int64
		for i := range 2 * rounds {
			which := (i + i/2) % 2 // alternate which one runs first
			usage, err := run(ctx, brokers[which], brokers[1].program, work.bench)
			if err != nil {
				return fmt.Errorf("%s: %w", work.name, err)
			}
			times[which] = append(times[which], (usage.Utime.Nano()+usage.Stime.Nano())/1e6)
			memory[which] = append(memory[which], int64(usage.Maxrss)>>10) //nolint:unconvert // it has 32 bits on some systems
		}
		ratio := fmt.Sprintf("%.2f", float64(median(times[1]))/float64(median(times[0])))
		if _, err := fmt.Fprintf(to, columns, work.name, spread(times[0]), spread(times[1]), ratio, median(memory[0]), median(memory[1])); err != nil {
			return err
		}
	}
	return nil
}

func median(values []int64) int64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func spread(values []int64) string {
	return fmt.Sprintf("%d (%d-%d)", median(values), slices.Min(values), slices.Max(values))
}

// run starts a broker, runs a workload against it, stops it, and returns its resource usage.
func run(ctx context.Context, b broker, client, bench string) (usage *syscall.Rusage, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "linnet-cost")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	port, release, err := testport.Reserve()
	if err != nil {
		return nil, err
	}
	defer release()
	address := fmt.Sprint("127.0.0.1:", port)
	p, err := brokerproc.Start(ctx, brokerproc.Options{
		Command: []string{b.program, "-p", address, "-ws", "off", "--admin", b.admin, "--data", filepath.Join(dir, "data")},
	})
	if err != nil {
		return nil, err
	}
	if _, err = p.AwaitReady(ctx); err == nil {
		out, failed := exec.CommandContext(ctx, client, append(strings.Fields("bench "+bench), "tcp://"+address)...).CombinedOutput() //nolint:gosec // the executable that the usernames
		if failed != nil {
			err = fmt.Errorf("%w: %s; broker log: %s", failed, out, p.Log())
		}
	}
	err = errors.Join(err, p.Stop(syscall.SIGTERM, time.Minute))
	usage, _ = p.State().SysUsage().(*syscall.Rusage) // always this type on Linux
	return usage, err
}
