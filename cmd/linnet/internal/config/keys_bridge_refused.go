package config

import (
	"errors"
	"math"
	"strings"

	"github.com/linnetmq/linnet/topics"
)

// BridgeRefused configures the dead-letter queue for messages that the target of a bridge rejects.
type BridgeRefused struct {
	Tries           int
	MaximumMessages int // 0: none is kept
	MaximumBytes    int64
	Topic           string
}

func (r *BridgeRefused) keys() Keys {
	return Keys{
		{
			"tries", Number(&r.Tries, 10, 2, 100),
			"Number of times a message that fails for an unknown reason is sent. It is then dead-lettered, but only if the target has accepted another message in the meantime.",
		},
		{"maximum_messages", Number(&r.MaximumMessages, 10_000, 0, 1_000_000), "Maximum number of messages in the dead-letter queue. Above the " +
			"limit, the oldest are discarded, except for suspected poison messages. If the target refuses every message, the bridge pauses instead of discarding."},
		{"maximum_bytes", Size(&r.MaximumBytes, 64<<20, 1<<10, math.MaxInt64), "Maximum total size of the dead letters."},
		{
			"topic", Checked(&r.Topic, "", "a topic such as refused/warehouse, without wildcards or a leading $", refusedTopic),
			"Topic to which each dead-lettered message is also published, as JSON that includes the reason. Another bridge can forward this topic to a file or any other target.",
		},
	}
}

func refusedTopic(text string) error {
	if strings.HasPrefix(text, "$") {
		return errors.New("topics that start with $ are reserved for the broker")
	}
	return topics.ValidName(text)
}
