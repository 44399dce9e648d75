package kafka

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/internal/retry"
)

const (
	lookTimeout = 10 * time.Second
	upPause     = 10 * time.Second // between checks while Kafka is up
	downPause   = time.Second
	firstPause  = 100 * time.Millisecond // before records that came back are sent again; it doubles up to downPause
)

// run watches the connection and sends again what comes back. It is started by Open and
// ends with Close.
func (t *Target) run() {
	var finished uint64
	for t.ctx.Err() == nil {
		pause, news := upPause, t.dials.news
		t.forget()
		err := t.look()
		select {
		case <-news: // of what look has seen
		default:
		}
		if err == nil {
			finished, err = t.stuck(finished)
		}
		if err != nil {
			pause, news = downPause, nil
		}
		t.tell(err)
		timer := time.NewTimer(pause)
		select {
		case <-t.ctx.Done():
		case <-t.trouble:
			t.repair()
		case <-news:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// tell reports the connection state to the bridge: nil means that Kafka answers.
func (t *Target) tell(err error) {
	switch {
	case t.ctx.Err() != nil, errors.Is(err, kgo.ErrClientClosed): // the errors are due to shutdown, or to a new client
	case err == nil:
		t.link.Up()
	default:
		t.link.Down(err)
	}
}

// ping checks that some broker answers.
func (t *Target) ping() error {
	ctx, cancel := context.WithTimeout(t.ctx, lookTimeout)
	defer cancel()
	client := t.client.Load()
	err := client.Ping(ctx)
	if errors.Is(err, io.EOF) { // an idle connection had ended
		err = client.Ping(ctx)
	}
	return err
}

// look checks that Kafka is reachable and, if the topic is fixed, that it exists.
func (t *Target) look() error {
	if err := t.ping(); err != nil {
		return t.explain("", err)
	}
	name, fixed := t.encoder.topic.Constant()
	if !fixed {
		return nil
	}
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, topic)
	request.AllowAutoTopicCreation = t.createTopics
	ctx, cancel := context.WithTimeout(t.ctx, lookTimeout)
	defer cancel()
	answer, err := request.RequestWith(ctx, t.client.Load())
	if err != nil {
		return t.explain(name, err)
	}
	for i := range answer.Topics {
		err := kerr.ErrorForCode(answer.Topics[i].ErrorCode)
		if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.UnknownTopicOrPartition) && !t.createTopics {
			return t.explain(name, err) // other errors are temporary; if not, records come back with them
		}
	}
	return nil
}

// forget has the client forget the topics that Kafka has refused.
func (t *Target) forget() {
	t.mu.Lock()
	topics := slices.Collect(maps.Keys(t.refused))
	clear(t.refused)
	t.mu.Unlock()
	t.client.Load().PurgeTopicsFromProducing(topics...)
}

// stuck returns an error if messages are under way and none has arrived since the last
// check, although Kafka answers: then a broker that Kafka names is not reachable.
func (t *Target) stuck(before uint64) (uint64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.underWay == 0 || t.finished != before {
		return t.finished, nil
	}
	return before, t.dials.last()
}

// repair resends what came back, in order, until Kafka has all of it. Send waits
// meanwhile. An error about one record is reported for its whole batch, so the batch is
// bisected until that record is found.
func (t *Target) repair() {
	queue := t.returned()
	size, pauses := len(queue), retry.Pauses{First: firstPause, Longest: downPause}
	for len(queue) > 0 {
		size = min(size, len(queue))
		t.again(queue[:size])
		back := t.returned()
		if t.ctx.Err() != nil {
			return
		}
		queue = append(back, queue[size:]...)
		first := slices.IndexFunc(back, func(s *sending) bool { return s.err != nil && !errors.Is(s.err, context.Canceled) })
		switch {
		case len(back) == 0:
			t.tell(nil)
			size *= 2
		case first < 0: // all were recalled
		case !aboutRecord(back[first].err) && !unclear(back[first].err):
			t.tell(t.explain(back[first].record.Topic, back[first].err))
			pauses.Wait(t.ctx.Done())
		case size > 1:
			size /= 2
		case aboutRecord(back[0].err):
			t.giveUp(back[0], bridge.Refuse(t.explain(back[0].record.Topic, back[0].err)))
			queue = queue[1:]
		default:
			t.giveUp(back[0], bridge.Suspect(t.explain(back[0].record.Topic, back[0].err)))
			for _, s := range queue[1:] {
				t.giveUp(s, bridge.ErrRecalled)
			}
			queue = nil
		}
	}
	t.mu.Lock()
	t.holding = false
	t.change.Broadcast()
	t.mu.Unlock()
}

// giveUp leaves a record to the bridge.
func (t *Target) giveUp(s *sending, err error) {
	t.mu.Lock()
	closed := t.closed
	t.mu.Unlock()
	if !closed { // Close waits for run
		s.done(err)
	}
}

// returned waits until nothing is under way, and takes what came back.
func (t *Target) returned() []*sending {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.underWay > 0 && !t.closed {
		t.change.Wait()
	}
	back := t.back
	t.back = nil
	clear(t.lanes)
	t.recall()
	t.records, t.recall = context.WithCancel(t.ctx)
	slices.SortFunc(back, func(a, b *sending) int { return cmp.Compare(a.number, b.number) })
	return back
}

// again sends records that came back.
func (t *Target) again(queue []*sending) {
	t.mu.Lock()
	if t.closed {
		t.mu.Unlock()
		return
	}
	for _, s := range queue {
		t.beginLocked(s)
	}
	ctx := t.records
	t.mu.Unlock()
	for _, s := range queue {
		old := s.record
		s.record = &kgo.Record{Topic: old.Topic, Key: old.Key, Value: old.Value, Headers: old.Headers, Timestamp: old.Timestamp}
		t.produce(ctx, s)
	}
}

// aboutRecord reports whether an error indicates a record that Kafka will never take.
func aboutRecord(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) ||
		errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}

// ofSettings are errors that every record gets until somebody changes a setting, here or there.
var ofSettings = []*kerr.Error{
	kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism,
	kerr.IllegalSaslState, kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType,
}

// unclear reports whether an error may be due to a record as well as to Kafka. Package kerr marks
// temporary errors as retriable; CORRUPT_MESSAGE is among them, but may also mean that the topic
// refuses the record.
func unclear(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return !code.Retriable && !slices.Contains(ofSettings, code) || errors.Is(code, kerr.CorruptMessage)
	}
	return errors.Is(err, errHungUp)
}
