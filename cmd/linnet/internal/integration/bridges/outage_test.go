package bridges

import (
	"strings"
	"testing"
)

func TestDescribeOutages(t *testing.T) {
	t.Parallel()
	const to = "mqtt: {addresses: ['mqtt://127.0.0.1'], "
	for settings, want := range map[string]string{
		to + "topics: [{filter: a}]}":                                         "keeps what fits in the store, and then refuses new ones; it keeps QoS 0 until it is half full",
		to + "topics: [{filter: a}]}, queue: {maximum_messages: 5}":           "keeps up to 5 messages in the store, and then drops the oldest; that includes QoS 0",
		to + "topics: [{filter: a}], offline_queue: none}":                    "discards all messages;",
		to + "topics: [{filter: a, qos: 0}], offline_queue: except_qos0}":     "discards all messages, because",
		to + "topics: [{filter: a, qos: 1}], offline_queue: except_qos0}":     "at QoS 0; of the rest, it keeps",
		to + "topics: [{filter: a, direction: in}]}":                          "",
		"filters: [a], file: {directory: d}, queue: {policy: reject_publish}": "and then refuses new ones",
		"filters: [a], file: {directory: d}, queue: {qos0_messages: false}":   "may discard what is published at QoS 0",
	} {
		got := strings.Join(DescribeOutages(configOf(t, "bridges: [{name: b, "+settings+"}]")), "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", settings, got, want)
		}
	}
}
