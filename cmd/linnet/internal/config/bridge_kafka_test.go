package config

import (
	"strings"
	"testing"
)

// What a bridge to Kafka, RabbitMQ, RocketMQ or an HTTP address may be told, and what has no effect.
func TestBridgesToOthers(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ name, target, want string }{
		{
			"all of Kafka", `kafka: {brokers: ['k:9092'], topic: '${topic[0]}', key: '${topic}', format: comqtt, create_topics: true, encrypted: true,
				tls: {ca_file: ca.pem}, username: u, password: p, mechanism: plain, compression: zstd, linger: 20ms, maximum_message_size: 4MiB}`, "",
		},
		{"a payload", `kafka: {brokers: ['k:9092'], payload: '{"t":${payload.temp}}'}`, ""},
		{"no port", `kafka: {brokers: [k]}`, `"k" is not valid; use addresses such as kafka1:9092`},
		{"non-numeric port", `kafka: {brokers: ['k:kafka']}`, `"k:kafka" is not valid; use addresses such as kafka1:9092`},
		{"port 0", `rabbitmq: {addresses: ['r:0'], username: u}`, `"r:0" is not valid; use addresses such as rabbit1:5672`},
		{"no brokers", `kafka: {topic: a}`, "kafka.brokers: at least one address is required"},
		{"payload and format", `kafka: {brokers: ['k:9092'], payload: x, format: json}`, "kafka.payload: set either payload or format"},
		{"certificates without TLS", `kafka: {brokers: ['k:9092'], tls: {ca_file: ca.pem}}`, "kafka.tls: has no effect unless encrypted is true"},
		{"a password for nobody", `kafka: {brokers: ['k:9092'], password: p}`, "kafka.password: has no effect unless username is set"},
		{
			"all of RabbitMQ", `rabbitmq: {addresses: ['r:5672'], virtual_host: v, exchange: '', routing_key: '${topic[0]}', mandatory: false, format: json,
				encrypted: true, tls: {ca_file: ca.pem}, username: u, password: p}`, "",
		},
		{"a certificate as login", `rabbitmq: {addresses: ['r:5672'], encrypted: true, tls: {cert_file: c.pem, key_file: k.pem}}`, ""},
		{"no addresses", `rabbitmq: {username: u}`, "rabbitmq.addresses: at least one address is required"},
		{"no login", `rabbitmq: {addresses: ['r:5672']}`, "rabbitmq.username: RabbitMQ requires authentication"},
		{"payload and JSON", `rabbitmq: {addresses: ['r:5672'], username: u, payload: x, format: json}`, "rabbitmq.payload: set either payload or format"},
		{
			"all of RocketMQ", `rocketmq: {endpoints: ['r:8081'], namespace: n, topic: '${topic[0]}', message_group: '${topic}', tag: t, keys: k, format: json,
				encrypted: true, tls: {ca_file: ca.pem}, access_key: u, secret_key: p}`, "",
		},
		{"no endpoints", `rocketmq: {topic: t}`, "rocketmq.endpoints: at least one address is required"},
		{"half a login", `rocketmq: {endpoints: ['r:8081'], access_key: u}`, "rocketmq.access_key: access_key and secret_key (or secret_key_file) must be set together"},
		{"payload and JSON for RocketMQ", `rocketmq: {endpoints: ['r:8081'], payload: x, format: json}`, "rocketmq.payload: set either payload or format"},
		{"all of HTTP", `http: {url: 'http://h', secret: s, header: 'A: b', batch_size: 5, batch_delay: 1s, attempts: 3}`, ""},
		{"unlimited attempts", `http: {url: 'http://h', attempts: unlimited}`, ""},
		{"no URL", `http: {secret: s}`, "http.url: url is required"},
	} {
		c, err := Parse("f", []byte("bridges: [{name: a, filters: [s/#], "+tt.target+"}]"))
		if err == nil {
			err = c.Validate()
		}
		if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}
