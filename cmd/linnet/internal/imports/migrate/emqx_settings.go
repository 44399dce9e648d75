package migrate

// This file classifies the settings that the import does not read, based on the schemas of EMQX 5.8 and 6.2
// (the files named *_schema.erl in https://github.com/emqx/emqx). See matchesAny for the patterns.

// emqxPrefixes are abbreviations for groups of paths under which the same settings occur.
var emqxPrefixes = map[string]string{
	"LISTENER":  "listeners.*.* gateway.coap.listeners.*.*",
	"SERVERTLS": "listeners.*.*.ssl_options gateway.coap.listeners.*.*.dtls_options",
	"AUTH":      "authentication.* authentication authorization.sources.*",
	"CONNECTOR": "connectors|bridges.*.*",
	"CLIENTTLS": "authentication.*.ssl authentication.ssl authorization.sources.*.ssl connectors|bridges.*.*.ssl",
	"ACTION":    "actions|sources|bridges.*.*",
	"PARAMETER": "actions|sources|bridges.*.*.parameters|kafka bridges.*.*.ingress|egress bridges.*.*",
	"REPUBLISH": "rule_engine.rules.*.actions.*.args",
}

// emqxDefault describes settings that affect messages or access.
type emqxDefault struct {
	patterns string
	values   string // values that need no report: EMQX's defaults in any version, and what Linnet does anyway
	effect   string // what Linnet does instead
}

