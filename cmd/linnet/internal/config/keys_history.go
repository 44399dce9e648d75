package config

import (
	"math"
	"time"

	"github.com/linnetmq/linnet/mqtt"
)

// MessageHistory configures which messages are recorded for later retrieval.
type MessageHistory struct {
	Name     string
	Filters  []string
	Age      time.Duration // 0: no limit
	Bytes    int64
	Messages int // of each topic; 0: no limit
}

func (h *MessageHistory) keys() Keys {
	return Keys{
		{
			"name", restart, Checked(&h.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"What the store, the log and metrics call it. With another name it begins empty.",
		},
		{
			"filters", restart, Words(&h.Filters, "topic filters like sensors/#, without $share", validPlainFilter),
			"Topics whose messages it keeps, unless an earlier entry does.",
		},
		{"keep", restart, Group(Keys{
			{"age", restart, or(Duration(&h.Age, 0, time.Second, 36500*day, time.Second), &h.Age, "none").defaulting("none"), "How long a message is kept."},
			{"bytes", restart, Size(&h.Bytes, 1<<30, 64<<10, 1<<50), "How much is kept, before the store compresses it. The oldest messages go first."},
			{"messages", restart, or(Number(&h.Messages, 0, 1, math.MaxInt32), &h.Messages, "none").defaulting("none"), "How many messages of each topic are kept."},
		}), "Its bounds, all of which hold."},
	}
}

// Delayed configures delayed messages, published to $delayed/.
type Delayed struct {
	Enabled         bool
	MaximumMessages int
	MaximumBytes    int64

	MaximumMessagesPerPublisher int   // 0: no limit
	MaximumBytesPerPublisher    int64 // 0: no limit
}

func (d *Delayed) keys() Keys {
	return Keys{
		{"enabled", restart, Boolean(&d.Enabled, true), "Whether a message to $delayed/60/a/b is published to a/b after 60 seconds; else that is an ordinary topic."},
		{"maximum_messages", restart, Number(&d.MaximumMessages, 100_000, 1, 100_000_000), "How many may wait. Publishers of more are refused."},
		{"maximum_bytes", restart, Size(&d.MaximumBytes, 64<<20, 1<<10, 1<<50), "How much may wait. Publishers of more are refused."},
		{
			"maximum_messages_per_publisher", restart,
			or(Number(&d.MaximumMessagesPerPublisher, 0, 1, 100_000_000), &d.MaximumMessagesPerPublisher, "none").defaulting("none"),
			"How many delayed messages one user may have pending. Clients without a user name are counted by client identifier.",
		},
		{
			"maximum_bytes_per_publisher", restart,
			or(Size(&d.MaximumBytesPerPublisher, 0, 1<<10, 1<<50), &d.MaximumBytesPerPublisher, "none").defaulting("none"),
			"The total size of the delayed messages that one user may have pending.",
		},
	}
}

func (v *validation) messageHistories() {
	taken := map[string]string{}
	for i, h := range v.c.History {
		path := Element("history", i)
		v.uniqueName(taken, path, h.Name, "sensors")
		if len(h.Filters) == 0 {
			v.add(path+".filters", "there are none: write topic filters like [sensors/#]")
		}
	}
	if len(v.c.History) > 0 && v.c.Store.Engine == None {
		v.add("history", "store.engine none has no store to keep it in: use another engine")
	}
}

// MessageHistories returns the histories as the broker takes them.
func (c *Config) MessageHistories() (all []mqtt.MessageHistory) {
	for _, h := range c.History {
		all = append(all, mqtt.MessageHistory{Name: h.Name, Filters: h.Filters, MaximumAge: h.Age, MaximumBytes: h.Bytes, MaximumMessages: h.Messages})
	}
	return all
}
