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

// position is how far a Reader has read. It is the note kafka/SOURCE/NUMBER with the highest
// number. Each commit writes the next one and keeps the previous one, which applies again if
// that commit is undone.
type position struct {
	Number  uint64                    `json:"number"`
	Mark    string                    `json:"mark"`              // of its messages, see bridge.Marked
	Cluster string                    `json:"cluster,omitempty"` // Kafka's ID of the cluster that the offsets belong to
	Topics  map[string]*topicPosition `json:"topics"`

	prefix string // of the keys
}

type topicPosition struct {
	ID   string          `json:"id,omitempty"` // Kafka's ID, which changes if the topic is recreated
	Next map[int32]int64 `json:"next"`         // by partition, the offset to be read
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
		return nil, fmt.Errorf("read how far the source has come: %w", err)
	}
	return at, nil
}

// notes returns those that store the position as it is now.
func (at *position) notes() []mqtt.Note {
	key := func(number uint64) string { return fmt.Sprintf("%s%016x", at.prefix, number) }
	at.Number++
	text, _ := json.Marshal(at) // texts and numbers always have an encoding
	return []mqtt.Note{{Key: key(at.Number), Value: text}, {Key: key(at.Number - 2)}}
}

// begin gives the position an offset for each partition that was found, and stores it if that changes
// anything: otherwise a crash would move "the next record that comes".
func (at *position) begin(ctx context.Context, in *source.Intake, found *survey, o *ReaderOptions) error {
	before, _ := json.Marshal(at) // as in notes
	maps.DeleteFunc(at.Topics, func(name string, _ *topicPosition) bool { return !slices.Contains(o.Topics, name) })
	reset := at.enter(found)
	var losses []loss
	for name, topic := range found.topics {
		if !at.meet(name, topic, o.Earliest) {
			return cmp.Or(found.trouble, fmt.Errorf("kafka: no offsets were returned for topic %s", name))
		}
		losses = append(losses, at.Topics[name].bound(name, topic)...)
	}
	if after, _ := json.Marshal(at); !slices.Equal(before, after) {
		notebook, err := in.Notebook(ctx)
		if err == nil {
			err = notebook.Write(context.WithoutCancel(ctx), at.notes()...) // it must not come after those of a successor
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

// enter notes the cluster. In another one than before, the source sees its topics for the first time: they
// were not recreated, and their old records are not new. The result then says so, and is nil otherwise.
func (at *position) enter(found *survey) (reset error) {
	if at.Cluster != "" && found.cluster != "" && found.cluster != at.Cluster {
		maps.DeleteFunc(at.Topics, func(name string, t *topicPosition) bool {
			return t.ID == "" || found.topics[name] == nil || found.topics[name].id != t.ID
		})
		reset = fmt.Errorf(
			"kafka: the cluster ID has changed from %s to %s, so the stored offsets do not apply: the source begins as a new one does", at.Cluster, found.cluster)
	}
	at.Cluster = cmp.Or(found.cluster, at.Cluster)
	return reset
}

// meet gives offsets to the partitions of a topic that have none. It reports false if Kafka has not
// supplied one that is needed. Partitions created after the source first saw the topic are read from
// its beginning.
func (at *position) meet(name string, topic *foundTopic, earliest bool) bool {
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

// loss is about records that Kafka does not have any more.
type loss struct {
	records int64
	err     error
}

// bound clamps the offsets to the range that Kafka has.
func (t *topicPosition) bound(name string, topic *foundTopic) (losses []loss) {
	for partition, b := range topic.partitions {
		switch next := t.Next[partition]; {
		case !b.known():
		case next < b.first:
			t.Next[partition] = b.first
			losses = append(losses, loss{b.first - next, fmt.Errorf(
				"kafka: topic %s, partition %d: offsets %d to %d were deleted before they were read: raise the topic's retention", name, partition, next, b.first-1)})
		case next > b.high:
			t.Next[partition] = b.end
			losses = append(losses, loss{0, fmt.Errorf(
				"kafka: topic %s, partition %d ends at offset %d, but was read up to %d: Kafka has lost records, and the source goes on at its end", name, partition, b.high, next)})
		}
	}
	return losses
}

// offsets are where to read the partitions that were found.
func (at *position) offsets(found *survey) map[string]map[int32]kgo.Offset {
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

// behind counts the records that were found and are not read.
func (at *position) behind(found *survey) (n int64) {
	for name, topic := range found.topics {
		known := cmp.Or(at.Topics[name], &topicPosition{}) // it may have appeared while records were waiting
		for partition, b := range topic.partitions {
			n += max(0, b.end-known.Next[partition])
		}
	}
	return n
}
