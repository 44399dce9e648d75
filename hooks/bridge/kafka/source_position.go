package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/source"
	"github.com/linnetmq/linnet/mqtt"
)

// position holds a Reader's offsets. It is stored as the record kafka/SOURCE/NUMBER with the highest number.
// Each commit writes the next record and keeps the previous one, which applies again if that commit is rolled
// back.
type position struct {
	Number  uint64                    `json:"number"`
	Mark    string                    `json:"mark"`              // the route mark of its messages; see bridge.Marked
	Cluster string                    `json:"cluster,omitempty"` // Kafka's ID of the cluster that the offsets belong to
	Topics  map[string]*topicPosition `json:"topics"`

	prefix string // of the keys
}

type topicPosition struct {
	ID   string          `json:"id,omitempty"` // Kafka's ID, which changes if the topic is recreated
	Next map[int32]int64 `json:"next"`         // the next offset to read, by partition
}

func loadPosition(ctx context.Context, in *source.Intake) (*position, error) {
	notebook, err := in.Notebook(ctx)
	if err != nil {
		return nil, err
	}
	at := &position{Mark: "source:" + rand.Text()[:10], Topics: map[string]*topicPosition{}, prefix: "kafka/" + in.Name() + "/"}
	var last []byte
	err = notebook.Range(at.prefix, at.prefix+"\xff", func(_ string, value []byte) bool {
		last = slices.Clone(value)
		return true
	})
	if err == nil && last != nil {
		err = json.Unmarshal(last, at)
	}
	if err != nil {
		return nil, fmt.Errorf("read stored offsets: %w", err)
	}
	return at, nil
}

// records returns the writes that store the current position.
func (at *position) records() []mqtt.Note {
	key := func(number uint64) string { return fmt.Sprintf("%s%016x", at.prefix, number) }
	at.Number++
	text, _ := json.Marshal(at) // strings and numbers always have an encoding
	return []mqtt.Note{{Key: key(at.Number), Value: text}, {Key: key(at.Number - 2)}}
}

// begin assigns an offset to each partition in found, and stores the position if it has changed. Otherwise a
// crash would move the starting point of a source that reads only new records.
func (at *position) begin(ctx context.Context, in *source.Intake, found *metadata, o *ReaderOptions) error {
	before, _ := json.Marshal(at) // cannot fail; see records
	maps.DeleteFunc(at.Topics, func(name string, _ *topicPosition) bool { return !slices.Contains(o.Topics, name) })
	reset := at.setCluster(found)
	var losses []loss
	for name, topic := range found.topics {
		if !at.initOffsets(name, topic, o.Earliest) {
			return cmp.Or(found.err, fmt.Errorf("kafka: no offsets were returned for topic %s", name))
		}
		losses = append(losses, at.Topics[name].clamp(name, topic)...)
	}
	if after, _ := json.Marshal(at); !slices.Equal(before, after) {
		notebook, err := in.Notebook(ctx)
		if err == nil {
			err = notebook.Write(context.WithoutCancel(ctx), at.records()...) // wait for the write, so that it cannot land after a successor's
		}
		if err != nil {
			return err
		}
	}
	if reset != nil {
		in.Reset(reset)
	}
	for _, l := range losses {
		in.Lost(l.records, l.err)
	}
	return nil
}

// setCluster records the cluster ID. If the ID has changed, the topics are treated as seen for the first time
// rather than as recreated, since their old records are not new. It then returns an error that describes the
// reset.
func (at *position) setCluster(found *metadata) (reset error) {
	if at.Cluster != "" && found.cluster != "" && found.cluster != at.Cluster {
		maps.DeleteFunc(at.Topics, func(name string, t *topicPosition) bool {
			return t.ID == "" || found.topics[name] == nil || found.topics[name].id != t.ID
		})
		reset = fmt.Errorf(
			"kafka: the cluster ID changed from %s to %s, so the stored offsets do not apply; the source starts as if it were new", at.Cluster, found.cluster)
	}
	at.Cluster = cmp.Or(found.cluster, at.Cluster)
	return reset
}

// initOffsets assigns offsets to the partitions of a topic that have none. It reports false if Kafka has not
// supplied a required offset. Partitions created after the source first saw the topic are read from the
// beginning.
func (at *position) initOffsets(name string, topic *topicMetadata, earliest bool) bool {
	known := at.Topics[name]
	earliest = earliest || known != nil
	if known == nil || known.ID != "" && topic.id != "" && known.ID != topic.id {
		known = &topicPosition{Next: map[int32]int64{}}
		at.Topics[name] = known
	}
	if topic.id != "" {
		known.ID = topic.id
	}
	for partition, b := range topic.partitions {
		switch _, has := known.Next[partition]; {
		case has:
		case !b.known():
			return false
		case earliest:
			known.Next[partition] = b.first
		default:
			known.Next[partition] = b.end
		}
	}
	return true
}

// loss describes records that Kafka no longer has.
type loss struct {
	records int64
	err     error
}

// clamp limits the offsets to the range that Kafka has.
func (t *topicPosition) clamp(name string, topic *topicMetadata) (losses []loss) {
	for partition, b := range topic.partitions {
		switch next := t.Next[partition]; {
		case !b.known():
		case next < b.first:
			t.Next[partition] = b.first
			losses = append(losses, loss{b.first - next, fmt.Errorf(
				"kafka: topic %s, partition %d: offsets %d to %d were deleted before they were read; increase the topic's retention", name, partition, next, b.first-1)})
		case next > b.high:
			t.Next[partition] = b.end
			losses = append(losses, loss{0, fmt.Errorf(
				"kafka: topic %s, partition %d ends at offset %d but was read up to %d: Kafka has lost records; the source continues from the end of the partition", name, partition, b.high, next)})
		}
	}
	return losses
}

// offsets returns the start offset for each partition in found.
func (at *position) offsets(found *metadata) map[string]map[int32]kgo.Offset {
	all := map[string]map[int32]kgo.Offset{}
	for name, topic := range found.topics {
		for partition := range topic.partitions {
			if all[name] == nil {
				all[name] = map[int32]kgo.Offset{}
			}
			all[name][partition] = kgo.NoResetOffset().At(at.Topics[name].Next[partition])
		}
	}
	return all
}

// lag returns the number of records in found that have not been read.
func (at *position) lag(found *metadata) (n int64) {
	for name, topic := range found.topics {
		known := cmp.Or(at.Topics[name], &topicPosition{}) // it may have appeared while records were waiting
		for partition, b := range topic.partitions {
			n += max(0, b.end-known.Next[partition])
		}
	}
	return n
}
