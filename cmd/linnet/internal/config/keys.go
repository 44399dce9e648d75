package config

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/linnetmq/linnet/mqtt"
	"github.com/linnetmq/linnet/topics"
)

// keys is the table of the whole file.
func (c *Config) keys() Keys { return onNewStack(c.buildKeys) }

func (c *Config) buildKeys() Keys {
	return Keys{
		{
			"data_dir", with(restart|gatewayRestart|perNode, File(&c.DataDir, DefaultData)),
			"Directory for the broker's persistent data. It is created if missing and is readable only by its owner. Only one process can use it at a time. " +
				"The default is /data in the container image, and /var/lib/linnet under the systemd unit.",
		},
		{
			"shutdown_timeout", with(changeable|editable, Duration(&c.ShutdownTimeout, 10*time.Second, 0, day, 1)),
			"Time allowed for delivering pending messages at shutdown. With a store, the broker waits at most 0.5 s, because undelivered messages are persisted. " +
				"A follower or an edge node disconnects its clients gradually within this time.",
		},
		{
			"runtime_changes", Boolean(&c.RuntimeChanges, true),
			"Allow the API, the dashboard and commands to change the configuration. Set it to false if you deploy the file from version control. " +
				"Existing stored changes stay in effect until they are reset. See docs/guides/configuration.md.",
		},
		{
			"restart_spread", with(changeable|editable, Duration(&c.RestartSpread, 0, 0, time.Hour, 1)),
			"Period over which idle clients are disconnected during a restart or upgrade, so that they do not all reconnect at once. With 0s, they are " +
				"disconnected immediately. Linux only. See docs/migrate/upgrade.md.",
		},
		{
			"listeners", ListenerList.in(c),
			"Network endpoints that accept client connections. A list in the file replaces the entire default list. A reload adds and removes " +
				"listeners, which it identifies by id. See docs/guides/configuration.md.",
		},
		{"access", with(committed, Group(c.Access.keys())), "Authentication and authorization."},
		{"admin", Group(Keys{
			{
				"address", with(restart|gatewayRestart|valuePerNode, orOff(&c.Admin.Address, AnyText(&c.Admin.Address, DefaultAdmin, "host:port"))),
				`Host and port that the management API listens on, or off to disable it. Commands such as "linnet clients" and "linnet stats" use this API. It ` +
					"can share the address of a ws listener, which then passes all HTTP requests other than WebSocket upgrades to the API. See docs/reference/rest.md.",
			},
			{
				"proxy_trusted", with(restart|gatewayRestart, Words(&c.Admin.ProxyTrusted, "networks such as 10.0.0.0/8", validNetwork)),
				"Networks of trusted HTTP proxies, which report the client address in X-Forwarded-For or Forwarded. Users with loopback: true can log in only if " +
					"this list includes the loopback networks 127.0.0.0/8 and ::1/128, because otherwise a remote request forwarded by a local proxy would appear to be local.",
			},
			{"tls", with(gatewayRestart, Group(c.Admin.TLS.serverKeys())), "TLS settings. With cert_file and key_file, or with acme, the API uses HTTPS. Without them, it is unencrypted."},
			{
				"users", with(changeable|committed, AccountList.in(c)),
				"Users who log in with a username and password. The user admin can have a password here in addition to the secret " +
					"in data_dir. For applications, use API keys, which can have limited permissions: see linnet keys.",
			},
			{"oidc", Group(c.Admin.OIDC.keys()), "Single sign-on with OpenID Connect. See docs/guides/accounts.md."},
			{"trusted_headers", Group(c.Admin.TrustedHeaders.keys()), "Single sign-on through an authenticating proxy, such as Authelia or oauth2-proxy. See docs/guides/accounts.md."},
		}), "The management API."},
		{"capabilities", with(changeable|editable, Group(c.Capabilities.keys())), "MQTT features and limits that the broker advertises to clients, named as in the MQTT specification."},
		{"limits", with(changeable|committed|editable, Group(c.Limits.keys())), "Resource and rate limits that protect the broker."},
		{"tenants", with(changeable|committed|editable, Group(c.Tenants.keys())), "Multi-tenancy: separate topics, client IDs and quotas for each customer. See docs/scale/tenants.md."},
		{"sessions", with(changeable|editable, Group(c.Sessions.keys())), "Behavior of sessions and shared subscriptions."},
		{"queues", with(changeable|committed|editable, Group(c.Queues.keys())), "Limits on the messages queued for slow or offline clients."},
		{"store", with(changeable|editable, Group(c.Store.keys())), "Persistence of durable sessions (also called persistent sessions), their queued messages, and retained messages."},
		{"backups", with(changeable|editable, Group(c.Backups.keys())), "Backups of the running broker, and their schedule. See docs/guides/backup.md."},
		{
			"history", with(changeable|committed, HistoryList.in(c)),
			"Message history: topics whose messages are stored so that clients can replay or query them later. See docs/guides/history.md.",
		},
		{
			"consumers", with(changeable|committed, ConsumerList.in(c)),
			"Consumer groups: shared subscriptions with their own queue, which keeps each message until a worker has acknowledged it. See docs/guides/consumers.md.",
		},
		{"delayed", with(changeable|editable, Group(c.Delayed.keys())), "Delayed messages, which the broker publishes at a later time. See docs/guides/delayed.md."},
		{"cluster", with(restart|gatewayRestart|perNode, Group(c.Cluster.keys())), "High-availability cluster. The nodes replicate one store with Raft, so the cluster survives the loss " +
			"of any one node. See docs/scale/cluster.md."},
		{"notices", with(changeable|editable, Group(c.Notices.keys())), "Presence events, published to $SYS/broker/connection/clients/CLIENT_ID when a client connects or " +
			"disconnects. Clients can read them only if an ACL rule allows it."},
		{"emqx", with(changeable|editable, Group(c.EMQX.keys())), "Compatibility with clients written for EMQX. See docs/migrate/coming-from-emqx.md."},
		{
			"sparkplug", with(restart, Boolean(&c.Sparkplug, false)),
			"Act as a Sparkplug-aware broker: retain birth certificates under $sparkplug/certificates/ and set the timestamp of each NDEATH to its delivery time. See docs/guides/sparkplug.md.",
		},
		{
			"payloads", with(changeable|editable, ListOf("entry", &c.Payloads, (*Payload).keys, func() []Payload { return nil })),
			"Formats of binary payloads by topic, so that the dashboard, rules and bridges can decode them. See docs/reference/templates.md.",
		},
		{
			"webhooks", with(changeable|editable, ListOf("webhook", &c.Webhooks, (*Webhook).keys, func() []Webhook { return nil })),
			"HTTP endpoints that receive broker events in batches. See docs/reference/bridge-targets.md.",
		},
		{
			"bridges", with(changeable|committed, BridgeList.in(c)),
			"Bridges forward messages to external systems, each through its own durable queue. An MQTT bridge can also receive messages from the remote broker. See docs/guides/bridges.md.",
		},
		{
			"rules", with(changeable|committed, RuleList.in(c)),
			"The rule engine. Rules use expressions to filter, transform and route messages, for example to raise alerts or convert units. See docs/guides/rules.md.",
		},
		{
			"tables", with(changeable|editable, ListOf("table", &c.Tables, (*Table).keys, func() []Table { return nil })),
			"Lookup tables for rules, loaded into memory from files or database queries. See docs/reference/rule-reference.md.",
		},
		{
			"sources", with(changeable|editable, ListOf("source", &c.Sources, (*Source).keys, func() []Source { return nil })),
			"Sources publish data from external systems as MQTT messages: Kafka records and incoming HTTP requests. See docs/guides/sources.md.",
		},
		{"alarms", with(changeable|committed|editable, Group(Keys{
			{
				"subscriber_lag", Duration(&c.SubscriberLag, 30*time.Second, time.Second, day, time.Second),
				"How long a message may be queued or unacknowledged for a connected client before the slow_subscriber alarm is raised.",
			},
			{"mail", Group(c.Mail.keys()), "Email notifications, sent when an alarm is raised or cleared. After a burst of ten, at most one is sent per minute; changes in " +
				"between are included in the next email."},
			{"webhook", Group(c.AlarmWebhook.keys()), "Webhook notifications, sent when an alarm is raised or cleared. After a burst of ten, at most one is sent per minute."},
		})), `Thresholds and notifications for the alarms that "linnet alarms" lists.`},
		{"tracing", with(changeable|editable, Group(c.Tracing.keys())), "OpenTelemetry tracing of messages. See docs/guides/monitoring.md."},
		{"metrics", with(changeable|editable, Group(Keys{
			{
				"topics", Words(&c.Metrics.Topics, "topic filters such as alarm/#, without $share", mqtt.ValidWatch),
				`Up to 100 topic filters to count messages for. The counts appear in "linnet topics watched" and in /metrics, with the label filter.`,
			},
		})), "Metrics collected in addition to the built-in broker metrics."},
		{"sys", with(changeable|editable, Group(Keys{
			{
				"interval", or(Duration(&c.Sys.Interval, 10*time.Second, time.Second, day, time.Second), &c.Sys.Interval, "off"),
				"Interval at which broker statistics are published under $SYS/broker.",
			},
		})), "The $SYS topics."},
		{"log", with(restart|gatewayRestart|perNode, Group(c.Log.keys())), "Log level, format and destination."},
		{"profile", with(restart|gatewayRestart|perNode, Group(Keys{
			{"cpu_file", File(&c.Profile.CPUFile, ""), "File for a CPU profile of the entire run, for use with go tool pprof. The profile is complete when the broker exits."},
			{"memory_file", File(&c.Profile.MemoryFile, ""), "File for a heap profile, written when the broker exits."},
		})), "Profiling of the broker process."},
	}
}

