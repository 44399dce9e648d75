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

// metadata describes a Reader's topics, as reported by Kafka.
type metadata struct {
	cluster string                    // its ID, "" if Kafka reports none
	topics  map[string]*topicMetadata // a nonexistent topic has no partitions; one that Kafka did not report is absent
	err     error                     // the first error for any topic
}

type topicMetadata struct {
	id         string // "" if Kafka is older than 2.8
	partitions map[int32]*bounds
}

// bounds holds a partition's log start offset, last stable offset and high watermark. -1 means unknown.
type bounds struct{ first, end, high int64 }

func (b *bounds) known() bool { return min(b.first, b.end, b.high) >= 0 }

// fetchMetadata queries the topics' partitions and offsets. An error means that Kafka is unreachable.
func (r *Reader) fetchMetadata(ctx context.Context, client *kgo.Client) (*metadata, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*metadataInterval)
	defer cancel()
	if err := client.Ping(ctx); err != nil && client.Ping(ctx) != nil { // Ping fails fast and with the reason; the first call may hit a stale idle connection
		return nil, r.explain("", err)
	}
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range r.options.Topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, r.explain("", err)
	}
	s := &metadata{topics: map[string]*topicMetadata{}}
	if response.ClusterID != nil {
		s.cluster = *response.ClusterID
	}
	for i := range response.Topics {
		if t := &response.Topics[i]; t.Topic != nil {
			s.recordError(r, *t.Topic, s.add(t))
		}
	}
	const earliest, latest, uncommitted, committed = -2, -1, 0, 1 // of ListOffsets in Kafka's protocol guide
	s.list(ctx, r, client, earliest, uncommitted, func(b *bounds, offset int64) { b.first = offset })
	s.list(ctx, r, client, latest, committed, func(b *bounds, offset int64) { b.end = offset })
	s.list(ctx, r, client, latest, uncommitted, func(b *bounds, offset int64) { b.high = offset })
	return s, nil
}

func (s *metadata) add(t *kmsg.MetadataResponseTopic) error {
	err := kerr.ErrorForCode(t.ErrorCode)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	topic := &topicMetadata{partitions: map[int32]*bounds{}}
	if t.TopicID != [16]byte{} {
		topic.id = hex.EncodeToString(t.TopicID[:])
	}
	for i := range t.Partitions {
		topic.partitions[t.Partitions[i].Partition] = &bounds{-1, -1, -1}
	}
	s.topics[*t.Topic] = topic
	return err
}

func (s *metadata) recordError(r *Reader, topic string, err error) {
	if err != nil {
		s.err = cmp.Or(s.err, r.explain(topic, err))
	}
}

// list requests one kind of offset for each partition.
func (s *metadata) list(ctx context.Context, r *Reader, client *kgo.Client, which int64, isolation int8, set func(*bounds, int64)) {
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
		response, ok := shard.Resp.(*kmsg.ListOffsetsResponse)
		if s.recordError(r, "", shard.Err); !ok || shard.Err != nil {
			continue
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				err := kerr.ErrorForCode(p.ErrorCode)
				if s.recordError(r, t.Topic, err); err == nil && s.has(t.Topic, p.Partition) {
					set(s.topics[t.Topic].partitions[p.Partition], p.Offset)
				}
			}
		}
	}
}

func (s *metadata) has(topic string, partition int32) bool {
	return s.topics[topic] != nil && s.topics[topic].partitions[partition] != nil
}

// exceeds reports whether s has a topic or partition that earlier lacked, or describes another cluster.
func (s *metadata) exceeds(earlier *metadata) bool {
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
