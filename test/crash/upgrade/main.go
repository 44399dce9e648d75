// Command upgrade replaces a running linnet under load. It exits with 1 if a connection was refused, a
// message or session was lost, or a QoS 2 message was duplicated.
//
//	go run ./test/crash/upgrade -program bin/linnet -clients 10000 -rate 5000
//	go run ./test/crash/upgrade -program bin/linnet -broken
//
// Arguments after -- are passed to linnet serve.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"time"

	"github.com/linnetmq/linnet/test/crash"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run returns the exit code: 0 for success, 1 for a failure, and 2 for a usage error.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	u := crash.Upgrade{Progress: stderr}
	fs := flag.NewFlagSet("upgrade", flag.ContinueOnError)
	fs.SetOutput(stderr)
	program := fs.String("program", "bin/linnet", "the broker")
	fs.StringVar(&u.Next, "next", "", "the program that takes over; the same if empty")
	fs.BoolVar(&u.Broken, "broken", false, "what is to take over does not serve")
	fs.IntVar(&u.Clients, "clients", 10_000, "how many are connected")
	fs.IntVar(&u.Rate, "rate", 5_000, "messages a second, half of them at QoS 1, half at QoS 2")
	fs.DurationVar(&u.Before, "before", 10*time.Second, "how long clients publish before the upgrade")
	fs.DurationVar(&u.After, "after", 10*time.Second, "how long they publish after it")
	if fs.Parse(args) != nil {
		return 2
	}
	dir, err := os.MkdirTemp("", "linnet-upgrade-")
	if err != nil {
		return fail(stderr, err)
	}
	u.Broker = &crash.Process{Program: *program, Dir: dir, Args: fs.Args()}
	report, err := u.Run(ctx)
	if report != nil {
		_, _ = io.WriteString(stdout, report.String()) // the exit code also reports the result
	}
	if err == nil && report.Faults() > 0 {
		err = errors.New("the broker has broken its promises")
	}
	if err != nil {
		return fail(stderr, fmt.Errorf("%w; the data is left in %s, the broker's last lines are:\n%s", err, dir, u.Broker.Log()))
	}
	if err := os.RemoveAll(dir); err != nil {
		return fail(stderr, err)
	}
	return 0
}

// fail prints err and returns exit code 1.
func fail(stderr io.Writer, err error) int {
	_, _ = fmt.Fprintln(stderr, err) // a failure cannot be reported
	return 1
}