func (u *AdminUser) keys() Keys {
	name := Key{"name", AnyText(&u.Name, "", "a string without a colon"), "Username."}
	ks := append(Keys{name}, secret("password", &u.Password, fmt.Sprintf("Password, at least %d characters long.", MinPasswordLength)).with(sameContent)...)
	ks = append(ks, secret("password_hash", &u.PasswordHash, `Hash to use in place of password, from "linnet passwd hash". Bcrypt hashes also work.`).with(sameContent)...)
	return append(ks, Key{
		"scopes", Words(&u.Scopes, "scopes: "+Either(AdminScopes[:]), validAdminScope),
		"The user's permissions, as for API keys. Default: admin, which is full access.",
	}, Key{
		"tenant", AnyText(&u.Tenant, "", "the name of a tenant"), "Confine the user to this tenant. Default: the user manages the whole broker.",
	}, Key{
		"loopback", Boolean(&u.Loopback, false),
		"Allow this user to log in from localhost only. Requires admin.proxy_trusted. The minimum password length does not apply.",
	})
}

func (a *Access) keys() Keys {
	return append(Keys{
		{
			"anonymous", with(changeable|editable, Choice(&a.Anonymous, "", Everybody, Loopback, Nobody)),
			"Which clients can connect without credentials: everybody (from any address), loopback (from localhost only) or nobody. Default: loopback if no " +
				"authentication is configured, otherwise nobody. Authentication is configured if there is a password_file (here or on a listener), a " +
				"ledger_file, user_database, an external database or a certificate identity; without any of these, a client that sends a username is still anonymous. A " +
				"listener can override this setting. After a change, clients that are no longer allowed are disconnected.",
		},
		{"password_file", with(sameContent, File(&a.PasswordFile, "")), "File of usernames and password hashes, in Linnet's or Mosquitto's format. A client that " +
			"sends a username must also send the matching password. " + reloadedDoc},
		{UserDatabase, with(changeable, Boolean(&a.UserDatabase, false)), "Enable the built-in database of users, groups, roles and ACL rules, which is in the " +
			"store and is changed at run time. It is checked after password_file and before acl_file. Anything that no ACL rule or default allows is " +
			"then denied, also for users of other backends. See docs/guides/users.md."},
		{"initial_users_file", without(committed, File(&a.InitialUsersFile, "")), "JSON Lines file, as written by linnet users export, to import at startup if " +
			"the user database is empty. It is imported only once, and can then be deleted. Requires user_database."},
		{"dynamic_security", Group(a.DynamicSecurity.keys()), "Manage the user database with the commands of Mosquitto's dynamic security plugin. " +
			"See docs/migrate/coming-from-mosquitto.md."},
		{"acl_file", with(sameContent, File(&a.ACLFile, "")), "ACL file in the five-column, Mosquitto or EMQX format. Anything that no ACL rule allows is denied. " +
			reloadedDoc},
		{
			"partial_subscriptions", with(changeable|editable, Boolean(&a.PartialSubscriptions, false)),
			"Accept a wildcard subscription, such as #, even if the ACL allows only some of the matching topics. The client receives only the allowed topics. " +
				"If false, the subscription is refused. With a Mosquitto acl_file, a subscription to any topic is accepted, and the file is checked " +
				"when each message is delivered.",
		},
		{
			"client_ids", with(changeable|editable, Checked(&a.ClientIDs, "", clientIDsWant, validClientIDs)),
			"Pattern that client IDs must match. %u stands for the username, and a trailing * matches any characters. For example, %u requires the client ID " +
				"to equal the username, and %u:* requires it to start with the username and a colon, which prevents one user from taking over " +
				"another user's client ID. IDs assigned by the broker start with capabilities.assigned_client_id_prefix and might not match. Default: " +
				"any client ID is allowed. See docs/guides/users.md.",
		},
		{"ledger_file", with(sameContent, File(&a.LedgerFile, "")), "Ledger file with users and ACL rules in YAML or JSON, in the format of comqtt and mochi. It is " +
			"checked after password_file and acl_file. " + reloadedDoc},
		{"order", Group(a.Order.keys()), "Order in which the authentication and authorization backends are checked. See docs/guides/users.md."},
	}, append(secret("remember_key", &a.RememberKey,
		"Random secret of at least 16 characters. If set, successful password checks are cached in the store, so passwords do not have to be hashed again "+
			"after a restart. A cluster needs no key for a failover. Store it separately from the data directory and its backups. See docs/scale/sizing.md.").without(committed), a.databaseKeys()...)...)
}

