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
			"tries", reload, Number(&r.Tries, 10, 2, 100),
			"How often a message is sent that fails for no known reason. It is put aside then only if the target takes another one meanwhile.",
		},
		{"maximum_messages", reload, Number(&r.MaximumMessages, 10_000, 0, 1_000_000), "Refused messages that are kept. Beyond that the oldest are discarded, except suspects, and unless the target refuses every message: then the bridge waits."},
		{"maximum_bytes", reload, Size(&r.MaximumBytes, 64<<20, 1<<10, math.MaxInt64), "Their size."},
		{
			"topic", reload, Checked(&r.Topic, "", "a topic like refused/warehouse, without wildcards, that does not begin with $", refusedTopic),
			"Where each refused message is published, too, as JSON with the reason. Another bridge can take it from there to a file or any other target.",
		},
	}
}

func refusedTopic(text string) error {
	if strings.HasPrefix(text, "$") {
		return errors.New("such topics are the broker's own")
	}
	return topics.ValidName(text)
}
