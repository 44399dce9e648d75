package bridges

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// TestKafkaPage runs the manual's Kafka bridges with a Kafka of its own.
func TestKafkaPage(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "mqtt"), kfake.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	want := []string{
		`mqtt "" on`, "", // the second has a login
		`climate-house "" {"device":null,"temp":21.5,"at":"20`,
	}
	blocks := yamlBlocks.FindAllStringSubmatch(readTarget(t, "Kafka bridge"), -1)
	if len(blocks) != len(want) {
		t.Fatalf("the page has %d configurations, want %d", len(blocks), len(want))
	}
	for i, block := range blocks {
		text := strings.ReplaceAll(block[1], "kafka1:9092", kafka.ListenAddrs()[0])
		if want[i] == "" {
			configOf(t, text)
			continue
		}
		b := serving(t, text)
		if err := b.Publish("sensors/house/climate", []byte(map[bool]string{true: "on", false: `{"temp":21.5}`}[i == 0]), false, 1); err != nil {
			t.Fatal(err)
		}
		topic, _, _ := strings.Cut(want[i], " ")
		if got := firstRecord(t, kafka, topic); !strings.HasPrefix(got, want[i]) {
			t.Errorf("configuration %d: have %s, want %s", i+1, got, want[i])
		}
	}
}

func firstRecord(t *testing.T, kafka *kfake.Cluster, topic string) string {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka.ListenAddrs()...), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(t.Context())
		if err := fetches.Err0(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			return fmt.Sprintf("%s %q %s", r.Topic, r.Key, r.Value)
		}
	}
}
