package kafka_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/linnetmq/linnet/hooks/bridge"
	"github.com/linnetmq/linnet/hooks/bridge/bridgetest"
	"github.com/linnetmq/linnet/hooks/bridge/kafka"
	"github.com/linnetmq/linnet/test/testport"
)

// sendLater sends messages while Kafka cannot take them; the function returned waits
// until it has them.
func sendLater(t *testing.T, target bridge.Target, messages ...*bridge.Message) func() {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		send(t, target, messages...)
	}()
	return func() { <-done }
}

func numbered(n int) (all []*bridge.Message) {
	for i := range n {
		all = append(all, published("pump", fmt.Sprint(i)))
	}
	return all
}

func wantNumbered(t *testing.T, c *kfake.Cluster, topic string, n int) {
	t.Helper()
	for i, r := range read(t, c, topic, n) {
		if string(r.Value) != fmt.Sprint(i) {
			t.Fatalf("record %d is %s", i, r.Value)
		}
	}
}

// TestKafkaDown begins without Kafka, and restarts it.
func TestKafkaDown(t *testing.T) {
	t.Parallel()
	dir, number := t.TempDir(), testport.Number(t)
	first := cluster(t, kfake.NumBrokers(1), kfake.DataDir(dir), kfake.Ports(number))
	address := first.ListenAddrs()[0]
	first.Close()

	target, link := open(t, nil, kafka.Options{Brokers: []string{address}})
	link.AwaitDown(t, "kafka: ", address, "refused")
	wait := sendLater(t, target, numbered(10)...)
	second := cluster(t, kfake.DataDir(dir), kfake.NumBrokers(1), kfake.Ports(number))
	wait()
	link.AwaitUp(t)
	second.Close()
	wait = sendLater(t, target, numbered(20)[10:]...)
	link.AwaitDown(t, "refused")
	third := cluster(t, kfake.DataDir(dir), kfake.NumBrokers(1), kfake.Ports(number))
	wait()
	wantNumbered(t, third, "mqtt", 20)
}

func TestMissingTopic(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	target, link := open(t, c, kafka.Options{Topic: "later"})
	link.AwaitDown(t, `topic "later" does not exist; create it, or set create_topics`)
	wait := sendLater(t, target, numbered(10)...)
	if err := c.CreateTopic("later", 1, nil); err != nil {
		t.Fatal(err)
	}
	wait()
	link.AwaitUp(t)
	wantNumbered(t, c, "later", 10)
}

// TestClientNamesMissingTopic has a topic that depends on the message: one that names a
// topic which is not there is dropped, and holds up no other.
func TestClientNamesMissingTopic(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	target, link := open(t, c, kafka.Options{Topic: "${topic}"})
	link.AwaitUp(t)
	good, bad := published("pump", "0"), published("rogue", "x")
	good.Topic, bad.Topic = "mqtt", "no/such"
	errs := bridgetest.Send(t, target, bad, good)
	if errs[1] != nil || errs[0] == nil || !strings.Contains(errs[0].Error(), `topic "no.such" does not exist`) {
		t.Errorf("%v", errs)
	}
}

// TestLateTopic has a Kafka that makes a topic only when it was asked for it six times.
func TestLateTopic(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	asked := make(chan struct{}, 100)
	watchTopics(c, func(names []string) error {
		if slices.Contains(names, "late") {
			asked <- struct{}{}
		}
		return nil
	})
	target, _ := open(t, c, kafka.Options{Topic: "${topic}", CreateTopics: true})
	m := published("pump", "0")
	m.Topic = "late"
	wait := sendLater(t, target, m)
	for range 6 {
		<-asked
	}
	if err := c.CreateTopic("late", 1, nil); err != nil {
		t.Fatal(err)
	}
	wait()
}

