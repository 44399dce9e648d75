package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
	"github.com/linnetmq/linnet/packets"
)

// cluster starts a Kafka of three brokers with a topic "mqtt" of four partitions.
func cluster(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(3), kfake.SeedTopics(4, "mqtt")}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// open makes a target to the cluster and its topic "mqtt", if o names no others.
func open(t *testing.T, c *kfake.Cluster, o kafka.Options) (*kafka.Target, *bridgetest.Link) {
	t.Helper()
	if o.Brokers == nil {
		o.Brokers = c.ListenAddrs()
	}
	if o.Topic == "" {
		o.Topic = "mqtt"
	}
	target, err := kafka.New(o)
	if err != nil {
		t.Fatal(err)
	}
	return target, bridgetest.Open(t, target)
}

// impatient is a test whose context ends early.
type impatient struct {
	testing.TB
	context func() context.Context
}

func (i impatient) Context() context.Context { return i.context() }

// send sends messages that Kafka is to take, in a time that lets the target replace a stalled client.
func send(t *testing.T, target bridge.Target, messages ...*bridge.Message) {
	t.Helper()
	ctx, cancel := context.WithTimeoutCause(t.Context(), 4*time.Minute, errors.New("messages are not done after four minutes"))
	defer cancel()
	for i, err := range bridgetest.Send(impatient{t, func() context.Context { return ctx }}, target, messages...) {
		if err != nil {
			t.Errorf("message %d: %v", i, err)
		}
	}
}

// read reads n records or more of a topic.
func read(t *testing.T, c *kfake.Cluster, topic string, n int, opts ...kgo.Opt) []*kgo.Record {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.ListenAddrs()...), kgo.ConsumeTopics(topic), kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var records []*kgo.Record
	for len(records) < n {
		fetches := client.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d records: %v", len(records), err)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

func published(client, payload string) *bridge.Message {
	return bridgetest.Published(client, "site/1", payload)
}

func describe(r *kgo.Record) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s %s", r.Topic, r.Key, r.Value)
	for _, h := range r.Headers {
		fmt.Fprintf(&b, "|%s=%s", h.Key, h.Value)
	}
	return b.String()
}

