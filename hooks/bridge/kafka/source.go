package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/source"
	"github.com/linnetmq/linnet/internal/retry"
)

// ReaderOptions configures a Reader.
type ReaderOptions struct {
	// Connection specifies how to reach Kafka. Only its Brokers, TLS, Username, Password and Mechanism are
	// used.
	Connection Options
	// Topics are read with all their partitions.
	Topics []string
	// Earliest reads a topic from its first record when the source first sees it; otherwise
	// reading starts with the next new record.
	Earliest bool
	// MaximumWait is how long in total the reader waits for connected subscribers whose queues are full; 0
	// means 30 s, and a negative value disables waiting. The budget is renewed after a minute without a full
	// queue.
	MaximumWait time.Duration
}

// Reader is the source.Origin for Kafka topics. It reads the committed records of each partition in order. It
// does not join a consumer group: its offsets are stored in the same commit as its messages.
//
// Templates may use ${topic}, ${key}, ${payload}, ${header.name}, ${partition}, ${offset} and ${at}.
type Reader struct {
	options ReaderOptions
	client  []kgo.Opt
	in      *source.Intake
	cancel  context.CancelFunc
	running sync.WaitGroup

	waitBudget waitBudget
	recovery   retry.Recovery
	isRefused  bool // the last fetch has failed, so metadata alone does not show that the source works
}

const (
	readAtOnce       = 1000    // records in one commit
	fetchBytes       = 4 << 20 // per fetch and Kafka broker; a larger batch is still delivered
	metadataInterval = 5 * time.Second
	fullQueueDelay   = 5 * time.Millisecond
)

// NewReader returns a Reader, or an error naming the invalid option.
func NewReader(o ReaderOptions) (*Reader, error) {
	opts, err := o.Connection.connection()
	if err != nil {
		return nil, err
	}
	if len(o.Topics) == 0 {
		return nil, errors.New("topics: at least one Kafka topic is required")
	}
	for _, name := range o.Topics {
		if name == "" || string(legalTopic([]byte(name))) != name || len(name) > maxTopicLength {
			return nil, fmt.Errorf("topics: %q is not a valid Kafka topic; use up to %d letters, digits, dots, underscores and hyphens", name, maxTopicLength)
		}
	}
	o.Topics = slices.Compact(slices.Sorted(slices.Values(o.Topics)))
	return &Reader{options: o, waitBudget: waitBudget{limit: cmp.Or(o.MaximumWait, 30*time.Second)}, client: append(opts,
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // so that the offset passes the end of a transaction
		kgo.FetchMaxBytes(fetchBytes),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // the client would silently skip deleted records
	)}, nil
}

// Places implements source.Origin.
func (*Reader) Places() bridge.Places {
	return bridge.Places{"topic", "key", "payload", "payload.name", "header.name", "partition", "offset", "at"}
}

// Open starts reading.
func (r *Reader) Open(in *source.Intake) {
	ctx, cancel := context.WithCancel(context.Background())
	r.in, r.cancel = in, cancel
	r.running.Go(func() { r.run(ctx) })
}

// Close returns once pending writes are stored.
func (r *Reader) Close() {
	r.cancel()
	r.running.Wait()
}

// errChanged means that the topics or partitions have changed since the client was set up.
var errChanged = errors.New("kafka: the partitions have changed")

// run reads until ctx is canceled. After any error it restarts from the stored position.
func (r *Reader) run(ctx context.Context) {
	r.recovery.Report = func(err error) {
		if !errors.Is(err, errChanged) && !errors.Is(err, kerr.OffsetOutOfRange) {
			r.in.Down(err)
		}
	}
	for err := r.read(ctx); ctx.Err() == nil && r.recovery.Failed(ctx.Done(), err); {
		err = r.read(ctx)
	}
}