// TestForgetsMissingTopics: the client asks Kafka for all topics that it knows at a time.
func TestForgetsMissingTopics(t *testing.T) {
	t.Parallel()
	var names []string
	for i := range 20 {
		names = append(names, fmt.Sprint("good", i))
	}
	c := cluster(t, kfake.SeedTopics(1, names...))
	var asked, hangUp atomic.Bool
	watchTopics(c, func(names []string) error {
		asked.Store(slices.Contains(names, "bad"))
		if hangUp.Swap(false) {
			return errors.New("the target looks after connections that end")
		}
		return nil
	})
	target, _ := open(t, c, kafka.Options{Topic: "${topic}"})
	m := published("pump", "0")
	m.Topic = "bad"
	if bridgetest.Send(t, target, m)[0] == nil {
		t.Fatal("the message was taken")
	}
	hangUp.Store(true)
	for _, name := range names {
		m := published("pump", "0")
		m.Topic = name
		if send(t, target, m); !asked.Load() {
			return
		}
	}
	t.Error("the client still asks for a topic that was refused")
}

// watchTopics calls f with the topics of each request for metadata that names some, and hangs
// up if it returns an error.
func watchTopics(c *kfake.Cluster, f func(names []string) error) {
	c.ControlKey(int16(kmsg.Metadata), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		var names []string
		if r, ok := request.(*kmsg.MetadataRequest); ok {
			for i := range r.Topics {
				if name := r.Topics[i].Topic; name != nil {
					names = append(names, *name)
				}
			}
		}
		if len(names) == 0 {
			return nil, nil, false
		}
		err := f(names)
		return nil, err, err != nil
	})
}

// TestTooLarge has records that are too large for the target, and for the topic alone:
// Kafka then refuses whole batches, of which only that record may be lost.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	if err := c.CreateTopic("small", 1, map[string]string{"max.message.bytes": "4000"}); err != nil {
		t.Fatal(err)
	}
	target, link := open(t, c, kafka.Options{Topic: "small", MaximumMessageSize: 20_000, Linger: 50 * time.Millisecond, Compression: "none"})
	link.AwaitUp(t)
	messages := numbered(60)
	messages[20].Payload = make([]byte, 30_000)
	messages[40].Payload = make([]byte, 10_000)
	for i, err := range bridgetest.Send(t, target, messages...) {
		cure := map[int]string{20: "exceeds maximum_message_size (20000)", 40: "raise the topic's max.message.bytes"}[i]
		if (err == nil) != (cure == "") || err != nil && !strings.Contains(err.Error(), cure) {
			t.Errorf("message %d: %v", i, err)
		}
	}
	next := 0
	for _, r := range read(t, c, "small", 58) {
		if string(r.Value) != fmt.Sprint(next) {
			t.Fatalf("record %s where %d is next", r.Value, next)
		}
		if next++; next == 20 || next == 40 {
			next++
		}
	}
}

func TestLogin(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ offered, mechanism, password, want string }{
		{"SCRAM-SHA-256", "scram-sha-256", "secret", ""},
		{"SCRAM-SHA-512", "scram-sha-512", "secret", ""},
		{"PLAIN", "plain", "secret", ""},
		{"PLAIN", "plain", "wrong", "check username, password and mechanism"},
		{"PLAIN", "", "", "check tls, username"},
	} {
		t.Run(tt.offered+" "+tt.mechanism+" "+tt.password, func(t *testing.T) {
			t.Parallel()
			c := cluster(t, kfake.EnableSASL(), kfake.Superuser(tt.offered, "ann", "secret"))
			if tt.password == "wrong" { // as Apache's Kafka answers, where this one hangs up
				c.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.SASLAuthenticate}, TopLevel: true, Err: kerr.SaslAuthenticationFailed, Count: -1})
			}
			o := kafka.Options{Username: "ann", Password: tt.password, Mechanism: tt.mechanism}
			if tt.mechanism == "" {
				o.Username = ""
			}
			target, link := open(t, c, o)
			if tt.want != "" {
				link.AwaitDown(t, tt.want)
				return
			}
			send(t, target, published("pump", "0"))
			link.AwaitUp(t)
		})
	}
}

