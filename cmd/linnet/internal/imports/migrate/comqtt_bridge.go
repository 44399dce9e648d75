package migrate

import (
	"cmp"
	"errors"
	"slices"

	"github.com/linnetmq/linnet/cmd/linnet/internal/config"
)

// comqttBridgeFile is the file of comqtt's bridge to Kafka.
type comqttBridgeFile struct {
	brokers, topics, filters []string
	topic                    string
	compression              int64
}

// comqttCompressions maps comqtt's compression numbers to names.
var comqttCompressions = []string{"none", "gzip", "snappy", "lz4", "zstd"}

func (f *comqttBridgeFile) keys() config.Keys {
	return config.Keys{
		group("kafka-options",
			key("brokers", config.Words(&f.brokers, "addresses such as localhost:9092", nil)),
			key("topic", config.AnyText(&f.topic, "", "a string")),
			ignored("balancer"),
			ignored("async"),
			ignored("required-acks"),
			key("compression", config.Number(&f.compression, 0, 0, 4)),
			ignored("write-timeout"),
		),
		group("rules",
			key("topics", config.Words(&f.topics, "topic filters", nil)),
			key("filters", config.Words(&f.filters, "topic filters", nil)),
		),
	}
}

// comqttBridge imports the bridge's file; path is relative to the working directory or
// to the main file.
func (im *importer) comqttBridge(path string) error {
	text, err := im.readReferenced(path)
	if path == "" {
		err = errors.New("no file is specified")
	}
	if err != nil {
		im.skipImportant("bridge-path: %v. Run the import where the file is available, or configure the bridge manually (see docs/reference/bridge-targets.md). Until "+
			"then, no messages are sent to Kafka.", err)
		return nil
	}
	f := new(comqttBridgeFile)
	if _, err := config.Decode(path, text, f.keys()); err != nil {
		return err
	}
	b := config.NewBridge()
	b.Name, b.Events, b.Filters = "kafka", slices.Clone(config.ClientEvents), f.topics
	if len(b.Filters) == 0 {
		b.Filters = []string{"#"}
	}
	k := &b.Kafka
	k.Brokers, k.Topic, k.Format, k.CreateTopics = f.brokers, cmp.Or(f.topic, "comqtt"), "comqtt", true
	k.Compression = comqttCompressions[f.compression]
	if len(k.Brokers) == 0 {
		k.Brokers = []string{"localhost:9092"}
	}
	path = config.Element("bridges", len(im.Config.Bridges))
	im.note(path+".kafka.key", "comqtt's record keys spread a device's messages over all partitions. Linnet uses the client ID as the key, so they stay in order.")
	im.note(path+".name", "Messages are queued while Kafka is unreachable and are considered sent when all in-sync replicas have them. async, "+
		"required-acks and write-timeout have no equivalent.")
	if len(f.filters) > 0 {
		im.skipMinor("rules.filters of %s: subscription events are forwarded for all topic filters.", path)
	}
	im.Config.Bridges = append(im.Config.Bridges, b)
	return nil
}
