package main

import (
	"context"
	"fmt"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

// durableBrokers store queues on disk. docs/benchmarks/notes.md says what their acknowledgments guarantee.
var durableBrokers = []string{"linnet-queues", "hivemq", "nats-fsync", "mosquitto-sqlite"}

// durableLoad is a number of publishers, and how many messages each has in flight.
type durableLoad struct {
	publishers string
	n, window  int
}

var durableLoads = []durableLoad{{"16 publishers", 16, 64}, {"1 publisher", 1, 1}}

func (l durableLoad) label() string {
	return fmt.Sprintf("%s with %d in flight", l.publishers, l.window)
}
func (l durableLoad) caseName() string         { return "durable, " + l.label() }
func (l durableLoad) unsyncedCaseName() string { return "durable at the os level, " + l.label() }

// durableCases queue messages for an offline session, and then deliver them.
func durableCases(t times) []testCase {
	var all []testCase
	for _, l := range durableLoads {
		config := loadgen.Config{Pattern: "offline", QoS: 1, Size: 256, Publishers: l.n, Inflight: l.window}
		all = append(all,
			testCase{Name: l.caseName(), Brokers: durableBrokers, QueueFor: t.duration, Config: config},
			testCase{Name: l.unsyncedCaseName(), Brokers: []string{"linnet-queues-os"}, QueueFor: t.duration, Config: config})
	}
	return all
}

// calibrate warms a broker up with short runs, and returns how many messages it queues in the given time. A fixed
// number would take one broker a minute, and fit into the write buffer of another.
func calibrate(ctx context.Context, cfg loadgen.Config, warmup, d time.Duration) (count int64, err error) {
	const least = 500
	began := time.Now()
	cfg.Count = least
	for run := 1; ; run++ {
		res, err := loadgen.Run(ctx, cfg)
		if err != nil {
			return 0, err
		}
		count = max(least, int64(columnNamed(queued).value(res)*d.Seconds()))
		if run > 1 && time.Since(began) >= warmup {
			return count, nil
		}
		cfg.Count = max(least, count/8)
	}
}