const clientIDsWant = "a pattern such as %u:*, with * only at the end"

// validClientIDs refuses a * that would be taken literally, and other placeholders.
func validClientIDs(text string) error {
	if strings.Contains(strings.TrimSuffix(text, "*"), "*") || strings.Contains(strings.ReplaceAll(text, "%u", ""), "%") {
		return errClientIDs
	}
	return nil
}

var errClientIDs = errors.New("invalid client ID pattern")

// reloadedDoc is the documentation shared by files that are reloaded automatically.
const reloadedDoc = "The file is reloaded automatically within seconds of a change, and on a configuration reload."

func (n *Notices) keys() Keys {
	return Keys{
		{"enabled", Boolean(&n.Enabled, false), "Publish presence events."},
		{"qos", Number(&n.QoS, 0, 0, 2), "QoS of presence events."},
		{"retain", Boolean(&n.Retain, false), "Retain the latest presence event of each client."},
		{"username", Boolean(&n.Username, false), "Include the username."},
		{"remote", Boolean(&n.Remote, false), "Include the client's address."},
		{"reason", Boolean(&n.Reason, false), "Include the reason for the disconnect."},
	}
}

// MaxPacketSize is the size of the largest MQTT packet, with its header.
const MaxPacketSize = 268_435_455 + 5

