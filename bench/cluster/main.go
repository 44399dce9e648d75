//go:build unix

// Command cluster gives one broker and a cluster of three the same work, and
// compares their CPU time from start to end. Messages are queued for a durable session and
// then taken, often enough that compaction and shortening Raft's log count, too.
//
//	go build ./cmd/linnet && go run ./bench/cluster ./linnet
//
// Several builds may be named. They are measured in the same rounds.
//
// With -devices, thousands of clients send single messages through edge nodes instead. The command then also computes
// the capacity of larger clusters, and measures the leader's memory per idle client. That needs Linux.
//
// With -failover, it measures how long TLS clients with passwords take to be served again after the leader is killed.
// With -kept, they have durable sessions, and stay connected to edge nodes.
//
// With -latency, it measures how long a lone client waits for the store, and with -no-clients, the CPU usage of idle nodes.
// Both need Linux.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// work fills and drains one queue of the default maximum length.
var work = loadgen.Config{Pattern: "offline", QoS: 1, Size: 256, Publishers: 16, Inflight: 16, Count: 100_000}

// options are the flags.
type options struct {
	rounds, queues int
	profiles       string

	devices, backlog, failover, generated    bool
	clients, messages, inFlight, idle, edges int

	latency, noClients, kept bool
	nodes, rate              int
	pause                    time.Duration
	traffic                  string
}

func main() {
	var o options
	flag.IntVar(&o.rounds, "rounds", 5, "number of rounds; the median is reported")
	flag.IntVar(&o.queues, "queues", 10, "number of 100,000-message queues per setup in each round")
	flag.StringVar(&o.profiles, "profiles", "", "`directory` for CPU profiles of the last round")
	flag.BoolVar(&o.devices, "devices", false, "measure many clients that send single messages through edge nodes")
	flag.BoolVar(&o.backlog, "backlog", false, "with -devices, let input accumulate at the leader and at the single broker, as under full load")
	flag.BoolVar(&o.failover, "failover", false, "measure the reconnect storm after the leader is killed")
	flag.BoolVar(&o.kept, "kept", false, "like -failover, for clients that stay connected")
	flag.BoolVar(&o.generated, "generated", false, "with -failover, use a generated password, which makes the first logins cheap")
	flag.IntVar(&o.clients, "clients", 4000, "with -devices or -failover, the number of clients; with -devices, half of them publish")
	flag.IntVar(&o.messages, "messages", 100_000, "with -devices, the number of messages per setup in each round")
	flag.IntVar(&o.inFlight, "inflight", 256, "with -devices, the most messages that are sent and not yet delivered, over all clients")
	flag.IntVar(&o.idle, "idle", 8000, "with -devices, the number of idle clients whose memory is measured")
	flag.IntVar(&o.edges, "edges", 1, "with -devices, the number of edge nodes")
	flag.IntVar(&o.rate, "rate", 0, "with -devices, the messages per second; 0 sends as fast as possible")
	flag.StringVar(&o.traffic, "traffic", "qos0,qos1,durable,idle", "with -devices, the `list` of cases")
	flag.BoolVar(&o.noClients, "no-clients", false, "measure the CPU usage of idle nodes")
	flag.BoolVar(&o.latency, "latency", false, "measure how long a lone client waits for a PUBACK, and for a reconnect")
	flag.IntVar(&o.nodes, "nodes", 1, "with -latency, the number of nodes")
	flag.DurationVar(&o.pause, "pause", 0, "with -latency, the time between two operations")
	flag.Parse()
	if flag.NArg() == 0 || min(o.rounds, o.queues, o.clients/2, o.messages, o.inFlight, o.idle, o.edges, o.nodes) < 1 {
		fmt.Fprintln(os.Stderr, "cluster: the path of linnet is required, -clients must be at least 2, and the other numbers at least 1")
		os.Exit(2)
	}
	run := o.compare
	switch {
	case o.devices:
		run = o.compareDevices
	case o.failover:
		run = o.compareFailover
	case o.kept:
		run = o.compareKept
	case o.latency:
		run = o.compareLatency
	case o.noClients:
		run = o.compareIdle
	}
	if err := run(context.Background(), os.Stdout, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

func (o options) compare(ctx context.Context, out io.Writer, programs []string) error {
	ratios := make([][]float64, len(programs))
	for range o.rounds {
		for i, program := range programs {
			one, three, err := o.round(ctx, program)
			if err != nil {
				return err
			}
			ratios[i] = append(ratios[i], three[0]/one[0])
			printLine(out, "%s: us per message: single broker %.2f, leader %.2f, followers %.2f", program, one[0], three[0], three[1:])
		}
	}
	for i, r := range ratios {
		slices.Sort(r)
		printLine(out, "%s: the leader uses %.2f times the CPU time of a single broker (%.2f to %.2f); target: at most 1.5", programs[i], r[len(r)/2], r[0], r[len(r)-1])
	}
	return nil
}

// round returns the CPU time per message, in microseconds, of a single broker and of each of three nodes,
// leader first. The two setups alternate, because the speed of a shared host drifts.
func (o options) round(ctx context.Context, program string) (one, three []float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(o.queues)*time.Minute)
	defer cancel()
	single, cluster := &group{program: program, profiles: o.profiles}, &group{program: program, profiles: o.profiles}
	if err = cluster.start(ctx, 3); err == nil {
		err = single.start(ctx, 1)
	}
	for i := 0; i < o.queues && err == nil; i++ {
		err = errors.Join(fillAndEmpty(ctx, single.nodes[0].address), fillAndEmpty(ctx, cluster.nodes[0].address))
	}
	if err := errors.Join(err, single.stop(), cluster.stop()); err != nil {
		return nil, nil, err
	}
	messages := int64(o.queues) * work.Count
	return single.costs(messages), cluster.costs(messages), nil
}

func fillAndEmpty(ctx context.Context, address string) error {
	cfg := work
	cfg.URL = "tcp://" + address
	res, err := loadgen.Run(ctx, cfg)
	if err == nil && !res.OK() {
		err = fmt.Errorf("%d of %d messages arrived, %d out of order", res.Received, res.Expected, res.Disordered)
	}
	return err
}

func printLine(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintf(out, format+"\n", args...)
}
