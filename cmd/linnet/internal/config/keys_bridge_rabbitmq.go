package config

import (
	"cmp"
	"slices"
)

// BridgeRabbitMQ is a RabbitMQ server that a bridge publishes to.
type BridgeRabbitMQ struct {
	Addresses   []string // host:port
	VirtualHost string

	Exchange   string
	RoutingKey string // template
	BridgePayload
	Mandatory bool

	BridgeEncryption
	Username string
	Password Secret
}

func (r *BridgeRabbitMQ) keys() Keys {
	return slices.Concat(Keys{
		{"addresses", Words(&r.Addresses, "addresses such as rabbit1:5672", validHostPort), "RabbitMQ nodes. The first reachable node is used."},
		{"virtual_host", AnyText(&r.VirtualHost, "/", "a string such as /"), "RabbitMQ virtual host."},
		{"exchange", AnyText(&r.Exchange, "amq.topic", "a name such as amq.topic"), "Exchange to publish to. It must already exist. An empty string " +
			"selects the default exchange, where the routing key is the name of a queue."},
		{
			"routing_key", AnyText(&r.RoutingKey, "${topic}", "a string such as ${topic}"),
			"Routing key. It can contain placeholders such as ${topic[0]}; slashes in ${topic} are replaced with dots. See docs/reference/bridge-targets.md.",
		},
		{
			"mandatory", Boolean(&r.Mandatory, true),
			"Treat a message that is not routed to any queue as refused, and log it. If false, it is counted as forwarded.",
		},
	}, r.BridgePayload.keys(
		"Message body", "raw is the payload as published, with metadata in headers; json is the webhook JSON format.", "raw", "json",
	), Keys{
		{"username", AnyText(&r.Username, "", "a string"), "RabbitMQ username. Default: authenticate with the client certificate in tls."},
	}, secret("password", &r.Password, "Password for username."), r.BridgeEncryption.keys())
}

func (r *BridgeRabbitMQ) validate(v *validation, path string) {
	v.bridgeAddresses(path+".addresses", r.Addresses, "rabbit1:5672")
	r.BridgePayload.validate(v, path)
	r.BridgeEncryption.validate(v, path)
	v.bridgePassword(path, r.Username, r.Password)
	if r.Username == "" && r.TLS.CertFile == "" {
		v.add(path+".username", "RabbitMQ requires authentication; set username and password_file")
	}
}

func (r *BridgeRabbitMQ) forRule(t *RuleTarget, _ string) (topic string) {
	r.RoutingKey = cmp.Or(t.Key, r.RoutingKey)
	r.BridgePayload.forRule(t)
	return t.Topic
}
