package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/wakeup"
)

// Records are produced asynchronously with an idempotent producer, and normally complete in the client's
// callback. When one fails, order is preserved as follows: the context of all buffered records is canceled,
// Send blocks, and the run goroutine resends the failed records in order, bisecting to find one that is at
// fault (resend.go). A client that keeps losing its connection (hangups.go) or stops making progress
// (stall.go) is replaced, which fails its records and leads to the same path. So is a client after any failure
// that is not a record's fault.

// Target forwards messages to Kafka. Create one with New. done must not call Send, which may wait for it.
type Target struct {
	options      []kgo.Opt
	tls          *tls.Config
	encoder      *encoder
	brokers      []string
	maxMessage   int
	username     string
	createTopics bool
	linger       time.Duration

	link        bridge.Link
	client      atomic.Pointer[kgo.Client]
	dials       dials
	mayProduce  bool            // see checkProducer; owned by run
	ctx         context.Context // for run and watch; canceled by Close
	cancel      context.CancelFunc
	running     sync.WaitGroup
	producing   sync.RWMutex  // read-locked while a record is passed to the client, which drops records that arrive after it is closed
	failureWake chan struct{} // signaled when a record has failed; capacity 1, since run takes all at once

	mu         sync.Mutex
	change     sync.Cond // signals changes to the fields below
	sent       uint64
	inflight   int
	lastTopic  string                // of the last record that was sent
	finished   uint64                // how many records are no longer in flight
	cohort     cohort                // the oldest in-flight records
	replaced   error                 // why the client was last replaced
	failed     []*outbound           // failed records, to be resent
	failedKeys map[orderKey]struct{} // the ordering keys of the failed records
	holding    bool                  // Send blocks until all failed records have been resent
	records    context.Context       // for in-flight records; canceled when one fails, so that none overtakes it
	recall     context.CancelFunc    // cancels records
	refused    map[string]bool       // topics to purge from the client, which requests metadata for every topic it knows
	closed     bool                  // done is no longer called
}

// outbound is an in-flight message.
type outbound struct {
	message *bridge.Message
	record  *kgo.Record
	seq     uint64 // its position in send order
	cohort  uint64 // the current cohort's number when it was sent; it belongs to the next cohort
	done    func(error)
	err     error // why it failed
}

// orderKey identifies a sequence of records that Kafka keeps in order.
type orderKey struct{ topic, key string }

// New returns a Target, or an error naming the invalid option.
func New(o Options) (*Target, error) {
	options, err := o.client()
	if err != nil {
		return nil, fmt.Errorf("kafka: %w", err)
	}
	e, err := o.encoder()
	if err != nil {
		return nil, fmt.Errorf("kafka: %w", err)
	}
	t := &Target{
		options: options, brokers: slices.Clone(o.Brokers), tls: o.TLS.Clone(), encoder: e, maxMessage: cmp.Or(o.MaximumMessageSize, defaultMaximum), username: o.Username, createTopics: o.CreateTopics,
		linger: o.Linger, dials: dials{changed: make(chan struct{}, 1)}, failureWake: make(chan struct{}, 1), failedKeys: map[orderKey]struct{}{}, refused: map[string]bool{},
	}
	t.change.L = &t.mu
	return t, nil
}

// Open starts connecting.
func (t *Target) Open(link bridge.Link) error {
	t.link = link
	client, err := t.newClient()
	if err != nil {
		return fmt.Errorf("kafka: %w", err)
	}
	t.client.Store(client)
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.records, t.recall = context.WithCancel(t.ctx)
	t.running.Go(t.run)
	t.running.Go(t.watch)
	return nil
}

// Send sends a message. It blocks while many are in flight and, to preserve order, while failed records are
// being resent.
func (t *Target) Send(m *bridge.Message, done func(error)) {
	record, err := t.record(m)
	if err != nil {
		done(bridge.Malformed(fmt.Errorf("kafka: %w", err)))
		return
	}
	m.SetDestination(record.Topic)
	s := &outbound{message: m, record: record, done: done}
	t.mu.Lock()
	for t.holding && !t.closed {
		t.change.Wait()
	}
	closed, recalled, ctx := t.closed, m.Recalled(), t.records
	if !closed && !recalled {
		t.sent++
		s.seq = t.sent
		t.beginLocked(s)
		delete(t.refused, s.record.Topic) // do not purge a topic that has a record in flight
	}
	t.mu.Unlock()
	switch {
	case closed:
	case recalled:
		done(bridge.ErrRecalled)
	default:
		t.produce(ctx, s)
	}
}