// TestAdvertisedAddress has a Kafka that answers, and sends clients to an address that
// does not.
func TestAdvertisedAddress(t *testing.T) {
	t.Parallel()
	port := testport.Number(t)
	c := cluster(t)
	c.ControlKey(int16(kmsg.Metadata), func(request kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		answer := kmsg.NewPtrMetadataResponse()
		answer.SetVersion(request.GetVersion())
		broker := kmsg.NewMetadataResponseBroker()
		broker.Host, broker.Port = "127.0.0.1", int32(port)
		answer.Brokers = append(answer.Brokers, broker)
		topic, partition := kmsg.NewMetadataResponseTopic(), kmsg.NewMetadataResponseTopicPartition()
		topic.Topic, topic.TopicID = new("mqtt"), c.TopicInfo("mqtt").TopicID
		topic.Partitions = append(topic.Partitions, partition)
		answer.Topics = append(answer.Topics, topic)
		return answer, nil, true
	})
	target, link := open(t, c, kafka.Options{})
	link.AwaitUp(t)
	target.Send(published("pump", "0"), func(err error) { t.Errorf("done with %v", err) })
	link.AwaitDown(t, fmt.Sprint(port), "is unreachable", "advertised.listeners")
}

// TestCloseWhileDown has messages that nobody takes: Close ends in time, frees who waits
// in Send, and leaves them to the queue.
func TestCloseWhileDown(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	target, link := open(t, c, kafka.Options{})
	link.AwaitUp(t)
	c.Close()
	var done atomic.Int64
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		for range 70_000 { // more than the client buffers
			target.Send(published("pump", "x"), func(error) { done.Add(1) })
		}
	}()
	link.AwaitDown(t, "refused")
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := target.Close(ctx); err != nil {
		t.Error(err)
	}
	<-sent
	if n := done.Load(); n > 0 {
		t.Errorf("%d messages are done", n)
	}
}

func TestOptionsRefused(t *testing.T) {
	t.Parallel()
	good := kafka.Options{Brokers: []string{"kafka:9092"}, Topic: "mqtt"}
	for want, change := range map[string]func(*kafka.Options){
		"brokers: at least one":                                           func(o *kafka.Options) { o.Brokers = nil },
		`brokers: "kafka" is not a valid address`:                         func(o *kafka.Options) { o.Brokers = []string{"kafka"} },
		"topic: a Kafka topic is required":                                func(o *kafka.Options) { o.Topic = "" },
		`topic: "a/b" is not a valid Kafka topic`:                         func(o *kafka.Options) { o.Topic = "a/b" },
		"topic: column 1: unknown placeholder ${device}":                  func(o *kafka.Options) { o.Topic = "${device}" },
		"key: column 1":                                                   func(o *kafka.Options) { o.Key = "${" },
		"payload: column 2: invalid JSON":                                 func(o *kafka.Options) { o.Payload = "{a}" },
		"payload: set either payload or format":                           func(o *kafka.Options) { o.Payload, o.Format = "a", kafka.JSON },
		`format: "avro" is not valid; use raw, json or`:                   func(o *kafka.Options) { o.Format = "avro" },
		`compression: "brotli" is not valid; use none, gzip`:              func(o *kafka.Options) { o.Compression = "brotli" },
		"linger: 1h0m0s":                                                  func(o *kafka.Options) { o.Linger = time.Hour },
		"maximum_message_size: 10 is":                                     func(o *kafka.Options) { o.MaximumMessageSize = 10 },
		"username: a value is required when password or mechanism is set": func(o *kafka.Options) { o.Password = "x" },
		`mechanism: "gssapi" is not valid; use scram`:                     func(o *kafka.Options) { o.Username, o.Mechanism = "x", "gssapi" },
	} {
		o := good
		change(&o)
		if _, err := kafka.New(o); err == nil || !strings.HasPrefix(err.Error(), "kafka: "+want) {
			t.Errorf("have %v, want %s", err, want)
		}
	}
	good.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
	if _, err := kafka.New(good); err != nil {
		t.Error(err)
	}
}
