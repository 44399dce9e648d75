package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/linnetmq/linnet/test/brokerproc"
)

// broker is the process that is measured, in a directory of its own.
type broker struct {
	program, dir string
	size         int
	process      *brokerproc.Process
	address      string
	clients      []io.Closer // that stay connected
}

// measure returns the cost of each of the area's operations at one size.
func (a *area) measure(ctx context.Context, program string, size int) (costs []time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	b := &broker{program: program, size: size}
	if b.dir, err = os.MkdirTemp("", "linnet-width"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, b.stop(), os.RemoveAll(b.dir)) }()
	settings := "listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: '127.0.0.1:0'}\nlog: {format: json}\n"
	if a.settings != nil {
		settings += a.settings(b)
	}
	if err := b.write("linnet.yaml", settings); err != nil {
		return nil, err
	}
	if err := b.start(ctx); err != nil {
		return nil, err
	}
	for _, o := range a.operations {
		cost, err := b.measure(ctx, o)
		if err != nil {
			return nil, fmt.Errorf("%s at size %d: %w", o.text, size, err)
		}
		costs = append(costs, cost)
	}
	return costs, nil
}

func (b *broker) write(name, text string) error {
	return os.WriteFile(filepath.Join(b.dir, name), []byte(text), 0o600)
}

func (b *broker) start(ctx context.Context) (err error) {
	b.process, err = brokerproc.Start(ctx, brokerproc.Options{Command: []string{b.program, "serve", "--config", "linnet.yaml"}, Dir: b.dir})
	if err == nil {
		b.address, err = b.process.AwaitReady(ctx)
	}
	return err
}

func (b *broker) stop() error {
	for _, c := range b.clients {
		_ = c.Close() // the broker may have closed it
	}
	if b.clients = nil; b.process == nil {
		return nil
	}
	return b.process.Stop(os.Interrupt, time.Minute)
}

// measure returns the cost of an operation. Of one that only reads, it returns the least of three.
func (b *broker) measure(ctx context.Context, o operation) (least time.Duration, err error) {
	runs := 1
	if o.readsOnly {
		runs = 3
	}
	for i := range runs {
		process, before := b.process, b.settle()
		var inCommand time.Duration
		switch method, path, _ := strings.Cut(o.text, " "); {
		case o.run != nil:
			err = o.run(ctx, b)
		case method == http.MethodGet:
			err = b.request(ctx, method, path, "")
		default:
			inCommand, err = b.command(ctx, strings.Fields(o.text))
		}
		if err != nil {
			return 0, err
		}
		if b.process != process {
			before = 0
		}
		if cost := b.cpuTime() - before + inCommand; i == 0 || cost < least {
			least = cost
		}
	}
	return least, nil
}

// settle waits a few seconds at most for the background work of earlier operations, and returns the broker's CPU time.
func (b *broker) settle() time.Duration {
	const interval = 50 * time.Millisecond
	last := b.cpuTime()
	for range 100 {
		<-time.After(interval)
		before := last
		if last = b.cpuTime(); last-before < interval/25 {
			break
		}
	}
	return last
}

// cpuTime adds up the broker's threads, since the figure for the process has only a resolution of 10 ms.
// See https://docs.kernel.org/scheduler/sched-stats.html.
func (b *broker) cpuTime() (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", b.process.Process.Pid)) // the pattern is valid
	for _, file := range threads {
		text, _ := os.ReadFile(file) // the thread may have exited
		first, _, _ := strings.Cut(string(text), " ")
		nanoseconds, _ := strconv.ParseInt(first, 10, 64)
		sum += time.Duration(nanoseconds)
	}
	return sum
}

// command runs linnet, and returns its CPU time.
func (b *broker) command(ctx context.Context, args []string) (time.Duration, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, b.program, args...) //nolint:gosec // the program that is measured
	cmd.Dir, cmd.Stderr = b.dir, &stderr
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("%w: %s", err, &stderr)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// request calls the API. A path without a leading slash is under /api/v1.
func (b *broker) request(ctx context.Context, method, path, body string) error {
	url, urlErr := os.ReadFile(filepath.Join(b.dir, "linnet-data", "admin-url"))
	secret, secretErr := os.ReadFile(filepath.Join(b.dir, "linnet-data", "admin-secret"))
	if err := errors.Join(urlErr, secretErr); err != nil {
		return err
	}
	if !strings.HasPrefix(path, "/") {
		path = "/api/v1/" + path
	}
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimSpace(string(url))+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.SetBasicAuth("admin", strings.TrimSpace(string(secret)))
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	answer, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s: %.300s", resp.Status, answer)
	}
	return errors.Join(err, resp.Body.Close())
}