func (c *Capabilities) keys() Keys {
	return Keys{
		{
			"maximum_session_expiry_interval",
			or(Duration(&c.MaximumSessionExpiryInterval, 0, time.Second, math.MaxUint32*time.Second, time.Second), &c.MaximumSessionExpiryInterval, "never").defaulting("never"),
			"Maximum time that a session is kept after its client disconnects. This is also the expiry interval of persistent MQTT 3.x sessions. It applies to " +
				"existing sessions too: lowering it expires those that have been offline for longer.",
		},
		{
			"maximum_message_expiry_interval",
			or(Duration(&c.MaximumMessageExpiryInterval, 0, time.Second, math.MaxUint32*time.Second, time.Second), &c.MaximumMessageExpiryInterval, "never").defaulting("never"),
			"Maximum lifetime of a message, including retained messages.",
		},
		{"receive_maximum", Number(&c.ReceiveMaximum, 1024, 1, math.MaxUint16), "Maximum number of unacknowledged QoS 1 and 2 messages from a client."},
		{"maximum_inflight", Number(&c.MaximumInflight, math.MaxUint16, 1, math.MaxUint16), "Maximum number of unacknowledged QoS 1 and 2 messages sent " +
			"to a client, unless the client sets a lower limit. More than 1,024 are sent only while their total size is less than limits.maximum_client_writes_pending."},
		{"initial_inflight", Number(&c.InitialInflight, 20, 1, math.MaxUint16), "Number of unacknowledged messages sent at first to a client that " +
			"sets no Receive Maximum, such as an MQTT 3.x client. The number grows up to maximum_inflight while the client keeps up."},
		{"maximum_qos", Number(&c.MaximumQoS, 2, 0, 2), "Highest QoS that clients can publish with."},
		{"maximum_packet_size", Size(&c.MaximumPacketSize, 16<<20, 16, MaxPacketSize), "Maximum size of a packet from a client. A client that sends " +
			"a larger packet is disconnected."},
		{
			"maximum_payload_size", or(Size(&c.MaximumPayloadSize, 0, 1, MaxPacketSize), &c.MaximumPayloadSize, "none").defaulting("none"),
			"Maximum payload size of a message from a client. A larger message is dropped, but the client stays connected; MQTT 5.0 clients receive reason " +
				"code 0x99. With none, only maximum_packet_size applies.",
		},
		{"topic_alias_maximum", Number(&c.TopicAliasMaximum, 32, 0, math.MaxUint16), "Maximum number of topic aliases per client. 0 disables topic aliases."},
		{"retain_available", Boolean(&c.RetainAvailable, true), "Support retained messages."},
		{
			"default_retained_expiry",
			or(Duration(&c.DefaultRetainedExpiry, 0, time.Second, math.MaxUint32*time.Second, time.Second), &c.DefaultRetainedExpiry, "never").defaulting("never"),
			"How long a new message stays retained if it has no expiry interval. Queued copies are not affected.",
		},
		{
			"maximum_retained_messages", or(Number(&c.MaximumRetainedMessages, 0, 1, math.MaxInt32), &c.MaximumRetainedMessages, "none").defaulting("none"),
			"Maximum number of retained messages. At the limit, a message on another topic is delivered, but not retained.",
		},
		{
			"maximum_retained_payload_size", or(Size(&c.MaximumRetainedPayloadSize, 0, 1, MaxPacketSize), &c.MaximumRetainedPayloadSize, "none").defaulting("none"),
			"Maximum payload size of a retained message. A larger message is delivered, and the previous one is deleted.",
		},
		{"wildcard_subscription_available", Boolean(&c.WildcardSubscriptionAvailable, true), "Allow the wildcards + and # in subscriptions."},
		{"subscription_identifiers_available", Boolean(&c.SubscriptionIdentifierAvailable, true), "Allow subscription identifiers."},
		{"shared_subscription_available", Boolean(&c.SharedSubscriptionAvailable, true), "Allow shared subscriptions ($share)."},
		{
			"exclusive_subscription_available", with(restart, Boolean(&c.ExclusiveSubscriptionAvailable, true)),
			"Allow exclusive subscriptions: $exclusive/a/b subscribes to a/b, for one session at a time. If false, $exclusive/a/b is an ordinary topic.",
		},
		{
			"control_topics_reserved", with(restart, Boolean(&c.ControlTopicsReserved, true)),
			"Refuse messages published to $CONTROL/... topics, except the commands of access.dynamic_security. Mosquitto's management commands use these topics and contain passwords. If false, they are ordinary topics.",
		},
		{
			"minimum_protocol_version", Choice(&c.MinimumProtocolVersion, "3.1", "3.1", "3.1.1", "5.0"),
			"Oldest MQTT version that the broker accepts.",
		},
		{
			"server_keep_alive",
			or(Duration(&c.ServerKeepAlive, 0, time.Second, math.MaxUint16*time.Second, time.Second), &c.ServerKeepAlive, "none").defaulting("none"),
			"Maximum Keep Alive for MQTT 5.0 clients. A client that requests a longer Keep Alive, or disables it, is assigned this value. With none, the client's value is used.",
		},
		{"assigned_client_id_prefix", AnyText(&c.AssignedClientIDPrefix, "", "a string such as auto-"), "Prefix of the client IDs that the broker assigns to clients that connect without one."},
		{"response_information", AnyText(&c.ResponseInformation, "", "a string"), "Response Information returned to MQTT 5.0 clients that request " +
			"it. Clients use it as the basis for their response topics."},
		{"server_reference", AnyText(&c.ServerReference, "", "a string such as broker2.example.com:1883"), "Alternative server that is sent to clients with reason codes 0x9C and 0x9D."},
		{"compatibilities", Group(c.Compatibilities.keys()), "Nonstandard behavior that some clients require."},
	}
}

