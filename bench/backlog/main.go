// Command backlog measures what a very long queue of one offline session costs a broker with default settings: memory,
// the time for a restart, the latency of another client while the queue fills, drains and is deleted, and how soon the
// disk space returns. It needs Linux.
//
//	go run ./bench/backlog ./linnet
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

type settings struct {
	messages, size, rate int
	drain                float64
	wait                 time.Duration
}

func main() {
	var s settings
	flag.IntVar(&s.messages, "n", 10_000_000, "number of messages")
	flag.IntVar(&s.size, "size", 200, "size of a payload, which is random")
	flag.IntVar(&s.rate, "rate", 20_000, "messages per second while the queue fills and drains; 0 is as fast as possible")
	flag.Float64Var(&s.drain, "drain", 0.3, "share of the queue that is delivered before the session is deleted")
	flag.DurationVar(&s.wait, "wait", 2*time.Minute, "how long to wait for the disk space")
	flag.Parse()
	if flag.NArg() != 1 || s.messages < 1 || s.size < 8 || s.drain < 0 || s.drain > 1 {
		fmt.Fprintln(os.Stderr, "usage: backlog [flags] LINNET; -n is at least 1, -size at least 8, and -drain from 0 to 1")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Stdout, flag.Arg(0), s); err != nil {
		fmt.Fprintln(os.Stderr, "backlog:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, program string, s settings) (err error) {
	b := &broker{out: out}
	if b.program, err = filepath.Abs(program); err != nil {
		return err
	}
	if b.dir, err = os.MkdirTemp("", "linnet-backlog"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.stop(), os.RemoveAll(b.dir)) }()
	if err := b.start(ctx); err != nil {
		return err
	}
	if err := subscribe(ctx, b.address); err != nil {
		return err
	}
	b.report("%-8s %9s %9s %10s %10s %10s %10s %10s\n", "phase", "time", "CPU", "peak RSS", "anonymous", "disk", "median", "p99")
	for _, step := range []func() error{
		func() error {
			return b.measure(ctx, "idle", func() error { <-time.After(5 * time.Second); return nil })
		},
		func() error { return b.measure(ctx, "fill", func() error { return fill(ctx, b.address, s) }) },
		func() error { return b.restart(ctx) },
		func() error { return b.measure(ctx, "drain", func() error { return drain(ctx, b.address, s) }) },
		func() error { return b.measure(ctx, "delete", func() error { return deleteSession(ctx, b, s.wait) }) },
	} {
		if err := step(); err != nil {
			return fmt.Errorf("%w\n%s", err, b.process.Log())
		}
	}
	return nil
}

// deleteSession deletes the session with a Clean Start, and waits until the store has a tenth of its size, or the size
// of its logs.
func deleteSession(ctx context.Context, b *broker, wait time.Duration) error {
	const logs = 64 << 20
	goal, began := max(b.diskBytes()/10, logs), time.Now()
	c, err := dial(ctx, b.address, backlogID, true)
	if err != nil {
		return err
	}
	answered := since(began)
	for b.diskBytes() > goal && time.Since(began) < wait {
		<-time.After(100 * time.Millisecond)
	}
	if b.diskBytes() > goal {
		b.report("deletion: CONNACK after %v; the disk space has NOT returned after %v\n", answered, wait)
	} else {
		b.report("deletion: CONNACK after %v; at most %s on disk after %v\n", answered, mebibytes(goal), since(began))
	}
	<-time.After(5*time.Second - time.Since(began)) // for enough samples of the latency
	return c.Close()
}

func since(began time.Time) time.Duration { return time.Since(began).Round(time.Millisecond) }

func mebibytes(n int64) string { return fmt.Sprintf("%d MiB", n>>20) }
