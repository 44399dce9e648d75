package loadgen

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// bench is one run of a pattern.
type bench struct {
	cfg    Config
	ctx    context.Context //nolint:containedctx // a run lives as long as the call that has it
	every  time.Duration   // interval between progress lines
	target *target
	base   time.Time // the time at which now returns 0
	tag    uint64    // identifies this run in stamps and client identifiers
	filler []byte
	broker *process
	res    *Result

	recorder  recorder
	acks      recorder    // acknowledgement latencies, separate from delivery latencies
	measuring atomic.Bool // whether record takes samples

	mu         sync.Mutex // guards adding publishers while the run is being sampled
	publishers []*publisher
	receivers  []*receiver
	copies     int64 // deliveries expected of each message
	readers    sync.WaitGroup

	failOnce sync.Once
	failed   chan struct{} // closed at the first error of any goroutine
	failure  error         // set before failed is closed
}

// Run runs a pattern. It returns an error if the run could not be completed. The result then holds the
// measurements so far, or is nil if there are none. Message loss is not an error: see [Result.OK].
func Run(ctx context.Context, cfg Config) (*Result, error) {
	s := patternNamed(cfg.Pattern)
	if s == nil {
		return nil, fmt.Errorf("unknown pattern %q; use one of %v", cfg.Pattern, Patterns())
	}
	return runWith(ctx, cfg, s.run)
}

// runWith creates a bench, calls f with it, and closes it.
func runWith(ctx context.Context, cfg Config, f func(*bench) error) (*Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b, err := newBench(ctx, cfg)
	if err != nil {
		return nil, err
	}
	stopped := context.AfterFunc(ctx, func() { b.fail(ctx.Err()) })
	defer stopped()
	err = f(b)
	b.close()
	b.res.Security = b.target.security()
	if b.broker != nil {
		b.res.BrokerPeak = b.broker.peak()
	}
	select {
	case <-b.failed:
		if !errors.Is(err, b.failure) {
			err = errors.Join(err, b.failure)
		}
	default:
	}
	b.res.finish(err)
	return b.res, err
}

func newBench(ctx context.Context, cfg Config) (*bench, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	t, err := newTarget(ctx, &cfg)
	if err != nil {
		return nil, err
	}
	b := &bench{
		cfg: cfg, ctx: ctx, every: time.Second, target: t, base: time.Now(), tag: rand.Uint64(),
		filler: newFiller(cfg.Size), failed: make(chan struct{}),
	}
	b.res = &Result{
		Pattern: cfg.Pattern, URL: cfg.URL, Version: byte(cfg.Version), QoS: cfg.QoS, Size: cfg.Size,
		Publishers: cfg.Publishers, Subscribers: cfg.Subscribers, Ordered: cfg.Ordered,
	}
	b.broker, err = newProcess(cfg.PID)
	return b, err
}

func (b *bench) now() int64 { return int64(time.Since(b.base)) }

// record records times in nanoseconds if the run is being measured.
func (b *bench) record(i int, times []int64) {
	if b.measuring.Load() {
		b.recorder.add(i, times)
	}
}

// recordAcks records acknowledgement latencies. They are recorded during the measurement, and while an
// offline queue is being filled.
func (b *bench) recordAcks(i int, times []int64) {
	if b.measuring.Load() || b.cfg.Pattern == "offline" {
		b.acks.add(i, times)
	}
}

// fail aborts the run, and keeps the first error.
func (b *bench) fail(err error) {
	b.failOnce.Do(func() {
		b.failure = err
		close(b.failed)
	})
}

func (b *bench) hasFailed() bool {
	select {
	case <-b.failed:
		return true
	default:
		return false
	}
}

// pause waits, and returns false if the run failed meanwhile.
func (b *bench) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-b.failed:
		return false
	}
}

// clientID names a connection of this run, in at most 23 characters, as MQTT
// 3.1 requires.
func (b *bench) clientID(kind string, i int) string {
	return fmt.Sprintf("b%06x-%s%d", b.tag&0xFFFFFF, kind, i)
}

// connectConcurrency is the number of connections that are opened in parallel.
const connectConcurrency = 32

// each calls f for 0 to n-1, several at a time, until one returns an error.
func (b *bench) each(n int, f func(i int) error) error {
	var wg sync.WaitGroup
	var next atomic.Int64
	var once sync.Once
	var first error
	for range min(n, connectConcurrency) {
		wg.Go(func() {
			for b.ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := f(i); err != nil {
					once.Do(func() { first = err })
					next.Store(int64(n))
				}
			}
		})
	}
	wg.Wait()
	if first == nil {
		return b.ctx.Err()
	}
	return first
}

// serve starts the reader goroutine of a connection. It exits when the connection is closed, and bench.close
// waits for it.
func (b *bench) serve(c *conn, h handler) {
	c.net = withRawSocket(c.net)
	b.readers.Go(func() {
		if err := c.serve(h, b.now); err != nil {
			b.fail(fmt.Errorf("client %s: %w", c.clientID, err))
		}
	})
}

// close closes all connections and waits for their readers.
func (b *bench) close() {
	var wg sync.WaitGroup
	for _, p := range b.live() {
		wg.Go(p.conn.close)
	}
	for _, r := range b.receivers {
		if r != nil {
			wg.Go(r.conn.close)
		}
	}
	wg.Wait()
	b.readers.Wait()
}
