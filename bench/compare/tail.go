package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

const baseTail = "tail: 20,000 msg/s, QoS 1"

// tailCases run the same schedule with one disturbance each, to show its effect on tail latency. One pause of
// the host determines the p99 of a run, so there are many short runs, and the table shows their spread.
func tailCases() []testCase {
	calm := loadgen.Config{Pattern: "latency", QoS: 1, Size: 64, Publishers: 100, Rate: 20_000, Duration: time.Second}
	slow := calm
	slow.Slow = 1
	best := []target{{Column: p99, Factor: 1}}
	all := []testCase{
		{Name: baseTail + ", alone", Config: calm, Targets: best},
		{Name: baseTail + ", half of the machine busy", Config: calm, Beside: keepBusy, Targets: best},
		{Name: baseTail + ", a slow subscriber", Config: slow, Targets: best},
		{Name: baseTail + ", 2,000 new connections/s", Config: calm, Beside: keepConnecting, Targets: best},
		{Name: baseTail + ", garbage collected all the time", Config: calm, Brokers: []string{"linnet-gc"}},
		{Name: baseTail + ", a store of 25 MB", Config: calm, Brokers: []string{"linnet-backup"}, Before: fillStore},
		{Name: baseTail + ", a store of 25 MB, backed up all the time", Config: calm, Brokers: []string{"linnet-backup"}, Before: fillStore, Beside: keepBackingUp},
	}
	for i := range all {
		all[i].Repeat = 3
	}
	return all
}

// disturbance runs during a measurement until ctx is done.
type disturbance func(ctx context.Context, i *instance) error

// keepBusy starts processes that occupy half of the CPUs. They exit with this process at the latest.
func keepBusy(ctx context.Context, _ *instance) (err error) {
	var spinners []*exec.Cmd
	for range max(1, runtime.NumCPU()/2) {
		cmd := exec.CommandContext(ctx, "sh", "-c", "while kill -0 $PPID; do :; done")
		if err = cmd.Start(); err != nil {
			break
		}
		spinners = append(spinners, cmd)
	}
	for _, cmd := range spinners {
		_ = cmd.Wait() // it is killed
	}
	return err
}

// keepConnecting opens 2,000 connections a second, for five seconds at most.
func keepConnecting(ctx context.Context, i *instance) error {
	_, err := loadgen.Run(ctx, loadgen.Config{Pattern: "connect", URL: i.url, Subscribers: 10_000, Rate: 2000})
	if ctx.Err() != nil {
		return nil // canceled by the end of the measurement
	}
	return err
}

// keepBackingUp makes Linnet create backups continuously.
func keepBackingUp(ctx context.Context, i *instance) error {
	for n := 0; ; n++ {
		cmd := exec.CommandContext(ctx, i.args[0], "backup", "--data", filepath.Join(i.dir, "data"), strconv.Itoa(n)) //nolint:gosec // our own program
		out, err := cmd.CombinedOutput()
		if ctx.Err() != nil {
			return nil // canceled by the end of the measurement
		}
		if err != nil {
			return fmt.Errorf("linnet backup: %w: %s", err, out)
		}
	}
}

// beside runs a measurement together with the disturbance, which may be nil.
func (d disturbance) beside(ctx context.Context, i *instance, cfg loadgen.Config) (*loadgen.Result, error) {
	if d == nil {
		return loadgen.Run(ctx, cfg)
	}
	during, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	var failed error
	running.Go(func() { failed = d(during, i) })
	res, err := loadgen.Run(ctx, cfg)
	stop()
	running.Wait()
	if failed != nil {
		return nil, errors.Join(err, fmt.Errorf("background load: %w", failed))
	}
	return res, err
}

// quartiles formats the interquartile range of a broker's runs. Brokers whose ranges overlap cannot be told
// apart.
func (r *report) quartiles(broker, name string, c column) string {
	values := r.values(broker, name, c)
	out := len(values) / 4
	return fmt.Sprintf("["+c.format+" to "+c.format+"]", values[out], values[len(values)-1-out])
}