func (c *Compatibilities) keys() Keys {
	return Keys{
		{"obscure_not_authorized", Boolean(&c.ObscureNotAuthorized, false), "Refuse unauthorized subscriptions with reason code 0x80 instead of 0x87."},
		{"passive_client_disconnect", Boolean(&c.PassiveClientDisconnect, false), "After sending DISCONNECT, wait up to two seconds for the client to close the connection."},
		{"restore_sys_info", Boolean(&c.RestoreSysInfo, false), "Preserve the $SYS counters across restarts. If false, they restart from zero."},
		{"mosquitto_sys", Boolean(&c.MosquittoSys, false), "Use Mosquitto's conventions under $SYS/broker: messages/received and messages/sent " +
			"count packets of all types, and uptime includes its unit."},
		{"long_client_ids", Boolean(&c.LongClientIDs, true), "Allow MQTT 3.1 client IDs longer than 23 bytes."},
		{"refuse_empty_client_ids", Boolean(&c.RefuseEmptyClientIDs, false), "Refuse clients that connect without a client ID. If false, the broker assigns one."},
		{
			"refuse_long_keep_alive", Boolean(&c.RefuseLongKeepAlive, false),
			"Refuse MQTT 3.x clients that disable Keep Alive or request a longer one than server_keep_alive. MQTT 3.x has no way to assign a different value.",
		},
		{"always_return_response_info", Boolean(&c.AlwaysReturnResponseInfo, false), "Send Response Information even to clients that did not request it."},
	}
}

// validPlainFilter refuses invalid topic filters, and those of shared subscriptions.
func validPlainFilter(text string) error {
	if _, _, shared := topics.SplitShare(text); shared {
		return errors.New("$share is not allowed here")
	}
	return topics.ValidFilter(text)
}

