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
	Bytes    int64         // 0: see mqtt.MessageHistory
	Messages int           // of each topic; 0: no limit
}

func (h *MessageHistory) keys() Keys {
	return Keys{
		{
			"name", Checked(&h.Name, "", "at most 64 letters, digits, dots, underscores and hyphens", ValidBridgeName),
			"Name used in the store, logs and metrics. A renamed history starts empty.",
		},
		{
			"filters", Words(&h.Filters, "topic filters such as sensors/#, without $share", validPlainFilter),
			"Topic filters that select the messages to store. A message is stored only by the first entry that matches.",
		},
		{"keep", Group(Keys{
			{"age", or(Duration(&h.Age, 0, time.Second, 36500*day, time.Second), &h.Age, "none").defaulting("none"), "Maximum age of a message."},
			{
				"bytes", or(Size(&h.Bytes, 0, 64<<10, 1<<50), &h.Bytes, "auto").defaulting("auto"),
				"Maximum total size, before compression by the store. The oldest messages are deleted first. With auto, it is 1 GiB if no other limit is set. " +
					"Otherwise nothing is deleted for its size, and publishers are refused when the history runs out of space.",
			},
			{"messages", or(Number(&h.Messages, 0, 1, math.MaxInt32), &h.Messages, "none").defaulting("none"), "Maximum number of messages per topic."},
		}), "Retention limits. All of them apply."},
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
		{"enabled", with(restart, Boolean(&d.Enabled, true)), "Enable delayed messages: a message sent to $delayed/60/a/b is published to a/b after 60 seconds. " +
			"If false, $delayed/60/a/b is an ordinary topic."},
		{"maximum_messages", Number(&d.MaximumMessages, 100_000, 1, 100_000_000), "Maximum number of pending delayed messages. Additional messages are refused."},
		{"maximum_bytes", Size(&d.MaximumBytes, 64<<20, 1<<10, 1<<50), "Maximum total size of pending delayed messages. Additional messages are refused."},
		{
			"maximum_messages_per_publisher",
			or(Number(&d.MaximumMessagesPerPublisher, 0, 1, 100_000_000), &d.MaximumMessagesPerPublisher, "none").defaulting("none"),
			"Maximum number of pending delayed messages per user. Clients without a username are counted by client ID.",
		},
		{
			"maximum_bytes_per_publisher",
			or(Size(&d.MaximumBytesPerPublisher, 0, 1<<10, 1<<50), &d.MaximumBytesPerPublisher, "none").defaulting("none"),
			"Maximum total size of pending delayed messages per user.",
		},
	}
}

func (v *validation) messageHistories() {
	taken := map[string]string{}
	for i, h := range v.c.History {
		path := Element("history", i)
		v.uniqueName(taken, path, h.Name, "sensors")
		if len(h.Filters) == 0 {
			v.add(path+".filters", "at least one topic filter is required, for example [sensors/#]")
		}
	}
	if len(v.c.History) > 0 && v.c.Store.Engine == None {
		v.add("history", "message history requires a store; set store.engine to an engine other than none")
	}
}

// MessageHistories returns the histories as the broker takes them.
func (c *Config) MessageHistories() (all []mqtt.MessageHistory) {
	for _, h := range c.History {
		all = append(all, mqtt.MessageHistory{Name: h.Name, Filters: h.Filters, MaximumAge: h.Age, MaximumBytes: h.Bytes, MaximumMessages: h.Messages})
	}
	return all
}
