package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
)

// Target forwards messages to Kafka. Make one with New. done must not call Send, which
// may wait for it.
type Target struct {
	options      []kgo.Opt
	encoder      *encoder
	maxMessage   int
	username     string
	createTopics bool
	linger       time.Duration

	link      bridge.Link
	client    atomic.Pointer[kgo.Client]
	dials     dials
	ctx       context.Context // of run and watch; ends with Close
	cancel    context.CancelFunc
	running   sync.WaitGroup
	producing sync.RWMutex  // is read-locked while a record is given to the client, which forgets those that come after its end
	trouble   chan struct{} // has a value when something came back; cap 1, as run takes all at once

	mu       sync.Mutex
	change   sync.Cond // signals changes to the fields below
	sent     uint64
	underWay int
	finished uint64             // how many are no longer under way
	cohort   cohort             // the oldest of those under way
	replaced error              // why the client was last replaced
	back     []*sending         // what Kafka did not take, to be sent again
	lanes    map[lane]struct{}  // theirs
	holding  bool               // Send waits until all that came back is there
	records  context.Context    // of what is under way; ends when one comes back, so that none gets there before it
	recall   context.CancelFunc // ends records
	refused  map[string]bool    // topics that the client is to forget: it asks Kafka for all it knows each time
	closed   bool               // done is no longer called
}

// sending is a message on its way.
type sending struct {
	record *kgo.Record
	number uint64 // they are counted
	cohort uint64 // the number of the cohort when it got under way; it belongs to the next
	done   func(error)
	err    error // why it came back
}

// lane is where Kafka keeps records in order.
type lane struct{ topic, key string }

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
		options: options, encoder: e, maxMessage: cmp.Or(o.MaximumMessageSize, defaultMaximum), username: o.Username, createTopics: o.CreateTopics,
		linger: o.Linger, dials: dials{news: make(chan struct{}, 1)}, trouble: make(chan struct{}, 1), lanes: map[lane]struct{}{}, refused: map[string]bool{},
	}
	t.change.L = &t.mu
	return t, nil
}

// Open begins to connect.
func (t *Target) Open(link bridge.Link) error {
	client, err := t.newClient()
	if err != nil {
		return fmt.Errorf("kafka: %w", err)
	}
	t.client.Store(client)
	t.link = link
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.records, t.recall = context.WithCancel(t.ctx)
	t.running.Go(t.run)
	t.running.Go(t.watch)
	return nil
}

// Send sends a message. It blocks while many are in flight and, to preserve order,
// while those that Kafka did not take are being resent.
func (t *Target) Send(m *bridge.Message, done func(error)) {
	record, err := t.record(m)
	if err != nil {
		done(bridge.Malformed(fmt.Errorf("kafka: %w", err)))
		return
	}
	s := &sending{record: record, done: done}
	t.mu.Lock()
	for t.holding && !t.closed {
		t.change.Wait()
	}
	closed, recalled, ctx := t.closed, m.Recalled(), t.records
	if !closed && !recalled {
		t.sent++
		s.number = t.sent
		t.beginLocked(s)
		delete(t.refused, s.record.Topic) // not while a record waits for it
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

// record builds the record for a message, or says why Kafka would never take it.
func (t *Target) record(m *bridge.Message) (*kgo.Record, error) {
	e := t.encoder
	if err := bridge.CheckPayload(m, e.topic, e.key, e.payload); err != nil {
		return nil, err
	}
	r := e.record(m)
	if !validTopic(r.Topic) {
		return nil, fmt.Errorf("topic %.40q: Kafka takes names of 1 to %d characters, but not . and ..; this has %d", r.Topic, maxTopicLength, len(r.Topic))
	}
	if size := recordSize(r); size > t.maxMessage {
		return nil, fmt.Errorf("the message has %d bytes, more than maximum_message_size, %d", size, t.maxMessage)
	}
	return r, nil
}

// recordSize is about what a record takes in a batch of its own.
func recordSize(r *kgo.Record) int {
	size := 70 + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += 2 + len(h.Key) + len(h.Value)
	}
	return size
}

func (t *Target) produce(ctx context.Context, s *sending) {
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
func (t *Target) outcome(s *sending, err error) {
	err = t.judge(s, err)
	if t.keep(s, err) {
		return
	}
	s.done(bridge.Refuse(err))
	t.mu.Lock()
	defer t.mu.Unlock()
	t.finishLocked(s)
	if err != nil {
		t.refused[s.record.Topic] = true
	}
}

func (t *Target) beginLocked(s *sending) {
	t.underWay++
	s.cohort = t.cohort.number
}

func (t *Target) finishLocked(s *sending) {
	if s.cohort < t.cohort.number {
		t.cohort.left--
	}
	t.underWay--
	t.finished++
	if t.underWay == 0 {
		t.change.Broadcast()
	}
}

// keep puts a record aside that is to be sent again: one that Kafka did not take, and
// those of the same key which it took meanwhile, so that they do not end before it.
func (t *Target) keep(s *sending, err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		t.finishLocked(s)
		return true
	}
	if _, final := errors.AsType[*refusal](err); final || err == nil && len(t.lanes) == 0 {
		return false
	}
	at := lane{s.record.Topic, string(s.record.Key)}
	if err == nil {
		if _, behind := t.lanes[at]; !behind {
			return false
		}
	} else if s.record.Key != nil { // without a key there is no order
		t.lanes[at] = struct{}{}
	}
	s.err = err
	t.back = append(t.back, s)
	t.holding = true
	t.recall()
	t.finishLocked(s)
	select {
	case t.trouble <- struct{}{}:
	default:
	}
	return true
}

// refusal is the error for a record that will never be taken.
type refusal struct{ error }

func (r *refusal) Unwrap() error { return r.error }

// judge turns a permanent error into a refusal. A missing topic counts as one only if its
// name comes from the message: otherwise any client could hold up all others.
func (t *Target) judge(s *sending, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, kgo.ErrClientClosed) { // by replaceClient, or Close
		t.mu.Lock()
		defer t.mu.Unlock()
		return cmp.Or(t.replaced, err)
	}
	missing := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.TopicAuthorizationFailed)
	if errors.Is(err, kerr.InvalidTopicException) || missing && !t.encoder.fixedTopic() {
		return &refusal{t.explain(s.record.Topic, err)}
	}
	return err
}

// Close sends what is under way until ctx ends.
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
	client.Close() // all records come back
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.underWay > 0 {
		t.change.Wait()
	}
	return nil
}

var _ bridge.Target = (*Target)(nil)