// record builds the record for a message, or returns why Kafka would never accept it.
func (t *Target) record(m *bridge.Message) (*kgo.Record, error) {
	e := t.encoder
	if err := bridge.CheckPayload(m, e.topic, e.key, e.payload); err != nil {
		return nil, err
	}
	r := e.record(m)
	if !validTopic(r.Topic) {
		return nil, fmt.Errorf("invalid topic %.40q: a Kafka topic must be 1 to %d characters long and cannot be . or .. (length: %d)", r.Topic, maxTopicLength, len(r.Topic))
	}
	if size := recordSize(r); size > t.maxMessage {
		return nil, fmt.Errorf("the message of %d bytes exceeds maximum_message_size (%d)", size, t.maxMessage)
	}
	return r, nil
}

// recordSize estimates the size of a batch that contains only r.
func recordSize(r *kgo.Record) int {
	size := 70 + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += 2 + len(h.Key) + len(h.Value)
	}
	return size
}

func (t *Target) produce(ctx context.Context, s *outbound) {
	t.producing.RLock()
	defer t.producing.RUnlock()
	if t.ctx.Err() != nil {
		t.outcome(s, context.Canceled)
		return
	}
	t.client.Load().Produce(ctx, s.record, func(_ *kgo.Record, err error) { t.outcome(s, err) })
}

// outcome is called by the client for one record at a time, in order within a
// partition.
func (t *Target) outcome(s *outbound, err error) {
	err = t.classify(s, err)
	if t.holdForResend(s, err) {
		return
	}
	s.done(err)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finishLocked(s)
	if err != nil {
		t.refused[s.record.Topic] = true
	}
}

func (t *Target) beginLocked(s *outbound) {
	t.inflight++
	t.lastTopic = s.record.Topic
	s.cohort = t.cohort.number
}

func (t *Target) finishLocked(s *outbound) {
	if s.cohort < t.cohort.number {
		t.cohort.left--
	}
	t.inflight--
	t.finished++
	if t.inflight == 0 {
		t.change.Broadcast()
	}
}

// holdForResend queues a record for resending, and reports whether it did. This applies to a failed record,
// and to later records with the same key that Kafka has accepted meanwhile, so that they do not end up before
// it.
func (t *Target) holdForResend(s *outbound, err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		t.finishLocked(s)
		return true
	}
	if bridge.IsDeferred(err) || errors.Is(err, kerr.InvalidTopicException) || err == nil && len(t.failedKeys) == 0 {
		return false
	}
	at := orderKey{s.record.Topic, string(s.record.Key)}
	if err == nil {
		if _, behind := t.failedKeys[at]; !behind {
			return false
		}
	} else if s.record.Key != nil { // without a key there is no order
		t.failedKeys[at] = struct{}{}
	}
	s.err = err
	t.failed = append(t.failed, s)
	t.holding = true
	t.recall()
	t.finishLocked(s)
	wakeup.Signal(t.failureWake)
	return true
}

// classify marks the error of a record that the target does not resend.
func (t *Target) classify(s *outbound, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, kgo.ErrClientClosed) { // by replaceClient, or Close
		t.mu.Lock()
		defer t.mu.Unlock()
		return cmp.Or(t.replaced, err)
	}
	_, isFixed := t.encoder.topic.Constant() // then all messages fail, which is an outage
	switch {
	case errors.Is(err, kerr.InvalidTopicException):
		return bridge.Refuse(t.explain(s.record.Topic, err))
	case !isFixed && (errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.TopicAuthorizationFailed)):
		return bridge.Missing(t.explain(s.record.Topic, err))
	}
	return err
}

// Close flushes the in-flight records until ctx is done.
func (t *Target) Close(ctx context.Context) error {
	if t.client.Load() == nil {
		return nil
	}
	_ = t.client.Load().Flush(ctx) // what is left when ctx ends stays in the queue
	t.mu.Lock()
	t.closed = true
	t.change.Broadcast()
	t.mu.Unlock()
	t.cancel()
	t.running.Wait()
	t.producing.Lock()
	client := t.client.Load()
	t.producing.Unlock()
	client.Close() // fails all remaining records
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.inflight > 0 {
		t.change.Wait()
	}
	return nil
}

var _ bridge.Target = (*Target)(nil)