// emqxDefaults are tried first, in this order.
var emqxDefaults = []emqxDefault{
	{"mqtt.message_expiry_interval", "infinity", "In Linnet, queued messages without an expiry interval do not expire. The closest setting is queues.durable_maximum_age"},
	{"mqtt.session_expiry_interval", "2h", "In Linnet, durable MQTT 3.x sessions do not expire unless capabilities.maximum_session_expiry_interval is " +
		"set, which also limits MQTT 5.0 sessions"},
	{"mqtt.max_session_expiry_interval", "infinity", "Set capabilities.maximum_session_expiry_interval, which also limits MQTT 3.x sessions"},
	{"mqtt.max_clientid_len", "65535", "Linnet accepts client IDs of any length"},
	{"mqtt.ignore_loop_deliver", "false", "Clients receive their own messages unless they subscribe with No Local"},
	{"mqtt.upgrade_qos", "false", "Messages are delivered with at most the QoS with which they were published"},
	{"mqtt.strict_mode", "false true", "Linnet always validates packets strictly"},
	{"mqtt.keepalive_multiplier", "1.5", keepAliveEffect},
	{"mqtt.keepalive_backoff", "0.75", keepAliveEffect},
	{"mqtt.max_awaiting_rel", "100 infinity", "Linnet limits unfinished QoS 2 messages with capabilities.receive_maximum"},
	{"mqtt.await_rel_timeout", "300s", "Linnet waits for a PUBREL for the lifetime of the session"},
	{"mqtt.mqueue_priorities", "disabled", priorityEffect},
	{"mqtt.mqueue_default_priority", "lowest highest", priorityEffect},
	{"mqtt.shared_subscription_initial_sticky_pick", "random", "Linnet chooses the first sticky subscriber itself"},
	{"mqtt.shared_subscription_strategy broker.shared_subscription_group", "", "Linnet has one strategy for all groups and listeners, sessions.shared_strategy"},
	{"broker.shared_dispatch_ack_enabled", "false", "Linnet redelivers a shared message only when its subscriber's session ends"},
	{"mqtt.client_attrs_init", "", "Linnet has no client attributes"},
	{"mqtt.subscription_message_filter", "disable", "Subscriptions cannot filter by content. A rule can republish the matching messages"},
	{"mqtt.subscription_max_qos_rules", "", "Linnet has one maximum QoS for all topics, capabilities.maximum_qos"},
	{"flapping_detect.enable", "false", "Linnet has one setting for all listeners, limits.flapping"},
	{"authorization.deny_action", "ignore", "Linnet refuses requests that the ACL denies, but does not disconnect the client"},
	{"authorization.include_mountpoint", "false true", "no listener has a mountpoint"},
	{"authorization.topic_template_allow", "false", "An allow rule never matches if a placeholder's value contains /, + or #"},
	{"authorization|authentication_settings.ignore_backend_failures", "false", "While a backend is unreachable, Linnet refuses the requests that depend on it"},
	{"durable_sessions.enable", "false true", "Linnet always stores durable sessions"},
	{"durable_sessions.force_persistence", "false", "Only sessions that clients request as durable are stored"},
	{"durable_sessions.message_retention_period", "1d", "To limit the age of queued messages, set queues.durable_maximum_age"},
	{"retainer.msg_expiry_interval_override", "disabled", retainedEffect},
	{"retainer.allow_never_expire", "true", retainedEffect},
	{"retainer.stop_publish_clear_msg", "false", "Subscribers receive the empty message that deletes a retained one"},
	{"retainer.max_publish_rate", "1000/s 100000/s infinity", "Linnet has no separate rate limit for retained messages"},
	{"rule_engine.ignore_sys_message", "true", "Imported rules do not read $SYS topics"},
	{"rule_engine.ssrf.enable", "false", "Bridges connect to whatever address the configuration names"},
	{"alarm.actions", "log log,publish publish,log", "Linnet sends alarm notifications by email and webhook: see the alarms settings"},
	{"sys_topics.sys_heartbeat_interval", "30s", "Linnet publishes all $SYS topics at the interval set by sys.interval"},
	{"overload_protection.enable", "false", "To protect Linnet from overload, set limits.memory_budget and limits.maximum_clients"},
	{"multi_tenancy.default_max_sessions", "infinity", "Linnet has no namespaces. The closest setting is limits.connections_per_user"},
	{"mq|streams.enable", "false auto", "Linnet does not have these message queues or streams. Use message history (history.md) or shared subscriptions"},

	{"LISTENER.*_burst mqtt.limiter.*_burst limiter.*_burst", "0 0/s", "Set burst in the listener's rate limits"},
	{"LISTENER.*_rate mqtt.limiter.*_rate limiter.*_rate", "infinity", "Linnet limits connections and incoming messages per client: see the limits settings"},
	{"LISTENER.websocket.allow_origin_absence", "true", "Linnet checks only the origin that browsers send, and accepts clients that send none"},
	{"LISTENER.websocket.max_frame_size", "infinity", "Set the listener's maximum_packet_size"},
	{"LISTENER.websocket.fail_if_no_subprotocol", "true", subprotocolEffect},
	{"LISTENER.websocket.supported_subprotocols", "mqtt,mqtt-v3,mqtt-v3.1.1,mqtt-v5", subprotocolEffect},
	{"LISTENER.ciphers", "TLS_AES_256_GCM_SHA384,TLS_AES_128_GCM_SHA256,TLS_CHACHA20_POLY1305_SHA256", "Linnet offers all three cipher suites of QUIC"},
	{"SERVERTLS.ocsp.enable_ocsp_stapling", "false", "Linnet does not staple OCSP responses"},
	{"SERVERTLS.partial_chain CLIENTTLS.partial_chain", "false true", "Linnet trusts every certificate in the CA file"},
	{"SERVERTLS.managed_certs CLIENTTLS.managed_certs", "", "Copy the certificate files from EMQX, and specify them under tls"},
	{"CLIENTTLS.certfile|keyfile", "", "Linnet presents no client certificate to this server"},
	{"CLIENTTLS.cacertfile", "", "This server's certificate must be signed by a CA that the system trusts"},
	{"CLIENTTLS.password", "", "Linnet reads only unencrypted keys. Decrypt the key with openssl pkey"},
	{"CLIENTTLS.server_name_indication", "", "Linnet uses the host name in the server's address for SNI and certificate verification"},
	{"gateway.coap.notify_type", "qos", coapEffect},
	{"gateway.coap.subscribe_qos|publish_qos", "coap", coapEffect},
	{"gateway.coap.blockwise.max_body_size", "4MB", "Set the listener's maximum_packet_size"},

	{"AUTH.disconnect_after_expire", "true", "Linnet disconnects a client when its token expires"},
	{"AUTH.on_missing_jwt", "ignore", "Linnet passes a client without a token to the next authenticator"},
	{"AUTH.headers.Accept|accept", "application/json", jwksEffect},
	{"AUTH.headers", "", jwksEffect},
	{"AUTH.compatibility_mode", "disabled", "Linnet reads the ACL entries in Redis in the format of EMQX 5"},

	{"REPUBLISH.direct_dispatch", "false", "Republished messages can be retained, and other rules see them"},
	{"REPUBLISH.user_properties", "${user_properties}", "The bridge forwards the User Properties that it receives"},
	{"ACTION.resource_opts.request_ttl", "45s infinity", "Messages stay queued until the target accepts them, within the rule's queue limits"},
	{"ACTION.fallback_actions", "", "Messages that the target refuses go to the dead-letter queue: see bridges.md"},
	{"CONNECTOR.static_clientids", "", "Set the bridge's client_id. A rule's connection appends the rule's name to it"},
	{"PARAMETER.no_local", "false true", "Linnet's bridges never receive their own messages back"},
	{"PARAMETER.retain_as_published", "true", "Linnet's bridges preserve the retain flag"},
	{"PARAMETER.kafka_headers", "", "Records include Linnet's own headers and those in kafka_ext_headers"},
	{"PARAMETER.kafka_header_value_encode_mode", "none", "Header values are sent unchanged"},
	{"PARAMETER.message.timestamp", "${.timestamp} ${timestamp}", "A record's timestamp is the time at which the broker received the message"},
	{"PARAMETER.partition_strategy", "random key_dispatch", partitionEffect},
	{"PARAMETER.partitions_limit", "all_partitions", partitionEffect},
	{"PARAMETER.max_batch_age|max_retries", "infinity 2", "Linnet retries until the target accepts or refuses a message"},
}

