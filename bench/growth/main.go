//go:build linux

// Command growth runs a broker with a usual number of things that users can have many of, and
// with ten times as many, and compares processor time and memory. A ratio clearly above ten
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
	only := flag.String("only", "", "measure only what has this `text` in its name")
	flag.Parse()
	if err := measureAll(context.Background(), os.Stdout, *linnet, *only); err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("growth", "err", err)
		os.Exit(1)
	}
}

// usage is what a run took.
type usage struct {
	processor time.Duration
	memory    int64 // at most, in bytes
}

func measureAll(ctx context.Context, to io.Writer, linnet, only string) error {
	empty, err := measure(ctx, linnet, &thing{}, 0)
	if err != nil {
		return err
	}
	const columns = "%-26s%8v%11v%11v%7v%12v%12v%7v\n"
	if _, err := fmt.Fprintf(to, columns, "", "number", "processor", "ten times", "ratio", "memory", "ten times", "ratio"); err != nil {
		return err
	}
	for i := range things {
		x := &things[i]
		if !strings.Contains(x.name, only) {
			continue
		}
		var took [2]usage
		for j, n := range []int{x.usual, 10 * x.usual} {
			if took[j], err = measure(ctx, linnet, x, n); err != nil {
				return fmt.Errorf("%d %s: %w", n, x.name, err)
			}
			took[j].processor -= empty.processor
			took[j].memory -= empty.memory
		}
		one, ten := took[0], took[1]
		if _, err := fmt.Fprintf(to, columns, x.name, x.usual,
			one.processor.Round(time.Millisecond), ten.processor.Round(time.Millisecond), ratio(ten.processor, one.processor),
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

// measure runs a broker that has n of a thing, from its start to its end.
func measure(ctx context.Context, linnet string, x *thing, n int) (u usage, err error) {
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
	if x.config != nil {
		more, err := x.config(dir, n)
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
	if err == nil && x.use != nil {
		err = x.use(socket, n)
	}
	err = errors.Join(err, broker.Stop(syscall.SIGTERM, 10*time.Minute))
	if used, ok := broker.State().SysUsage().(*syscall.Rusage); ok {
		u.memory = int64(used.Maxrss) << 10 //nolint:unconvert // it has 32 bits on some machines
	}
	u.processor = broker.CPUTime()
	return u, err
}

// apiURL is where the management API of the broker at a socket is.
func apiURL(socket string) (string, error) {
	url, err := os.ReadFile(filepath.Join(filepath.Dir(socket), "data", "admin-url"))
	return strings.TrimSpace(string(url)), err
}
