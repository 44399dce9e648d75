package kafka

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// survey is what Kafka says of a Reader's topics.
type survey struct {
	cluster string                 // its ID, "" if Kafka reports none
	topics  map[string]*foundTopic // one that does not exist has no partitions; one that Kafka says nothing of is missing
	trouble error                  // the first thing that is wrong with one of them
}

type foundTopic struct {
	id         string // "" if Kafka is older than 2.8
	partitions map[int32]*bounds
}

// bounds are offsets of a partition: of its first record, after the last committed one, and after the
// very last. -1 means unknown.
type bounds struct{ first, end, high int64 }

func (b *bounds) known() bool { return min(b.first, b.end, b.high) >= 0 }

// survey asks Kafka. An error means that it does not answer at all.
func (r *Reader) survey(ctx context.Context, client *kgo.Client) (*survey, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*surveyPause)
	defer cancel()
	if err := client.Ping(ctx); err != nil && client.Ping(ctx) != nil { // it fails at once, and with the reason; the first may meet an idle connection
		return nil, r.explain("", err)
	}
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range r.options.Topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	answer, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, r.explain("", err)
	}
	s := &survey{topics: map[string]*foundTopic{}}
	if answer.ClusterID != nil {
		s.cluster = *answer.ClusterID
	}
	for i := range answer.Topics {
		if t := &answer.Topics[i]; t.Topic != nil {
			s.note(r, *t.Topic, s.add(t))
		}
	}
	const earliest, latest, uncommitted, committed = -2, -1, 0, 1 // of ListOffsets in Kafka's protocol guide
	s.list(ctx, r, client, earliest, uncommitted, func(b *bounds, offset int64) { b.first = offset })
	s.list(ctx, r, client, latest, committed, func(b *bounds, offset int64) { b.end = offset })
	s.list(ctx, r, client, latest, uncommitted, func(b *bounds, offset int64) { b.high = offset })
	return s, nil
}

func (s *survey) add(t *kmsg.MetadataResponseTopic) error {
	err := kerr.ErrorForCode(t.ErrorCode)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	topic := &foundTopic{partitions: map[int32]*bounds{}}
	if t.TopicID != [16]byte{} {
		topic.id = hex.EncodeToString(t.TopicID[:])
	}
	for i := range t.Partitions {
		topic.partitions[t.Partitions[i].Partition] = &bounds{-1, -1, -1}
	}
	s.topics[*t.Topic] = topic
	return err
}

func (s *survey) note(r *Reader, topic string, err error) {
	if err != nil {
		s.trouble = cmp.Or(s.trouble, r.explain(topic, err))
	}
}

// list asks for one offset of each partition.
func (s *survey) list(ctx context.Context, r *Reader, client *kgo.Client, which int64, isolation int8, set func(*bounds, int64)) {
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = isolation
	for name, topic := range s.topics {
		asked := kmsg.ListOffsetsRequestTopic{Topic: name}
		for partition := range topic.partitions {
			asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: which, MaxNumOffsets: 1})
		}
		if len(asked.Partitions) > 0 {
			request.Topics = append(request.Topics, asked)
		}
	}
	if len(request.Topics) == 0 {
		return
	}
	for _, shard := range client.RequestSharded(ctx, request) {
		answer, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if s.note(r, "", shard.Err); !ok || shard.Err != nil {
			continue
		}
		for _, t := range answer.Topics {
			for _, p := range t.Partitions {
				err := kerr.ErrorForCode(p.ErrorCode)
				if s.note(r, t.Topic, err); err == nil && s.has(t.Topic, p.Partition) {
					set(s.topics[t.Topic].partitions[p.Partition], p.Offset)
				}
			}
		}
	}
}

func (s *survey) has(topic string, partition int32) bool {
	return s.topics[topic] != nil && s.topics[topic].partitions[partition] != nil
}

// exceeds reports whether s has a topic or a partition that an earlier survey lacked, or is of another cluster.
func (s *survey) exceeds(earlier *survey) bool {
	if s.cluster != "" && s.cluster != earlier.cluster {
		return true
	}
	for name, topic := range s.topics {
		before := earlier.topics[name]
		if before == nil || len(topic.partitions) > len(before.partitions) || topic.id != "" && topic.id != before.id {
			return true
		}
	}
	return false
}
