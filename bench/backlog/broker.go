package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
)

// broker is the process that is measured.
type broker struct {
	program, dir string
	process      *brokerproc.Process
	address      string
	out          io.Writer // for the results
}

func (b *broker) start(ctx context.Context) error {
	command := []string{b.program, "serve", "--port", "127.0.0.1:0", "--wsport", "off", "--admin", "127.0.0.1:0", "--log-format", "json"}
	p, err := brokerproc.Start(ctx, brokerproc.Options{Command: command, Dir: b.dir})
	if err != nil {
		return err
	}
	b.process = p
	b.address, err = p.AwaitReady(ctx)
	return err
}

func (b *broker) stop() error {
	if b.process == nil {
		return nil
	}
	return b.process.Stop(os.Interrupt, time.Minute)
}

// restart kills the broker, and starts it again.
func (b *broker) restart(ctx context.Context) error {
	if err := b.process.Kill(); err != nil {
		return err
	}
	began := time.Now()
	if err := b.start(ctx); err != nil {
		return err
	}
	ready := since(began)
	c, err := dial(ctx, b.address, backlogID, false)
	if err != nil {
		return err
	}
	_, err = c.ReadPacket()
	b.report("restart after a crash: ready after %v, first message after %v\n", ready, since(began))
	return errors.Join(err, c.Close())
}

// measure prints one line about the time in which work runs.
func (b *broker) measure(ctx context.Context, phase string, work func() error) error {
	running, cancel := context.WithCancel(ctx)
	var (
		wg             sync.WaitGroup
		latencies      []time.Duration
		probeErr       error
		resident, anon int64
	)
	wg.Go(func() { latencies, probeErr = probe(running, b.address) })
	wg.Go(func() {
		for ; running.Err() == nil; <-time.After(100 * time.Millisecond) {
			resident, anon = max(resident, b.memory("VmRSS:")), max(anon, b.memory("RssAnon:"))
		}
	})
	began, cpu := time.Now(), b.cpuTime()
	err := work()
	cancel()
	wg.Wait()
	if err := errors.Join(err, probeErr); err != nil {
		return fmt.Errorf("%s: %w", phase, err)
	}
	percentile := func(p int) time.Duration { return latencies[len(latencies)*p/100].Round(10 * time.Microsecond) }
	b.report("%-8s %9v %9v %10s %10s %10s %10v %10v\n", phase, since(began).Round(100*time.Millisecond), b.cpuTime()-cpu,
		mebibytes(resident), mebibytes(anon), mebibytes(b.diskBytes()), percentile(50), percentile(99))
	return nil
}

// proc returns the words of a file about the process, or none if it has exited.
func (b *broker) proc(name string) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", b.process.Process.Pid, name))
	return strings.Fields(string(text))
}

func (b *broker) memory(field string) int64 {
	words := b.proc("status")
	for i := 1; i < len(words); i++ {
		if words[i-1] == field {
			kibibytes, _ := strconv.ParseInt(words[i], 10, 64)
			return kibibytes << 10
		}
	}
	return 0
}

func (b *broker) cpuTime() time.Duration {
	const user, system, tick = 13, 14, 10 * time.Millisecond // see proc_pid_stat(5)
	words := b.proc("stat")
	if len(words) <= system {
		return 0
	}
	inUser, _ := strconv.Atoi(words[user])
	inSystem, _ := strconv.Atoi(words[system])
	return time.Duration(inUser+inSystem) * tick
}

func (b *broker) diskBytes() (sum int64) {
	_ = filepath.Walk(b.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil { // otherwise the file has just been deleted
			sum += info.Size()
		}
		return nil
	})
	return sum
}

// report prints a result.
func (b *broker) report(format string, args ...any) {
	_, _ = fmt.Fprintf(b.out, format, args...) // a failure cannot be reported either
}