// TestRecords has what Kafka gets of a message, by the options.
func TestRecords(t *testing.T) {
	t.Parallel()
	c := cluster(t, kfake.AllowAutoTopicCreation())
	rich := published("pump", "on")
	rich.Retain, rich.QoS = true, 2
	rich.Properties = packets.Properties{
		ContentType: "text/plain", ResponseTopic: "r", CorrelationData: []byte("c"),
		User: []packets.UserProperty{{Key: "traceparent", Value: "00-1"}, {Key: "username", Value: "root"}},
	}
	gone := &bridge.Message{Event: bridge.Disconnected, At: bridgetest.At, ClientID: "pump", Details: &bridge.Details{Reason: "EOF"}}
	came := &bridge.Message{
		Event: bridge.Connected, At: bridgetest.At, ClientID: "pump", Username: "ann",
		Details: &bridge.Details{Remote: "10.0.0.1:4", Listener: "tcp", Version: packets.V5, CleanStart: true},
	}
	subscribed := &bridge.Message{Event: bridge.Subscribed, At: bridgetest.At, ClientID: "pump", Details: &bridge.Details{Filters: []string{"a/#"}}}
	for i, tt := range []struct {
		options kafka.Options
		message *bridge.Message
		want    string // after the topic
	}{
		{
			kafka.Options{},
			rich,
			"pump on|topic=site/1|qos=2|retain=true|client_id=pump|username=ann|at=2026-01-31T12:00:00.005Z|content_type=text/plain|response_topic=r|correlation_data=c|traceparent=00-1|user.username=root",
		},
		{kafka.Options{}, gone, `pump {"event":"disconnected","at":"2026-01-31T12:00:00.005Z","client_id":"pump","reason":"EOF"}|event=disconnected|client_id=pump|at=2026-01-31T12:00:00.005Z`},
		{kafka.Options{Format: kafka.JSON, Compression: "zstd"}, published("", "\xff"), ` {"event":"published","at":"2026-01-31T12:00:00.005Z","client_id":"","username":"ann","topic":"site/1","qos":1,"payload_base64":"/w=="}|topic=site/1|qos=1|retain=false|username=ann|at=2026-01-31T12:00:00.005Z`},
		{kafka.Options{Key: "${topic[1]}", Payload: `{"p":${payload}}`, Compression: "none"}, published("", "on"), `1 {"p":"on"}|topic=site/1|qos=1|retain=false|username=ann|at=2026-01-31T12:00:00.005Z`},
		{kafka.Options{Format: kafka.Comqtt}, published("pump", "on"), `pump {"action":"publish","clientid":"pump","username":"ann","topics":["site/1"],"payload":"b24=","ts":1769860800}`},
		{kafka.Options{Format: kafka.Comqtt}, came, `pump {"action":"connect","clientid":"pump","username":"ann","remote":"10.0.0.1:4","listener":"tcp","protocolVersion":5,"clean":true,"ts":1769860800}`},
		{kafka.Options{Format: kafka.Comqtt}, gone, `pump {"action":"disconnect","clientid":"pump","username":"","payload":"RU9G","ts":1769860800}`},
		{kafka.Options{Format: kafka.Comqtt}, subscribed, `pump {"action":"subscribe","clientid":"pump","username":"","topics":["a/#"],"ts":1769860800}`},
	} {
		tt.options.Topic, tt.options.CreateTopics = fmt.Sprintf("t%d-${topic}", i), true
		target, _ := open(t, c, tt.options)
		send(t, target, tt.message)
		name := fmt.Sprintf("t%d-%s", i, strings.ReplaceAll(tt.message.Topic, "/", ".")) //arch:ok Kafka has no levels
		if got := describe(read(t, c, name, 1)[0]); got != name+" "+tt.want {
			t.Errorf("%d\nhave %s\nwant %s %s", i, got, name, tt.want)
		}
	}
}

// TestOrderUnderFaults holds the records of each device in their order while brokers cut
// connections, refuse, answer late and lose their partitions. The client tells of a refusal
// a moment later, in which the next record may get there; it comes again in its turn.
func TestOrderUnderFaults(t *testing.T) {
	t.Parallel()
	const devices, each = 20, 200
	c := cluster(t)
	target, link := open(t, c, kafka.Options{Linger: time.Millisecond})
	link.AwaitUp(t)
	produce := []kmsg.Key{kmsg.Produce}
	requests := 0
	c.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		requests++
		switch {
		case requests%7 == 0:
			return nil, net.ErrClosed, true
		case requests%11 == 0:
			c.Fault(kfake.Fault{Keys: produce, Err: kerr.NotEnoughReplicas})
		case requests%13 == 0:
			c.Fault(kfake.Fault{Keys: produce, Err: kerr.RequestTimedOut}) // it has the records
		case requests%17 == 0:
			c.Fault(kfake.Fault{Keys: produce, Err: kerr.TopicAuthorizationFailed}) // they come back
		}
		return nil, nil, false
	})
	var messages []*bridge.Message
	for i := range each {
		for d := range devices {
			messages = append(messages, published(fmt.Sprint("device", d), fmt.Sprint(i+1)))
		}
		if i%20 == 0 {
			send(t, target, messages...)
			messages = nil
			c.ShufflePartitionLeaders()
		}
	}
	send(t, target, messages...)
	written := 0 // a record may be there twice, if Kafka had it but answered that it had not
	for _, p := range c.PartitionInfos("mqtt") {
		written += int(p.HighWatermark)
	}
	last := map[string]int{} // where the last copy of a record is
	for i, r := range read(t, c, "mqtt", written) {
		last[string(r.Key)+" "+string(r.Value)] = i + 1
	}
	for d := range devices {
		before := 0
		for n := range each {
			at := last[fmt.Sprintf("device%d %d", d, n+1)]
			if at <= before {
				t.Fatalf("device%d: record %d is at %d, the one before it at %d", d, n+1, at, before)
			}
			before = at
		}
	}
}
