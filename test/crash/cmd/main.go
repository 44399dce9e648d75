// Command cmd runs the crash test for any number of kills, and exits with 1 if the broker lost acknowledged
// data.
//
//	go run ./test/crash/cmd -program bin/linnet -kills 200 -- --durability fsync
//
// With -cluster it injects faults into a five-node cluster. Arguments after -- are passed to linnet serve.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/test/crash"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run returns the exit code: 0 for success, 1 for a violation or a failed run, and 2 for a usage error.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	fs := flag.NewFlagSet("crash", flag.ContinueOnError)
	fs.SetOutput(stderr)
	program := fs.String("program", "bin/linnet", "the broker")
	seed := fs.Uint64("seed", uint64(time.Now().UnixNano())%1_000_000, "fixes what clients decide")
	kills := fs.Int("kills", 200, "how often the broker is killed")
	events := fs.Int("events", 1500, "the most events between two kills")
	rest := fs.Duration("rest", 0, "how long clients begin nothing before each kill")
	late := fs.Duration("patience", 5*time.Second, "how long nothing may come before messages count as lost")
	cluster := fs.Bool("cluster", false, "three data nodes and two edge nodes; as root, their network is also cut and slowed")
	nodes := fs.Int("nodes", 3, "with -cluster, the number of data nodes: 3 or 5")
	mistakes := fs.Bool("mistakes", false, "with -cluster, add operating mistakes and bridges, and compare the replicas; needs root and HAProxy")
	only := fs.String("only", "", "with -cluster, draw only the faults whose names contain one of these comma-separated strings")
	crowd := fs.Int("crowd", 300, "with -cluster, how many clients with Will Messages return at once after each fault")
	if fs.Parse(args) != nil {
		return 2
	}
	dir, err := os.MkdirTemp("", "linnet-crash-")
	if err != nil {
		return fail(stderr, err)
	}
	conf := crash.Config{
		Seed: *seed, Kills: *kills, Events: *events, Rest: *rest, Patience: *late, Progress: stderr,
		Rerun: fmt.Sprintf("go run ./test/crash/cmd -program %s -kills %d -events %d -rest %s -cluster=%t -seed %%d", *program, *kills, *events, *rest, *cluster),
	}
	var report *crash.Report
	if *cluster {
		conf.Crowd = *crowd
		conf.Rerun += fmt.Sprintf(" -crowd %d -nodes %d -mistakes=%t -only %q", *crowd, *nodes, *mistakes, *only)
		c := &crash.Cluster{
			Program: *program, Dir: dir, Args: fs.Args(), Seed: *seed, Edges: true,
			Size: *nodes, Mistakes: *mistakes, Only: strings.Split(*only, ","), Progress: stderr,
		}
		report, err = runCluster(ctx, c, conf, stdout, stderr)
	} else {
		report, err = crash.Run(ctx, &crash.Process{Program: *program, Dir: dir, Args: fs.Args()}, conf)
	}
	_, _ = io.WriteString(stdout, report.String()) // the exit code also reports the result
	if err != nil || len(report.Violations) > 0 {
		return fail(stderr, errors.Join(err, keepHistory(report, dir)))
	}
	if err := os.RemoveAll(dir); err != nil {
		return fail(stderr, err)
	}
	return 0
}

// runCluster tests a cluster, in network namespaces if this process may create them.
func runCluster(ctx context.Context, c *crash.Cluster, conf crash.Config, stdout, stderr io.Writer) (*crash.Report, error) {
	network, err := crash.NewNetwork()
	if err != nil {
		_, _ = fmt.Fprintln(stderr, "no link is cut:", err)
	} else {
		c.Network = network
	}
	report, err := c.Run(ctx, conf)
	if network != nil {
		err = errors.Join(err, network.Close())
	}
	for _, line := range c.Outages() {
		_, _ = fmt.Fprintln(stdout, line)
	}
	return report, err
}

// keepHistory writes the history to the data directory, and returns an error that names both.
func keepHistory(r *crash.Report, dir string) error {
	name := filepath.Join(dir, "history.txt")
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	if err := errors.Join(r.WriteHistory(f), f.Close()); err != nil {
		return err
	}
	return fmt.Errorf("the data is left in %s, the whole history in %s", dir, name)
}

// fail prints err and returns exit code 1.
func fail(stderr io.Writer, err error) int {
	_, _ = fmt.Fprintln(stderr, err) // a failure cannot be reported
	return 1
}
