package config

import (
	"strings"
	"testing"
)

// A bridge has a name of its own and exactly one target, and forwards something.
func TestBridges(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, text, want string }{
		{"to Kafka", "{name: a, filters: [s/#], kafka: {brokers: ['k:9092']}}", ""},
		{"events alone", "{name: a, events: [connected], http: {url: 'http://h'}}", ""},
		{"all of the queue", "{name: a, filters: [s/#], window: 5, queue: {maximum_messages: 1, maximum_bytes: 2KiB, policy: drop_newest, qos0_messages: false}, http: {url: 'http://h'}}", ""},
		{"no name", "{filters: [s/#], kafka: {brokers: ['k:9092']}}", "f:1:11: bridges[0].name: a name is required"},
		{"a name with a slash", "{name: a/b, filters: [s/#], kafka: {brokers: ['k:9092']}}", `"a/b" is not valid; use at most 64 letters`},
		{"the same name", "{name: a, filters: [s/#], kafka: {brokers: ['k:9092']}}, {name: a, filters: [s/#], kafka: {brokers: ['k:9092']}}", "the name a is already used by bridges[0]"},
		{"no target", "{name: a, filters: [s/#]}", "a target is required; set one of mqtt, kafka"},
		{"two targets", "{name: a, filters: [s/#], kafka: {brokers: ['k:9092']}, http: {url: 'http://h'}}", "bridges[0].http: the bridge already has the target kafka"},
		{"to MQTT", "{name: a, mqtt: {addresses: ['mqtt://h'], version: 5.0, session_expiry: 7d, maximum_packet_size: 1MiB, topics: [{filter: a/#, direction: both, qos: 2, local_prefix: x/}]}}", ""},
		{"compression", "{name: a, mqtt: {addresses: ['ws://h', 'wss://h'], compression: true, topics: [{filter: a}]}}", ""},
		{"compression without WebSocket", "{name: a, mqtt: {addresses: ['ws://h', 'mqtts://h'], compression: true, topics: [{filter: a}]}}", "addresses[1]: compression needs WebSocket; use a ws://"},
		{"no topics for MQTT", "{name: a, mqtt: {addresses: ['mqtt://h']}}", "bridges[0].mqtt.topics: at least one topic is required"},
		{"a password in an address", "{name: a, mqtt: {addresses: ['mqtt://h', 'mqtt://u:p@h'], topics: [{filter: a}]}}", "bridges[0].mqtt.addresses[1]: a password in the URL would be visible"},
		{"a password in a URL", "{name: a, filters: [s], http: {url: 'http://u:p@h'}}", "bridges[0].http.url: a password in the URL would be visible"},
		{"half a certificate", "{name: a, mqtt: {addresses: ['mqtts://h'], topics: [{filter: a}], tls: {cert_file: c}}}", "cert_file and key_file must be set together"},
		{"pauses that shrink", "{name: a, mqtt: {addresses: ['mqtt://h'], topics: [{filter: a}], retry_minimum: 1m}}", "retry_maximum: must not be less than retry_minimum"},
		{"filters for MQTT", "{name: a, filters: [s/#], mqtt: {addresses: ['mqtt://h']}}", "has no effect with the mqtt target; use mqtt.topics"},
		{"events for MQTT", "{name: a, events: [connected], mqtt: {addresses: ['mqtt://h']}}", "bridges[0].events: has no effect with the mqtt"},
		{"an unknown event", "{name: a, events: [published], http: {url: 'http://h'}}", `"published" is not valid; use started, connected`},
		{"a shared subscription", "{name: a, filters: [$share/g/s], http: {url: 'http://h'}}", "without $share"},
		{"a policy that a bridge cannot have", "{name: a, filters: [s], queue: {policy: disconnect}, http: {url: 'http://h'}}", "use drop_newest, drop_oldest or reject_publish"},
	} {
		c, err := Parse("f", []byte("bridges: ["+tt.text+"]"))
		if err == nil {
			err = c.Validate()
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
