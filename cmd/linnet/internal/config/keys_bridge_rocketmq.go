package config

import (
	"cmp"
	"slices"
)

// BridgeRocketMQ is an Apache RocketMQ cluster that a bridge sends to.
type BridgeRocketMQ struct {
	Endpoints []string // host:port
	Namespace string

	Topic, MessageGroup, Tag, Keys string // templates
	BridgePayload

	BridgeEncryption
	AccessKey string
	SecretKey Secret
}

func (r *BridgeRocketMQ) keys() Keys {
	return slices.Concat(Keys{
		{"endpoints", Words(&r.Endpoints, "addresses such as rocketmq1:8081", validHostPort), "RocketMQ 5 proxies. The first reachable proxy is used."},
		{"namespace", AnyText(&r.Namespace, "", "a string"), "RocketMQ namespace of the topics, if namespaces are in use."},
		{
			"topic", AnyText(&r.Topic, "mqtt", "a name such as mqtt"),
			"RocketMQ topic, of type FIFO or NORMAL. It must already exist. It can contain placeholders such as ${topic[0]}; slashes are replaced with " +
				"hyphens. See docs/reference/bridge-targets.md.",
		},
		{
			"message_group", AnyText(&r.MessageGroup, "${client_id}", "a string such as ${client_id}"),
			"Message group. Messages in the same group stay in order. It can contain placeholders.",
		},
		{"tag", AnyText(&r.Tag, "", "a string such as ${topic[0]}"), "Message tag, which consumers can filter on. It can contain placeholders."},
		{"keys", AnyText(&r.Keys, "", "a string such as ${client_id}"), "Space-separated message keys, which RocketMQ's tools use to look up " +
			"messages. They can contain placeholders."},
	}, r.BridgePayload.keys(
		"Message body", "raw is the payload as published, with metadata in properties; json is the webhook JSON format.", "raw", "json",
	), Keys{
		{"access_key", AnyText(&r.AccessKey, "", "a string"), "RocketMQ access key (username). Default: no authentication."},
	}, secret("secret_key", &r.SecretKey, "Secret for access_key."), r.BridgeEncryption.keys())
}

func (r *BridgeRocketMQ) validate(v *validation, path string) {
	v.bridgeAddresses(path+".endpoints", r.Endpoints, "rocketmq1:8081")
	r.BridgePayload.validate(v, path)
	r.BridgeEncryption.validate(v, path)
	if (r.AccessKey != "") != r.SecretKey.Given() {
		v.add(path+".access_key", "access_key and secret_key (or secret_key_file) must be set together")
	}
}

func (r *BridgeRocketMQ) forRule(t *RuleTarget, _ string) (topic string) {
	r.Topic = cmp.Or(t.Topic, r.Topic)
	r.BridgePayload.forRule(t)
	return "" // RocketMQ's topics are not part of a message
}
