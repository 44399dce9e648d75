package kafka

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/source"
	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/packets"
	"github.com/linnetmq/linnet/topics"
)

// readBatch holds the records that have been fetched but not yet handled.
type readBatch struct {
	read    []*kgo.Record
	offered []source.Record // the records that will become messages
	from    []*kgo.Record   // the Kafka record behind each element of offered
}

// batchOf builds a batch. It skips transaction markers, and records that this source has published itself and
// a bridge has sent back to Kafka.
func batchOf(in *source.Intake, at *position, read []*kgo.Record) *readBatch {
	b := &readBatch{read: read}
	for _, r := range read {
		if r.Attrs.IsControl() {
			continue
		}
		record := recordOf(r)
		if bridge.Passed(record.Properties.User, at.Mark) {
			in.Repeated()
			continue
		}
		record.Properties.User = bridge.Marked(record.Properties.User, at.Mark)
		b.offered, b.from = append(b.offered, record), append(b.from, r)
	}
	return b
}

// recordOf converts headers to properties, the reverse of what a Target does.
func recordOf(r *kgo.Record) source.Record {
	record := source.Record{Topic: r.Topic, Payload: r.Value, At: r.Timestamp, Values: []packets.UserProperty{
		{Key: "key", Value: string(r.Key)},
		{Key: "partition", Value: strconv.Itoa(int(r.Partition))},
		{Key: "offset", Value: strconv.FormatInt(r.Offset, 10)},
	}}
	p := &record.Properties
	for _, h := range r.Headers {
		value := string(h.Value)
		record.Values = append(record.Values, packets.UserProperty{Key: "header." + strings.ToLower(h.Key), Value: value})
		switch {
		case h.Key == "correlation_data":
			p.CorrelationData = h.Value
		case !isText(h.Key) || !isText(value):
		case h.Key == "content_type":
			p.ContentType = value
		case h.Key == "response_topic" && topics.ValidName(value) == nil:
			p.ResponseTopic = value
		default:
			if strings.EqualFold(h.Key, "content-type") && p.ContentType == "" { // as CloudEvents and Spring send it
				p.ContentType = value
			}
			p.User = append(p.User, packets.UserProperty{Key: h.Key, Value: value})
		}
	}
	return record
}

// isText reports whether a string can be sent to any MQTT client. Receivers may treat control characters and
// noncharacters as a malformed packet (MQTT 5.0, 1.5.4), and would be sent the same message again and again.
func isText(text string) bool {
	return len(text) <= math.MaxUint16 && utf8.ValidString(text) && !strings.ContainsFunc(text, func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Noncharacter_Code_Point)
	})
}

// publish publishes as many records as the broker accepts now, and stores the new position in the same
// commit. After a store error, the position in memory is ahead of the stored one.
func (b *readBatch) publish(ctx context.Context, in *source.Intake, at *position, waits func() bool) error {
	if len(b.offered) == 0 {
		b.advance(at, 0) // stored with the next message; until then, a restart only rereads these records
		return nil
	}
	n, err := in.Take(ctx, &source.Offer{Records: b.offered, Waits: waits, Notes: func(refusals []error) []mqtt.Note {
		for i, err := range refusals {
			if r := b.from[i]; err != nil {
				refusals[i] = fmt.Errorf("topic %s, partition %d, offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
		}
		b.advance(at, len(refusals))
		return at.records()
	}})
	b.offered, b.from = b.offered[n:], b.from[n:]
	return err
}

// advance moves the position past everything that was fetched before offered record n.
func (b *readBatch) advance(at *position, n int) {
	for len(b.read) > 0 && (n == len(b.from) || b.read[0] != b.from[n]) {
		r := b.read[0]
		at.Topics[r.Topic].Next[r.Partition], b.read = r.Offset+1, b.read[1:]
	}
}
