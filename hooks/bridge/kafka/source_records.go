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

// readBatch is what was read and is not dealt with yet.
type readBatch struct {
	read    []*kgo.Record
	offered []source.Record // those of read that are to be messages
	from    []*kgo.Record   // what each of them was
}

// batchOf leaves out the markers of transactions, and what this source has published itself and a
// bridge has brought back to Kafka.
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

// take publishes as much as the broker takes now, and stores the position after it in the same
// commit. After an error of the store the position is ahead of the stored one.
func (b *readBatch) take(ctx context.Context, in *source.Intake, at *position, waits func() bool) error {
	if len(b.offered) == 0 {
		b.pass(at, 0) // it is stored with the next message; until then these are only read again
		return nil
	}
	n, err := in.Take(ctx, &source.Offer{Records: b.offered, Waits: waits, Notes: func(refusals []error) []mqtt.Note {
		for i, err := range refusals {
			if r := b.from[i]; err != nil {
				refusals[i] = fmt.Errorf("topic %s, partition %d, offset %d: %w", r.Topic, r.Partition, r.Offset, err)
			}
		}
		b.pass(at, len(refusals))
		return at.notes()
	}})
	b.offered, b.from = b.offered[n:], b.from[n:]
	return err
}

// pass moves the position past all that was read before the offered record n.
func (b *readBatch) pass(at *position, n int) {
	for len(b.read) > 0 && (n == len(b.from) || b.read[0] != b.from[n]) {
		r := b.read[0]
		at.Topics[r.Topic].Next[r.Partition], b.read = r.Offset+1, b.read[1:]
	}
}
