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
	MaximumMessages int   // 0: none is kept; negative: no limit
	MaximumBytes    int64 // 0: only the space in the store
	Topic           string
}

func (r *BridgeRefused) keys() Keys {
	return Keys{
		{
			"tries", Number(&r.Tries, 10, 2, 100),
			"Number of times a message that fails for an unknown reason is sent. It is then dead-lettered, but only if the target has accepted another message in the meantime.",
		},
		{
			"maximum_messages",
			Number(&r.MaximumMessages, 0, 0, 1_000_000).orZero("auto", func() bool { return r.MaximumMessages < 0 }, func() { r.MaximumMessages = -1 }).defaulting("auto"),
			"Maximum number of messages in the dead-letter queue. While it is full, the next refused message stays queued and blocks the bridge. " +
				"With auto, dead letters share the space of the bridge's queue. With 0, refused messages are discarded.",
		},
		{"maximum_bytes", or(Size(&r.MaximumBytes, 0, 1<<10, math.MaxInt64), &r.MaximumBytes, "auto").defaulting("auto"), "Maximum total size of the dead letters."},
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
