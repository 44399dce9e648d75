package main

import (
	"context"
	"time"

	"github.com/linnetmq/linnet/bench/loadgen"
)

const (
	storedTogether = "durable, 16 publishers with 64 in flight"
	storedSingly   = "durable, 1 publisher with 1 in flight"
)

// durableBrokers store queues on disk. docs/benchmarks/notes.md says what their acknowledgments guarantee.
var durableBrokers = []string{"linnet-queues", "hivemq", "nats-fsync", "mosquitto-sqlite"}

// durableCases queue messages for an offline session, and then deliver them.
func durableCases(t times) []testCase {
	queue := func(name string, publishers, inflight int) testCase {
		return testCase{
			Name: name, Brokers: durableBrokers, QueueFor: t.duration,
			Config: loadgen.Config{Pattern: "offline", QoS: 1, Size: 256, Publishers: publishers, Inflight: inflight},
		}
	}
	return []testCase{queue(storedTogether, 16, 64), queue(storedSingly, 1, 1)}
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
