//go:build linux

// Command growth runs a broker with a usual number of things that users can have many of, and
// with ten times as many, and compares CPU time and memory. A ratio clearly above ten
// means that the cost of one grows with their number. What is allocated before the first garbage
// collection counts as memory, too, so that less than 10 MB say nothing.
//
//	go build ./cmd/linnet && go run ./bench/growth
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
)

func main() {
	linnet := flag.String("linnet", "./linnet", "`program`")
	only := flag.String("only", "", "measure only dimensions whose name contains this `string`")
	flag.Parse()
	if err := measureAll(context.Background(), os.Stdout, *linnet, *only); err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("growth", "err", err)
		os.Exit(1)
	}
}

// usage is the resource usage of a run.
type usage struct {
	cpu    time.Duration
	memory int64 // peak, in bytes
}

func measureAll(ctx context.Context, to io.Writer, linnet, only string) error {
	empty, err := measure(ctx, linnet, &dimension{}, 0)
	if err != nil {
		return err
	}
	const columns = "%-26s%8v%11v%11v%7v%12v%12v%7v\n"
	if _, err := fmt.Fprintf(to, columns, "", "number", "CPU time", "ten times", "ratio", "memory", "ten times", "ratio"); err != nil {
		return err
	}
	for i := range dimensions {
		d := &dimensions[i]
		if !strings.Contains(d.name, only) {
			continue
		}
		var took [2]usage
		for j, n := range []int{d.usual, 10 * d.usual} {
			if took[j], err = measure(ctx, linnet, d, n); err != nil {
				return fmt.Errorf("%d %s: %w", n, d.name, err)
			}
			took[j].cpu -= empty.cpu
			took[j].memory -= empty.memory
		}
		one, ten := took[0], took[1]
		if _, err := fmt.Fprintf(to, columns, d.name, d.usual,
			one.cpu.Round(time.Millisecond), ten.cpu.Round(time.Millisecond), ratio(ten.cpu, one.cpu),
			megabytes(one.memory), megabytes(ten.memory), ratio(ten.memory, one.memory)); err != nil {
			return err
		}
	}
	return nil
}

func ratio[T time.Duration | int64](a, b T) string {
	return fmt.Sprintf("%.1f", float64(a)/float64(max(b, 1)))
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

// measure runs a broker with n instances of a dimension, and returns the usage of the whole process.
func measure(ctx context.Context, linnet string, d *dimension, n int) (u usage, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "growth")
	if err != nil {
		return u, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	socket := filepath.Join(dir, "mqtt")
	data := filepath.Join(dir, "data")
	if err := os.Mkdir(data, 0o700); err != nil {
		return u, err
	}
	text := "data_dir: " + data + "\nadmin: {address: \"127.0.0.1:0\"}\nlog: {level: error}\nlisteners:\n  - {protocol: unix, address: " + socket + "}\n"
	if d.config != nil {
		more, err := d.config(dir, n)
		if err != nil {
			return u, err
		}
		text += more
	}
	file := filepath.Join(dir, "linnet.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		return u, err
	}
	broker, err := brokerproc.Start(ctx, brokerproc.Options{Command: []string{linnet, "serve", "--config", file, "--durability", "none"}, Stderr: os.Stderr})
	if err != nil {
		return u, err
	}
	err = broker.Await(ctx, func() error { _, err := apiURL(socket); return err })
	if err == nil {
		err = broker.AwaitListening(ctx, "unix", socket)
	}
	if err == nil && d.use != nil {
		err = d.use(socket, n)
	}
	err = errors.Join(err, broker.Stop(syscall.SIGTERM, 10*time.Minute))
	if used, ok := broker.State().SysUsage().(*syscall.Rusage); ok {
		u.memory = int64(used.Maxrss) << 10 //nolint:unconvert // it has 32 bits on some machines
	}
	u.cpu = broker.CPUTime()
	return u, err
}

// apiURL returns the URL of the management API of the broker that listens on socket.
func apiURL(socket string) (string, error) {
	url, err := os.ReadFile(filepath.Join(filepath.Dir(socket), "data", "admin-url"))
	return strings.TrimSpace(string(url)), err
}
