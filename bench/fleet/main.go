// Command fleet connects simulated devices to a real three-node cluster, and measures the leader while they send
// messages and an operator works with it. The devices are streams on edge links, so they need no sockets. It needs Linux.
//
//	go build ./cmd/linnet && go run ./bench/fleet -devices 100000 ./linnet
//
// With -keep, the devices have sockets at real edge nodes, which keep them through a planned change of leader and a crash.
// Several programs are run in alternation, and their pauses are compared:
//
//	go run ./bench/fleet -keep -rounds 3 ./linnet-0.7.0 ./linnet
//
// It fails if an acknowledged message or a session is lost, if a client is refused or disconnected, or if a Will Message
// is missing or published without cause. docs/reference/benchmarks-features.md has the results, and lists what the simulation leaves out.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// options are the flags.
type options struct {
	devices, rate     int
	rounds            int
	keep, anonymous   bool
	duration, timeout time.Duration
	profiles          string
}

func main() {
	if len(os.Args) == 3 && os.Args[1] == socketsCommand {
		exitIfFailed(holdSockets(os.Args[2]))
		return
	}
	var o options
	flag.BoolVar(&o.keep, "keep", false, "connect through real edge nodes, and measure only the changes of leader")
	flag.BoolVar(&o.anonymous, "anonymous", false, "with -keep, connect without users, which halves the time of a run")
	flag.IntVar(&o.rounds, "rounds", 1, "number of runs of each program")
	flag.IntVar(&o.devices, "devices", 100_000, "number of devices")
	flag.IntVar(&o.rate, "rate", 1000, "messages per second, of all clients together")
	flag.DurationVar(&o.duration, "duration", 16*time.Second, "duration of the steady traffic; alarms are checked every 15 s, or every minute with a million devices")
	flag.DurationVar(&o.timeout, "timeout", time.Hour, "time limit for each run")
	flag.StringVar(&o.profiles, "profiles", "", "`directory` for the nodes' logs, and for the leader's CPU and heap profiles")
	flag.Parse()
	if flag.NArg() == 0 || o.rounds < 1 || o.devices < simulatedEdges || o.rate < 1 || o.rate > 1_000_000 {
		fmt.Fprintln(os.Stderr, "fleet: the path of linnet is required, -devices must be at least 10, -rounds at least 1, and -rate from 1 to 1000000")
		os.Exit(2)
	}
	if o.anonymous && !o.keep {
		exitIfFailed(errors.New("-anonymous requires -keep"))
	}
	exitIfFailed(o.runAll(os.Stdout, flag.Args()))
}

func exitIfFailed(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

// runAll runs the programs in alternation.
func (o options) runAll(out io.Writer, programs []string) error {
	results := make([]changes, len(programs))
	for i := range o.rounds * len(programs) {
		if i %= len(programs); results[i] == nil {
			results[i] = changes{}
		}
		_, _ = fmt.Fprintln(out, programs[i])
		if err := o.run(out, programs[i], results[i]); err != nil {
			return err
		}
	}
	if o.keep {
		o.summarize(out, programs, results)
	}
	return nil
}

func (o options) run(out io.Writer, program string, results changes) (err error) {
	edges := simulatedEdges
	if o.keep {
		sockets, err := socketsPerProcess()
		if err != nil {
			return err
		}
		edges = (o.devices + sockets - 1) / sockets
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	r := &runner{options: o, out: out, changes: results, cluster: &cluster{logs: o.profiles, anonymous: o.anonymous}, fleet: newFleet(o.devices, edges, fail)}
	defer func() {
		fail(nil)
		r.fleet.close()
		err = errors.Join(err, r.cluster.stop())
	}()
	if err := r.cluster.start(ctx, program); err != nil {
		return err
	}
	if o.keep {
		if err := r.cluster.startEdges(ctx, len(r.fleet.links)); err != nil {
			return err
		}
		return r.runPhases(ctx, r.keepingPhases())
	}
	if err := r.runPhases(ctx, r.simulatedPhases()); err != nil {
		return err
	}
	return r.shutDown()
}

// poll waits until done returns true, or ctx ends.
func poll(ctx context.Context, interval time.Duration, done func() bool) error {
	for !done() {
		if err := pause(ctx, interval); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