const (
	keepAliveEffect   = "Linnet disconnects a client after 1.5 times its Keep Alive"
	priorityEffect    = "Queued messages are delivered in the order in which they arrived"
	retainedEffect    = "capabilities.default_retained_expiry applies only to messages without a Message Expiry Interval"
	subprotocolEffect = "Linnet's WebSocket subprotocols cannot be configured"
	coapEffect        = "The QoS follows each request's type and its qos parameter: see docs/guides/coap.md"
	jwksEffect        = "Linnet sends no custom headers to a JWKS endpoint"
	partitionEffect   = "Linnet selects from all partitions, based on the record key"
)

// emqxGroup is a group of settings that affect neither access nor message routing.
type emqxGroup struct{ why, patterns string }

// emqxHarmless are only listed at the top of the generated file.
var emqxHarmless = []emqxGroup{
	{"EMQX's dashboard, with its users and API keys (Linnet's dashboard is at admin.address)", "dashboard|api_key"},
	{"EMQX's logging (configure Linnet's under log)", "log|trace LISTENER.allow_log_packet_data_from|sslkeylogfile"},
	{
		"EMQX's monitoring (Linnet serves metrics at /metrics on admin.address, under different names)",
		"prometheus|opentelemetry|statsd|telemetry|stats|sysmon|alarm|slow_subs|topic_metrics|conn_congestion gateway.coap.enable_stats",
	},
	{"Descriptions", "ACTION.tags|description|created_at|last_modified_at|direction CONNECTOR.tags|description rule_engine.rules.*.name|description|metadata"},
	{
		"EMQX's node, cluster and storage",
		`node|cluster|rpc|license|plugins|durable_storage|durable_sessions|durable_timers|config_backup_interval|crl_cache|force_gc|force_shutdown|overload_protection
		mq|streams multi_tenancy.deny_namespaces rule_engine.jq_*|ssrf|limit_selects_in_namespace
		broker.enable_session_registry|session_history_retain|session_locking_strategy|route_batch_clean|perf|routing|heal
		retainer.msg_clear_*|flow_control|delivery_rate|deliver_rate retainer.backend.type|storage_type|index_specs`,
	},
	{
		"Tuning of connections, pools, caches and batches",
		`mqtt.keepalive_check_interval flapping_detect gateway.coap.heartbeat|idle_timeout|blockwise
		LISTENER.acceptors|tcp_options|udp_options|tcp_backend|parse_unit|proxy_protocol_timeout|health_check
		LISTENER.websocket.mqtt_piggyback|compress|deflate_opts|idle_timeout|proxy_port_header|validate_utf8
		listeners.quic.*.*_ms|*_us|*_enabled|*_default|*_count|*_mtu|*_operations|*idle_timeout|keep_alive_interval|max_bytes_per_key|tls_server_max_send_buffer
		listeners.quic.*.conn_flow_control_window|initial_window_packets|retry_memory_limit|load_balancing_mode|max_operations_per_drain|server_resumption_level
		SERVERTLS.ocsp|dhfile|honor_cipher_order|client_renegotiation|handshake_timeout|gc_after_handshake|session_tickets
		SERVERTLS.cacerts|reuse_sessions|secure_renegotiate|log_level|hibernate_after|user_lookup_fun
		CLIENTTLS.cacerts|reuse_sessions|secure_renegotiate|log_level|hibernate_after|user_lookup_fun|versions|ciphers|depth|middlebox_comp_mode
		authorization.cache|node_cache|builtin_record_count_refresh_interval authentication_settings.node_cache|builtin_record_count_refresh_interval
		AUTH.pool_*|auto_reconnect|connect_timeout|enable_pipelining|max_inactive|max_retries|retry_interval|refresh_interval|max_fail_count|max_rules
		AUTH.*prepare*|application_name|allowed_hosts|hostname_resolution AUTH.password_hash_algorithm.salt_rounds|dk_length
		CONNECTOR.pool_*|auto_reconnect|*_timeout|*_interval|enable_pipelining|max_inactive|max_retries|max_inflight|mode|socket_opts|tcp_opts|resource_opts
		CONNECTOR.*prepare*|application_name|health_check_topic ACTION.resource_opts
		PARAMETER.pool_size|*_timeout|max_linger_*|max_batch_bytes|required_acks|partition_count_refresh_interval|max_inflight|buffer|query_mode|reconnect_delay|undefined_vars_as_null`,
	},
}
