// Command consumers measures a backlog: the broker's memory while it grows, and how fast it is drained. It compares a
// consumer group and four workers with one durable session. It reads the memory from /proc, and so needs Linux.
//
//	go build ./cmd/linnet && go run ./bench/consumers -n 10000000
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/linnetmq/linnet/bench/internal/rawclient"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/test/brokerproc"
)

// setup is one way to queue the messages.
type setup struct {
	name, config, filter string
	workers              int
}

var setups = []setup{
	{"session", "queues: {durable_maximum_messages: 2000000000, durable_maximum_bytes: 1TiB}", "meter/#", 1},
	{"group", "consumers: [{name: g, filter: 'meter/#', queue: {maximum_bytes: 1TiB}}]", "$share/g/meter/#", 4},
	{"ordered", "consumers: [{name: g, filter: 'meter/#', order: topic, queue: {maximum_bytes: 1TiB}}]", "$share/g/meter/#", 4},
}

const (
	devices = 15_000
	window  = 1000 // of the publisher, and of each worker
)

func main() {
	linnet := flag.String("linnet", "./linnet", "`program`")
	n := flag.Int("n", 1_000_000, "number of `messages` (64 bytes, QoS 1)")
	only := flag.String("only", "session,group,ordered", "the `setups` to measure")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	program, err := filepath.Abs(*linnet)
	for _, s := range setups {
		if err == nil && strings.Contains(*only, s.name) {
			err = s.measure(ctx, os.Stdout, program, *n)
		}
	}
	stop()
	if err != nil {
		slog.New(slog.NewTextHandler(os.Stderr, nil)).Error("consumers", "err", err)
		os.Exit(1)
	}
}

func (s *setup) measure(ctx context.Context, out io.Writer, program string, n int) error {
	ctx, cancel := context.WithCancel(ctx) // kills the broker
	defer cancel()
	dir, err := os.MkdirTemp("", "consumers")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is temporary
	text := "listeners: [{address: '127.0.0.1:0'}]\nadmin: {address: 'off'}\nlog: {format: json}\n" + s.config + "\n"
	if err := os.WriteFile(filepath.Join(dir, "linnet.yaml"), []byte(text), 0o600); err != nil {
		return err
	}
	broker, err := brokerproc.Start(ctx, brokerproc.Options{Command: []string{program, "serve", "-c", "linnet.yaml", "--data", "data"}, Dir: dir})
	if err != nil {
		return err
	}
	defer func() { _ = broker.Kill() }() // its data is not needed
	address, err := broker.AwaitReady(ctx)
	if err != nil {
		return err
	}
	first, err := s.join(ctx, address, 0)
	if err != nil {
		return err
	}
	_, err = first.ReadPacket() // the SUBACK
	if err := errors.Join(err, first.Close(), fill(ctx, address, n)); err != nil {
		return err
	}
	filled, before := peakMemory(broker), cpuTime(broker)
	took, err := s.drain(ctx, address, n)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%-8s %d messages, %d workers: drained at %.0f/s with %.2f µs of CPU each; peak memory %d MB when full, %d MB after the drain\n",
		s.name, n, s.workers, float64(n)/took.Seconds(), float64((cpuTime(broker)-before).Microseconds())/float64(n), filled, peakMemory(broker))
	return err
}

// join connects a worker with a durable session, and sends its SUBSCRIBE.
func (s *setup) join(ctx context.Context, address string, i int) (*rawclient.Conn, error) {
	connect := &packets.Connect{Version: packets.V5, ClientID: fmt.Sprint("worker", i)}
	connect.Properties.SessionExpiryInterval, connect.Properties.ReceiveMaximum = 3600, window
	c, err := rawclient.Dial(ctx, "tcp", address, connect)
	if err != nil {
		return nil, err
	}
	c.BufferReads(64 << 10)
	if err := c.Send(&packets.Subscribe{PacketID: 1, Subscriptions: []packets.Subscription{{Filter: s.filter, QoS: 1}}}); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func fill(ctx context.Context, address string, n int) error {
	c, err := rawclient.Dial(ctx, "tcp", address, &packets.Connect{Version: packets.V5, ClientID: "devices", CleanStart: true})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // everything is acknowledged
	c.BufferReads(64 << 10)
	payload := make([]byte, 64)
	for sent, acknowledged := 0, 0; acknowledged < n; acknowledged++ {
		for ; sent < n && sent-acknowledged < window && err == nil; sent++ {
			for i := range payload { // not compressible
				payload[i] = byte(rand.Uint32())
			}
			err = c.Send(&packets.Publish{Topic: "meter/" + strconv.Itoa(sent%devices), Payload: payload, QoS: 1, PacketID: uint16(sent%window) + 1})
		}
		pk, failed := c.ReadPacket()
		if ack, ok := pk.(*packets.Puback); err != nil || !ok || ack.Code != packets.CodeSuccess {
			return fmt.Errorf("message %d: got %v: %w", acknowledged, pk, errors.Join(err, failed))
		}
	}
	return nil
}

// drain returns how long the workers take to receive n messages.
func (s *setup) drain(ctx context.Context, address string, n int) (time.Duration, error) {
	ctx, finish := context.WithCancelCause(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer finish(nil)
	var received atomic.Int64
	began := time.Now()
	for i := range s.workers {
		c, err := s.join(ctx, address, i)
		if err != nil {
			return 0, err
		}
		context.AfterFunc(ctx, func() { _ = c.Close() })
		wg.Go(func() {
			for {
				pk, err := c.ReadPacket()
				if m, ok := pk.(*packets.Publish); ok && err == nil {
					if err = c.Send(&packets.Puback{PacketID: m.PacketID}); received.Add(1) == int64(n) {
						err = io.EOF
					}
				}
				if err != nil {
					finish(err)
					return
				}
			}
		})
	}
	if <-ctx.Done(); received.Load() < int64(n) {
		return 0, fmt.Errorf("after %d messages: %w", received.Load(), context.Cause(ctx))
	}
	return time.Since(began), nil
}

var peakLine = regexp.MustCompile(`VmHWM:\s+(\d+) kB`)

// peakMemory returns the highest resident size so far in MB, or 0 if it is unknown.
func peakMemory(p *brokerproc.Process) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid))
	match := peakLine.FindSubmatch(status)
	if match == nil {
		return 0
	}
	kB, _ := strconv.Atoi(string(match[1])) // it has only digits
	return kB * 1024 / 1e6
}

// cpuTime returns the CPU time of a running process, or 0 if it is unknown.
func cpuTime(p *brokerproc.Process) (total time.Duration) {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Process.Pid))
	if fields := strings.Fields(string(stat)); len(fields) > 14 {
		for _, field := range fields[13:15] {
			ticks, _ := strconv.Atoi(field)
			total += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return total
}