func (l *Limits) keys() Keys {
	return Keys{
		{"maximum_clients", or(Number(&l.MaximumClients, 0, 1, math.MaxInt64), &l.MaximumClients, "none").defaulting("none"), "Maximum number of connected clients. Lowering the limit " +
			"does not disconnect existing clients."},
		{"maximum_subscriptions_per_client", Number(&l.MaximumSubscriptions, 1_000_000, 1, math.MaxInt32), "Maximum number of subscriptions per client."},
		{
			"maximum_history_topics", Number(&l.MaximumHistoryTopics, 250_000, 1, math.MaxInt32),
			"Maximum number of topics that a request for the latest messages per topic can match. Each topic uses about 200 bytes of memory while the request " +
				"runs. Larger requests are refused.",
		},
		{
			"memory_budget", l.memoryBudget(),
			"Total memory for the queues and buffers of all clients. Near the limit, publishers are throttled. At the limit, queues in memory stop growing. " +
				"auto is a quarter of the memory of the host, the container or GOMEMLIMIT, whichever is least, and does not limit retained messages.",
		},
		{"connect_timeout", Duration(&l.ConnectTimeout, 10*time.Second, time.Millisecond, time.Hour, 1), "Time allowed for a new connection to send its complete " +
			"CONNECT packet. Time spent queued for authentication is not included."},
		{"maximum_connect_packet_size", Size(&l.MaximumConnectPacketSize, 64<<10, 16, MaxPacketSize), "Maximum packet size before a client is authenticated."},
		{
			"maximum_client_writes_pending", Size(&l.MaximumClientWritesPending, 4<<20, 1<<10, math.MaxInt32),
			"Maximum number of bytes buffered for a slow connection. Above half of this limit, QoS 1 and 2 messages stay in the queue. Above the limit, QoS 0 messages join it too.",
		},
		{"connections_per_user", noneOr(&l.ConnectionsPerUser), "Maximum number of concurrent connections per username. Additional connections " +
			"are refused with reason code 0x97 (return code 3 in MQTT 3.x)."},
		{"connections_per_address", noneOr(&l.ConnectionsPerAddress), "Maximum number of concurrent connections per IP address (per /64 network " +
			"for IPv6). Additional connections are refused with reason code 0x97 (return code 3 in MQTT 3.x). The same number, but at least 64, " +
			"can also be open without having sent CONNECT; if no limit is set, half of the open file limit applies. Connections beyond that are closed immediately."},
		{"connections_per_listener", noneOr(&l.ConnectionsPerListener), "Maximum number of concurrent connections per listener, unless the " +
			"listener sets maximum_connections. Additional connections are refused with reason code 0x97 (return code 3 in MQTT 3.x)."},
		{"connect_rate", Group(l.Connects.keys("CONNECTs", "none")), "Rate limit for CONNECT packets per IP address. Connections over the limit " +
			"are refused with reason code 0x9F (return code 3 in MQTT 3.x)."},
		{"message_rate", Group(l.Messages.keys("Messages", "none")), "Rate limit for the messages that each client publishes."},
		{
			"client_message_rates", Words(&l.ClientRates, "entries such as sensor1=5: a client ID without ://, and a positive integer", validClientRate),
			"Messages per second for individual clients, written CLIENT=NUMBER. Overrides message_rate, including that of a listener.",
		},
		{"byte_rate", Group(l.Bytes.sizes("none")), "Rate limit for the bytes that each client sends. If publish_too_fast is throttle, all bytes " +
			"are counted; otherwise only the topics and payloads of published messages are."},
		{
			"publish_too_fast", Choice(&l.TooFast, Throttle, Throttle, Reject, Disconnect),
			"Action when a client exceeds message_rate or byte_rate. throttle: read from the client more slowly; its backlog is lost if it reconnects. reject: refuse " +
				"its messages with reason code 0x97; QoS 0 messages are dropped, and MQTT 3.x clients are disconnected at QoS 1 or 2. disconnect: " +
				"disconnect the client with reason code 0x96.",
		},
		{"topic_levels", noneOr(&l.TopicLevels), "Maximum number of levels in a topic or topic filter. Violations are refused with reason code 0x90 or 0x8F."},
		{"topic_bytes", noneOr(&l.TopicBytes), "Maximum length of a topic or topic filter, in bytes. Violations are refused with reason code 0x90 or 0x8F."},
		{
			"refused_filters", Words(&l.RefusedFilters, "topic filters such as #, without $share", validPlainFilter),
			"Topic filters that no client can subscribe to, such as #. Subscriptions are refused with reason code 0x80. Filters are compared literally; use " +
				"the ACL to control which topics a client can receive.",
		},
		{"flapping", Group(l.Flapping.keys()), "Flapping detection: temporarily ban clients that connect too often. A ban applies to the " +
			"combination of client ID, username and IP address."},
		{"read_buffer_size", Size(&l.ReadBufferSize, 256<<10, 512, 1<<30), "Maximum number of bytes read from a connection at a time."},
		{"write_buffer_size", Size(&l.WriteBufferSize, 256<<10, 512, 1<<30), "Number of bytes buffered for a client during a batch before they are written."},
		{
			"batching", Boolean(&l.Batching, true),
			"Skip the write of a message that its only durable receiver acknowledges at once, and under load, batch writes and the reading of acknowledgments. " +
				"This saves CPU time and disk writes, and adds up to about 5 ms to a PUBACK.",
		},
	}
}

// noneOr holds a positive number, or none.
func noneOr(p *int) *Scalar {
	return or(Number(p, 0, 1, math.MaxInt32), p, "none").defaulting("none")
}

