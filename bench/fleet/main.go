// Command fleet connects simulated devices to a real three-node cluster, and measures the leader while they send
// messages and an operator works with it. The devices are streams on edge links, so they need no sockets. It needs Linux.
//
//	go build ./cmd/linnet && go run ./bench/fleet -devices 100000 ./linnet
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
	duration, timeout time.Duration
	profiles          string
}

func main() {
	var o options
	flag.IntVar(&o.devices, "devices", 100_000, "number of devices")
	flag.IntVar(&o.rate, "rate", 1000, "messages per second, of all clients together")
	flag.DurationVar(&o.duration, "duration", 16*time.Second, "duration of the steady traffic; alarms are checked every 15 s, or every minute with a million devices")
	flag.DurationVar(&o.timeout, "timeout", time.Hour, "time limit for the whole run")
	flag.StringVar(&o.profiles, "profiles", "", "`directory` for the nodes' logs, and for the leader's CPU and heap profiles")
	flag.Parse()
	if flag.NArg() != 1 || o.devices < edgeNodes || o.rate < 1 || o.rate > 1_000_000 {
		fmt.Fprintln(os.Stderr, "fleet: the path of linnet is required, -devices must be at least 10, and -rate from 1 to 1000000")
		os.Exit(2)
	}
	if err := o.run(os.Stdout, flag.Arg(0)); err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

func (o options) run(out io.Writer, program string) (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	r := &runner{options: o, out: out, cluster: &cluster{logs: o.profiles}, fleet: newFleet(o.devices, fail)}
	defer func() {
		fail(nil)
		r.fleet.close()
		err = errors.Join(err, r.cluster.stop())
	}()
	if err := r.cluster.start(ctx, program); err != nil {
		return err
	}
	return r.runPhases(ctx)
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
