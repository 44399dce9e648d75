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

// ReaderOptions configure a Reader.
type ReaderOptions struct {
	// Connection says where Kafka is: only its Brokers, TLS, Username, Password and Mechanism are used.
	Connection Options
	// Topics are read with all their partitions.
	Topics []string
	// Earliest reads a topic from its first record when the source first sees it; otherwise
	// reading starts with the next new record.
	Earliest bool
	// MaximumWait is how long in total the reader waits for connected subscribers whose queues are
	// full; 0 means 30 s, less than 0 not at all. The budget is renewed after a minute without a full
	// queue.
	MaximumWait time.Duration
}

// Reader is the source.Origin for topics of Kafka. It reads the committed records of each partition
// in their order. It belongs to no consumer group: its offsets are stored with its messages.
//
// Templates have ${topic}, ${key}, ${payload}, ${header.name}, ${partition}, ${offset} and ${at}.
type Reader struct {
	options ReaderOptions
	client  []kgo.Opt
	in      *source.Intake
	cancel  context.CancelFunc
	running sync.WaitGroup

	patience patience
}

const (
	readAtOnce  = 1000    // records in one commit
	fetchBytes  = 4 << 20 // from each of Kafka's brokers at a time; a larger batch comes all the same
	surveyPause = 5 * time.Second
	crowdPause  = 5 * time.Millisecond
)

// NewReader returns a Reader, or an error naming the invalid option.
func NewReader(o ReaderOptions) (*Reader, error) {
	opts, err := o.Connection.connection()
	if err != nil {
		return nil, err
	}
	if len(o.Topics) == 0 {
		return nil, errors.New("topics: name at least one topic of Kafka")
	}
	for _, name := range o.Topics {
		if name == "" || string(legalTopic([]byte(name))) != name || len(name) > maxTopicLength {
			return nil, fmt.Errorf("topics: %q: Kafka's have up to %d letters, digits, dots, underscores and hyphens", name, maxTopicLength)
		}
	}
	o.Topics = slices.Compact(slices.Sorted(slices.Values(o.Topics)))
	return &Reader{options: o, patience: patience{most: cmp.Or(o.MaximumWait, 30*time.Second)}, client: append(opts,
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), // so that the offset passes the end of a transaction
		kgo.FetchMaxBytes(fetchBytes),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // the client would silently skip deleted records
	)}, nil
}

// Places implements source.Origin, as do the next two methods.
func (*Reader) Places() bridge.Places {
	return bridge.Places{"topic", "key", "payload", "payload.name", "header.name", "partition", "offset", "at"}
}

// Open begins to read.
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

// errChanged says that the topics are not what the client was told.
var errChanged = errors.New("kafka: the partitions have changed")

// run reads until ctx ends. After any trouble it starts over from the stored position.
func (r *Reader) run(ctx context.Context) {
	pauses := retry.Pauses{First: 100 * time.Millisecond, Longest: 2 * time.Second}
	for {
		began := time.Now()
		err := r.read(ctx)
		if ctx.Err() != nil {
			return
		}
		if !errors.Is(err, errChanged) && !errors.Is(err, kerr.OffsetOutOfRange) {
			r.in.Down(err)
		}
		if time.Since(began) > time.Minute {
			pauses.Reset()
		}
		pauses.Wait(ctx.Done())
	}
}

// read reads with one client, and returns why that has ended.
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
	first, err := r.survey(ctx, client)
	if err != nil {
		return err
	}
	if err := at.begin(ctx, r.in, first, &r.options); err != nil {
		return err
	}
	client.AddConsumePartitions(at.offsets(first))
	for found := first; ; {
		r.report(at, found)
		if err := r.readUntil(ctx, client, at, time.Now().Add(surveyPause)); err != nil {
			return err
		}
		next, err := r.survey(ctx, client)
		switch {
		case err != nil:
			found = &survey{topics: found.topics, trouble: err} // the client goes on trying
		case next.exceeds(first):
			return errChanged
		default:
			found = next
		}
	}
}

// report tells the source the state of Kafka.
func (r *Reader) report(at *position, found *survey) {
	if r.in.Behind(at.behind(found)); found.trouble != nil {
		r.in.Down(found.trouble)
	} else {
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
				return r.explain(failed.Topic, failed.Err)
			}
		}
	}
	return ctx.Err()
}

// publish returns when all records are dealt with, or the store has failed. While they wait, it keeps
// the number of unread records up to date.
func (r *Reader) publish(ctx context.Context, client *kgo.Client, at *position, records []*kgo.Record) error {
	pauses, surveyed := retry.Pauses{First: 10 * time.Millisecond, Longest: time.Second}, time.Now()
	for b := batchOf(r.in, at, records); ; {
		err := b.take(ctx, r.in, at, r.patience.waits)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, source.ErrCrowded):
			retry.Wait(ctx.Done(), crowdPause)
		case errors.Is(err, source.ErrNotNow):
			r.in.Down(fmt.Errorf("%w; records wait in Kafka", err))
			pauses.Wait(ctx.Done())
		default:
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Since(surveyed) >= surveyPause {
			if found, err := r.survey(ctx, client); err == nil { // read reports Kafka's errors once the wait is over
				r.in.Behind(at.behind(found))
			}
			surveyed = time.Now()
		}
	}
}

// patience bounds how long subscribers without room hold up the others.
type patience struct {
	most, spent time.Duration
	last        time.Time // when one had no room last
}

// waits is told that a subscriber has no room, and reports whether to wait for crowdPause.
func (p *patience) waits() bool {
	if time.Since(p.last) > time.Minute {
		p.spent = 0
	}
	if p.last = time.Now(); p.spent >= p.most {
		return false
	}
	p.spent += crowdPause
	return true
}

// explain adds to an error of Kafka what to do about it.
func (r *Reader) explain(topic string, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), errors.Is(err, kerr.UnknownTopicID):
		return fmt.Errorf("kafka: there is no topic %q: create it, or correct topics", topic)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return fmt.Errorf("kafka: user %q may not read topic %q: allow it Read and Describe", r.options.Connection.Username, topic)
	}
	return new(Target).explain(topic, err) // those of connections are the same
}

var _ source.Origin = (*Reader)(nil)