// keys returns the keys of a rate, whose unit is what; unset is the word for no limit.
func (r *Rate) keys(what, unset string) Keys {
	return Keys{
		{"per_second", or(Number(&r.PerSecond, 0, 1, math.MaxInt32), &r.PerSecond, unset).defaulting(unset), what + " per second, on average."},
		{"burst", or(Number(&r.Burst, 0, 1, math.MaxInt32), &r.Burst, "second").defaulting("second"), "Maximum burst after an idle period. The value \"second\" sets it to per_second."},
	}
}

func (r *Rate) sizes(unset string) Keys {
	return Keys{
		{"per_second", or(Size(&r.PerSecond, 0, 1, math.MaxInt64), &r.PerSecond, unset).defaulting(unset), "Bytes per second, on average."},
		{"burst", or(Size(&r.Burst, 0, 1, math.MaxInt64), &r.Burst, "second").defaulting("second"), "Maximum burst after an idle period. The value \"second\" sets it to per_second."},
	}
}

func (f *Flapping) keys() Keys {
	return Keys{
		{"count", or(Number(&f.Count, 0, 1, math.MaxInt32), &f.Count, "off").defaulting("off"), "Maximum number of times that a client can connect within the window."},
		{"window", Duration(&f.Window, time.Minute, time.Second, day, 1), "Period over which connections are counted."},
		{"ban", Duration(&f.Ban, 5*time.Minute, time.Second, 365*day, 1), "Duration of the ban. These bans do not survive a broker restart."},
	}
}

func (s *Sessions) keys() Keys {
	return Keys{
		{"open_to_any_user", Boolean(&s.OpenToAnyUser, false), "Allow a client to resume a session that was created under a different username."},
		{
			"shared_strategy", Choice(&s.SharedStrategy, "round_robin", "round_robin", "random", "sticky", "hash_client", "hash_topic"),
			"Load-balancing strategy that selects which subscriber of a shared subscription receives a message.",
		},
		{
			"retry_interval", or(Duration(&s.RetryInterval, 0, time.Second, day, 1), &s.RetryInterval, "never").defaulting("never"),
			"Time after which an unacknowledged message is resent to a connected MQTT 3.x client. MQTT 5.0 does not allow such retries.",
		},
		{
			"resend_expired", Boolean(&s.ResendExpired, true),
			"Resend an unacknowledged QoS 1 message even if it has expired, as MQTT requires. Set it to false if a late command could do harm.",
		},
		{
			"will_restart_delay", Duration(&s.WillRestartDelay, time.Minute, time.Second, day, 1),
			"Time allowed for clients to reconnect after a broker restart before their Will Messages are published.",
		},
	}
}

func (q *Queues) keys() Keys {
	return Keys{
		{
			"maximum_messages", or(Number(&q.MaximumMessages, 0, 1, math.MaxInt32), &q.MaximumMessages, "none").defaulting("none"),
			"Maximum number of messages queued for a non-durable session, which ends when its client disconnects.",
		},
		{
			"maximum_bytes", or(Size(&q.MaximumBytes, 0, 1<<10, math.MaxInt64), &q.MaximumBytes, "auto").defaulting("auto"),
			"Maximum total size of those messages. auto: 64MiB.",
		},
		{
			"durable_maximum_messages",
			or(Number(&q.MaximumDurableQueueMessages, 0, 1, math.MaxInt32), &q.MaximumDurableQueueMessages, "none").defaulting("none"),
			"Maximum number of messages queued for a durable session.",
		},
		{
			"durable_maximum_bytes",
			or(Size(&q.MaximumDurableQueueBytes, 0, 1<<10, math.MaxInt64), &q.MaximumDurableQueueBytes, "auto").defaulting("auto"),
			"Maximum total size of those messages. auto: the queue is full when it is larger than both 64MiB and the space that is left in the store. " +
				"With Redis or without a store: 256MiB.",
		},
		{
			"durable_maximum_age",
			or(Duration(&q.MaximumDurableQueueAge, 0, time.Second, math.MaxUint32*time.Second, time.Second), &q.MaximumDurableQueueAge, "none").defaulting("none"),
			"Maximum time that a QoS 1 or 2 message stays queued for a durable session. Expired messages are dropped when the queue is read or needs space. " +
				"The Message Expiry Interval sent to MQTT 5.0 subscribers never exceeds this value.",
		},
		{
			"total_maximum_messages", or(Number(&q.TotalMaximumMessages, 0, 1, math.MaxInt64), &q.TotalMaximumMessages, "none").defaulting("none"),
			"Maximum number of messages queued across all sessions. At the limit, the policy applies " +
				"to every queue that is not empty. The total size is limited by limits.memory_budget and store.maximum_bytes.",
		},
		{
			"policy", Choice(&q.Policy, "auto", "auto", "drop_newest", "drop_oldest", "disconnect", "reject_publish"),
			"Action when a queue is full and contains no QoS 0 message to drop. auto: drop_newest at a limit that you have set; at any other, " +
				"the session ends, and a durable one first delivers its queue. drop_newest: drop the new message. drop_oldest: drop the oldest message. " +
				"disconnect: disconnect the subscriber. reject_publish: refuse the message before it is delivered to any subscriber.",
		},
		{"qos0_messages", Boolean(&q.QoS0, false), "Queue QoS 0 messages for offline durable sessions."},
	}
}

