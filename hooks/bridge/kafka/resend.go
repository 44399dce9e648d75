package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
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
	checkTimeout      = 10 * time.Second
	upCheckInterval   = 10 * time.Second // between checks while Kafka is up
	downCheckInterval = time.Second
)

// run monitors the connection and resends failed records. It is started by Open and stopped by Close.
func (t *Target) run() {
	var finished uint64
	for t.ctx.Err() == nil {
		pause, changed := upCheckInterval, t.dials.changed
		t.purgeRefusedTopics()
		err := t.check()
		select {
		case <-changed: // caused by the check itself
		default:
		}
		if err == nil {
			finished, err = t.stuck(finished)
		}
		if err != nil {
			pause, changed = downCheckInterval, nil
		}
		t.reportState(err)
		timer := time.NewTimer(pause)
		select {
		case <-t.ctx.Done():
		case <-t.failureWake:
			t.resendFailed()
		case <-changed:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// reportState reports the connection state to the bridge; nil means that Kafka is reachable.
func (t *Target) reportState(err error) {
	if t.ctx.Err() == nil && !errors.Is(err, kgo.ErrClientClosed) { // otherwise the error is due to shutdown, or to a new client
		retry.Report(t.link, err)
	}
}

// ping checks that some broker answers.
func (t *Target) ping() error {
	ctx, cancel := context.WithTimeout(t.ctx, checkTimeout)
	defer cancel()
	client := t.client.Load()
	err := client.Ping(ctx)
	if errors.Is(err, io.EOF) { // an idle connection had been closed
		err = client.Ping(ctx)
	}
	return err
}

// check verifies that Kafka is reachable and that the user may write. If the topic is fixed, it must exist.
func (t *Target) check() error {
	if err := t.ping(); err != nil {
		return t.explain("", err)
	}
	name, fixed := t.encoder.topic.Constant()
	if !fixed {
		return t.checkProducer()
	}
	topic, err := t.describe(name)
	if err != nil {
		return t.explain(name, err)
	}
	if err = kerr.ErrorForCode(topic.ErrorCode); err == nil && lacksWrite(topic.AuthorizedOperations) {
		err = kerr.TopicAuthorizationFailed
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.UnknownTopicOrPartition) && !t.createTopics {
		return t.explain(name, err) // other errors are temporary, or will surface as failed records
	}
	return nil
}

// describe requests a topic's metadata.
func (t *Target) describe(name string) (topic kmsg.MetadataResponseTopic, err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	request.AllowAutoTopicCreation, request.IncludeTopicAuthorizedOperations = t.createTopics, true
	ctx, cancel := context.WithTimeout(t.ctx, checkTimeout)
	defer cancel()
	response, err := request.RequestWith(ctx, t.client.Load())
	if err == nil && len(response.Topics) > 0 {
		topic = response.Topics[0]
	}
	return topic, err
}

// lacksWrite reports whether a topic's authorized operations (KIP-430) exclude Write. Whoever sees a topic may describe
// it, so a service that leaves out Describe does not report them.
func lacksWrite(operations int32) bool {
	return operations > 0 && operations&(1<<kmsg.ACLOperationDescribe) != 0 && operations&(1<<kmsg.ACLOperationWrite) == 0
}

// checkProducer verifies that the user may write to some topic, since Kafka gives no producer ID to others (KIP-679). Each
// success uses up an ID, so it is not repeated.
func (t *Target) checkProducer() error {
	if t.mayProduce {
		return nil
	}
	ctx, cancel := context.WithTimeout(t.ctx, checkTimeout)
	defer cancel()
	response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, t.client.Load())
	if err == nil && response.ErrorCode == kerr.ClusterAuthorizationFailed.Code {
		return t.explain("", kerr.ClusterAuthorizationFailed)
	}
	t.mayProduce = true // other errors are temporary, or will surface as failed records
	return nil
}

// purgeRefusedTopics removes the topics that Kafka has rejected from the client.
func (t *Target) purgeRefusedTopics() {
	t.mu.Lock()
	topics := slices.Collect(maps.Keys(t.refused))
	clear(t.refused)
	t.mu.Unlock()
	t.client.Load().PurgeTopicsFromProducing(topics...)
}

// stuck returns an error if records are in flight and none has finished since the last check, although Kafka
// responds. An advertised broker is then unreachable, or replicas are missing. The client reports neither, because it
// never gives up on a record that may have been stored.
func (t *Target) stuck(before uint64) (uint64, error) {
	t.mu.Lock()
	finished, isWaiting, topic := t.finished, t.inflight > 0, t.lastTopic
	t.mu.Unlock()
	if !isWaiting || finished != before {
		return finished, nil
	}
	if err := t.dials.last(); err != nil {
		return before, err
	}
	found, _ := t.describe(topic) // check reports the error
	for i := range found.Partitions {
		if p := &found.Partitions[i]; p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
			return before, fmt.Errorf("kafka: records are not acknowledged, and fewer replicas are in sync than partition %d of topic %q has; check the Kafka brokers", p.Partition, topic)
		}
	}
	return before, nil
}

// resendFailed resends the failed records, in order, until Kafka has all of them. Send blocks meanwhile. An
// error caused by one record is reported for its whole batch, so the batch is bisected until that record is
// found.
func (t *Target) resendFailed() {
	queue := t.takeFailed()
	size, recovery := len(queue), retry.Recovery{Report: t.reportState, Discard: func() { t.replaceClient(nil) }} // it has no records
	for len(queue) > 0 {
		size = min(size, len(queue))
		t.resend(queue[:size])
		back := t.takeFailed()
		if t.ctx.Err() != nil {
			return
		}
		queue = append(back, queue[size:]...)
		first := slices.IndexFunc(back, func(s *outbound) bool { return s.err != nil && !errors.Is(s.err, context.Canceled) })
		switch {
		case len(back) == 0:
			t.reportState(nil)
			size *= 2
		case first < 0: // all were recalled
		case !isRecordError(back[first].err) && !isAmbiguous(back[first].err):
			recovery.Failed(t.ctx.Done(), t.explain(back[first].record.Topic, back[first].err))
		case size > 1:
			size /= 2
		case isRecordError(back[0].err):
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

// giveUp returns a record to the bridge with an error.
func (t *Target) giveUp(s *outbound, err error) {
	t.mu.Lock()
	closed := t.closed
	t.mu.Unlock()
	if !closed { // Close waits for run
		s.done(err)
	}
}

// takeFailed waits until nothing is in flight, and returns the failed records in order.
func (t *Target) takeFailed() []*outbound {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.inflight > 0 && !t.closed {
		t.change.Wait()
	}
	back := t.failed
	t.failed = nil
	clear(t.failedKeys)
	t.recall()
	t.records, t.recall = context.WithCancel(t.ctx)
	slices.SortFunc(back, func(a, b *outbound) int { return cmp.Compare(a.seq, b.seq) })
	return back
}

// resend produces failed records again.
func (t *Target) resend(queue []*outbound) {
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

// isRecordError reports whether an error means that Kafka will never accept the record.
func isRecordError(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) ||
		errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}

// configErrors are errors that every record gets until a setting is changed, here or in Kafka.
var configErrors = []*kerr.Error{
	kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism,
	kerr.IllegalSaslState, kerr.UnsupportedVersion, kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType,
}

// isAmbiguous reports whether an error could be caused by either the record or Kafka. Package kerr marks
// temporary errors as retriable; CORRUPT_MESSAGE is among them, but may also mean that the topic rejects the
// record.
func isAmbiguous(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return !code.Retriable && !slices.Contains(configErrors, code) || errors.Is(code, kerr.CorruptMessage)
	}
	return errors.Is(err, errHungUp)
}