// read reads with one client until an error occurs, and returns that error.
func (r *Reader) read(ctx context.Context) error {
	at, err := loadPosition(ctx, r.in)
	if err != nil {
		return err
	}
	client, err := kgo.NewClient(r.client...)
	if err != nil {
		return fmt.Errorf("kafka: %w", err)
	}
	defer client.Close()
	first, err := r.fetchMetadata(ctx, client)
	if err != nil {
		return err
	}
	if err := at.begin(ctx, r.in, first, &r.options); err != nil {
		return err
	}
	client.AddConsumePartitions(at.offsets(first))
	for found := first; ; {
		r.report(at, found)
		if err := r.readUntil(ctx, client, at, time.Now().Add(metadataInterval)); err != nil {
			return err
		}
		r.recovery.Succeeded()
		switch found, err = r.fetchMetadata(ctx, client); {
		case err != nil:
			return err
		case found.exceeds(first):
			return errChanged
		case found.err != nil && first.err == nil: // a client that began with the failure reads the other topics meanwhile
			return found.err
		}
	}
}

// report passes the connection state and the consumer lag to the source.
func (r *Reader) report(at *position, found *metadata) {
	if r.in.Behind(at.lag(found)); found.err != nil {
		r.in.Down(found.err)
	} else if !r.isRefused {
		r.in.Up()
	}
}

// readUntil publishes records until a deadline.
func (r *Reader) readUntil(ctx context.Context, client *kgo.Client, at *position, until time.Time) error {
	polling, cancel := context.WithDeadline(ctx, until)
	defer cancel()
	for polling.Err() == nil {
		fetches := client.PollRecords(polling, readAtOnce)
		if err := r.publish(ctx, client, at, fetches.Records()); err != nil {
			return err
		}
		for _, failed := range fetches.Errors() {
			if _, lost := errors.AsType[*kgo.ErrDataLoss](failed.Err); lost {
				r.in.Lost(0, fmt.Errorf("kafka: %w", failed.Err))
			} else if !errors.Is(failed.Err, polling.Err()) {
				r.isRefused = !errors.Is(failed.Err, kerr.OffsetOutOfRange)
				return r.explain(failed.Topic, failed.Err)
			}
		}
		r.isRefused = false
	}
	return ctx.Err()
}

// publish returns when all records have been handled, or the store has failed. While it waits, it keeps the
// consumer lag up to date.
func (r *Reader) publish(ctx context.Context, client *kgo.Client, at *position, records []*kgo.Record) error {
	pauses, fetchedAt := retry.Backoff{First: 10 * time.Millisecond, Longest: time.Second}, time.Now()
	for b := batchOf(r.in, at, records); ; {
		err := b.publish(ctx, r.in, at, r.waitBudget.shouldWait)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, source.ErrCrowded):
			retry.Wait(ctx.Done(), fullQueueDelay)
		case errors.Is(err, source.ErrNotNow):
			r.in.Down(fmt.Errorf("%w; records remain in Kafka", err))
			pauses.Wait(ctx.Done())
		default:
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(fetchedAt) >= metadataInterval {
			if found, err := r.fetchMetadata(ctx, client); err == nil { // read reports Kafka's errors once the wait is over
				r.in.Behind(at.lag(found))
			}
			fetchedAt = time.Now()
		}
	}
}

// waitBudget limits how long subscribers with full queues may delay the others.
type waitBudget struct {
	limit, spent time.Duration
	last         time.Time // when a subscriber's queue was last full
}

// shouldWait is called when a subscriber's queue is full, and reports whether to wait for fullQueueDelay.
func (p *waitBudget) shouldWait() bool {
	if time.Since(p.last) > time.Minute {
		p.spent = 0
	}
	if p.last = time.Now(); p.spent >= p.limit {
		return false
	}
	p.spent += fullQueueDelay
	return true
}

// explain adds a suggested fix to a Kafka error.
func (r *Reader) explain(topic string, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID):
		return fmt.Errorf("kafka: topic %q does not exist; create it, or correct the topics setting", topic)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("kafka: user %q is not authorized to read topic %q; grant Read and Describe", r.options.Connection.Username, topic)
	}
	return new(Target).explain(topic, err) // connection errors are the same as for a Target
}

var _ source.Origin = (*Reader)(nil)