func (s *Store) keys() Keys {
	ks := Keys{
		{
			"engine", with(restart|gatewayRestart, Choice(&s.Engine, Pebble, Pebble, Bolt, Badger, Redis, None)),
			"Storage engine. pebble, bolt and badger use the store subdirectory of the data directory. redis uses a Redis server. none holds everything in " +
				"memory, so it is lost when the broker exits. An engine cannot read data written by another engine.",
		},
		{
			"durability", Choice(&s.Durability, Fsync, Fsync, OS, None),
			"Durability level that must be reached before the broker acknowledges data that it stores. fsync: the data is on disk and survives a crash of the " +
				"host. os: the data has been written to the operating system and survives a crash of the broker. none: acknowledgments do not wait for the store.",
		},
		{
			"sync_delay", Duration(&s.SyncDelay, 0, 0, 2*time.Second, time.Millisecond),
			"How long the PUBACK for a QoS 1 message may wait, if its client has been silent for twice as long, so that devices share their syncs. " +
				"With 1s, an SD card wears much less, and the guarantees stay the same. Deliveries do not wait. See docs/concepts/durability.md.",
		},
		{"announce_durability", Boolean(&s.Announce, false), "Report the applicable durability level to MQTT 5.0 clients, in the CONNACK user property durability."},
		{
			"maximum_bytes", with(restart, or(Size(&s.Maximum, 0, 64<<20, math.MaxInt64), &s.Maximum, "none").defaulting("none")),
			"Maximum size of the store's files (pebble only). Above this size, operations that need space are refused as if the disk were full: MQTT 5.0 " +
				"clients receive reason code 0x97, and MQTT 3.x clients are disconnected.",
		},
		{
			"topics", ListOf("rule", &s.Topics, (*TopicDurability).keys, func() []TopicDurability { return nil }),
			"Per-topic durability levels. The first matching entry applies and overrides the listener's durability.",
		},
	}
	ks = append(ks, secret("redis_url", &s.RedisURL, "URL of the Redis server (redis engine only), such as redis://user:password@localhost:6379/0. The "+
		"schemes rediss:// and unix:// are also supported. For Redis Cluster and Sentinel, see docs/guides/databases.md.").with(restart)...)
	return append(ks, Key{
		"redis_prefix", with(restart, AnyText(&s.RedisName, "linnet", "a string")),
		"Prefix of all Redis keys (redis engine only). Two brokers cannot use the same prefix at the same time.",
	}, Key{
		"mosquitto_db", with(restart|valuePerNode, File(&s.MosquittoDB, "")),
		"Path of a mosquitto.db file to import into a new store: retained messages, sessions and their queued messages. An existing store is not modified.",
	})
}

func (t *TopicDurability) keys() Keys {
	return Keys{
		{"filter", Checked(&t.Filter, "", "a topic filter such as sensors/#", topics.ValidFilter), "Topic filter that this entry applies to."},
		{"durability", Choice(&t.Durability, Fsync, Fsync, OS, None), "Durability level for messages on these topics."},
	}
}

func (l *Log) keys() Keys {
	return Keys{
		{"level", with(changeable|editable, without(restart|gatewayRestart, Choice(&l.Level, "info", "debug", "info", "warn", "error"))), "Minimum severity of logged messages."},
		{"format", Choice(&l.Format, "", "text", "json"), "Log format. Default: text on a terminal, otherwise json."},
		{
			"output", Choice(&l.Output, "", "stderr", "file", "both", "off"),
			"Log destination: standard error, the log file, both, or off. Default: the file if one is set, otherwise standard error.",
		},
		{"file", File(&l.File, ""), "File that log messages are appended to. It is reopened on a reload, so external tools such as logrotate can rotate it."},
		{"maximum_size", or(Size(&l.MaximumSize, 100<<20, 1<<10, math.MaxInt64), &l.MaximumSize, "none"), "Size at which the log file is rotated. Rotated files have a " +
			"timestamp in their name. With none, the file is never rotated."},
		{"maximum_age", or(Duration(&l.MaximumAge, 0, time.Hour, 100*365*day, 1), &l.MaximumAge, "none").defaulting("none"), "Age at which rotated log files are deleted."},
		{"maximum_backups", or(Number(&l.MaximumBackups, 0, 1, math.MaxInt32), &l.MaximumBackups, "none").defaulting("none"), "Maximum number of rotated log files to keep. With none, all are kept."},
		{"compress", Boolean(&l.Compress, false), "Compress rotated log files with gzip."},
	}
}
