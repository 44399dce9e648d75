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
func (c *Config) keys() Keys {
	return Keys{
		{
			"data_dir", restart, File(&c.DataDir, DefaultData),
			"Directory for what the broker keeps, made when missing, readable by its owner only. One process owns it.",
		},
		{
			"shutdown_timeout", reload, Duration(&c.ShutdownTimeout, 10*time.Second, 0, day, 1),
			"How long clients may take their last messages when the broker ends. With a store it is half a second at most, since the next start has what waits.",
		},
		{
			"restart_spread", reload, Duration(&c.RestartSpread, 0, 0, time.Hour, 1),
			"Over which time idle clients are disconnected at a restart or upgrade, so that not all connect again at once; 0s for at once. Linux only. See docs/backup.md.",
		},
		{
			"listeners", restart, ListOf("listener", &c.Listeners, (*Listener).keys, defaultListeners),
			"Where clients are accepted. A list in the file replaces the default one as a whole.",
		},
		{"access", restart, Group(c.Access.keys()), "Who may come in, and what they may do."},
		{"admin", restart, Group(Keys{
			{
				"address", restart, orOff(&c.Admin.Address, AnyText(&c.Admin.Address, DefaultAdmin, "host:port")),
				"Address of this machine and port of the management API, for \"linnet clients\", \"linnet stats\" and the like; off for none. " +
					"The address of a listener with the protocol ws is shared: HTTP requests other than WebSocket reach the API. See docs/rest.md.",
			},
			{
				"proxy_trusted", restart, Words(&c.Admin.ProxyTrusted, "networks like 10.0.0.0/8", validNetwork),
				"Networks of HTTP proxies that name their clients in X-Forwarded-For or Forwarded. Only where it has the loopback addresses, 127.0.0.0/8 and ::1/128, " +
					"users with loopback: true can log in: else each request may be a stranger's that a proxy of this machine passes on.",
			},
			{"tls", reload, Group(c.Admin.TLS.serverKeys()), "Certificates. With cert_file and key_file the API is at https; without them it is not encrypted."},
			{
				"users", restart, ListOf("user", &c.Admin.Users, (*AdminUser).keys, func() []AdminUser { return nil }),
				"Who may do everything by name and password. The user admin may have a password here besides the secret in data_dir. For programs make API keys instead, which may do less: linnet keys.",
			},
		}), "The management API."},
		{"capabilities", restart, Group(c.Capabilities.keys()), "What clients may do, in the words of the MQTT specification; they are told."},
		{"limits", restart, Group(c.Limits.keys()), "Limits that protect the broker."},
		{"sessions", restart, Group(c.Sessions.keys()), "How sessions and shared subscriptions work."},
		{"queues", restart, Group(c.Queues.keys()), "Bounds of what waits for a client that is slow or away."},
		{"store", restart, Group(c.Store.keys()), "What outlives the process: sessions that outlive their connection, what is queued for them, and retained messages."},
		{
			"history", restart, ListOf("history", &c.History, (*MessageHistory).keys, func() []MessageHistory { return nil }),
			"Topics whose messages are kept in the store, for those who subscribe or ask later. See docs/history.md.",
		},
		{"delayed", restart, Group(c.Delayed.keys()), "Messages that are published later. See docs/history.md."},
		{"cluster", restart, Group(c.Cluster.keys()), "Machines that keep one store together, so that any of them may be lost. See docs/cluster.md."},
		{"members", restart, Group(c.Members.keys()), "Brokers that share the load, and are one broker to their clients. See docs/members.md."},
		{"notices", restart, Group(c.Notices.keys()), "Messages to $SYS/broker/connection/clients/ and a client identifier, when a client has come or gone. Only access rules let clients read them."},
		{"emqx", restart, Group(c.EMQX.keys()), "What clients that were written for EMQX expect. See docs/coming-from-emqx.md."},
		{
			"sparkplug", restart, Boolean(&c.Sparkplug, false),
			"Whether the broker is aware of Sparkplug: it retains births below $sparkplug/certificates/, and gives an NDEATH the time of its delivery. See docs/sparkplug.md.",
		},
		{
			"payloads", reload, ListOf("entry", &c.Payloads, (*Payload).keys, func() []Payload { return nil }),
			"Topics with binary payloads, so that the dashboard, rules and bridges can read them. See docs/payloads.md.",
		},
		{
			"webhooks", restart, ListOf("webhook", &c.Webhooks, (*Webhook).keys, func() []Webhook { return nil }),
			"HTTP addresses that events are posted to, in batches. See docs/webhook.md.",
		},
		{
			"bridges", reload, ListOf("bridge", &c.Bridges, (*Bridge).keys, func() []Bridge { return nil }),
			"Systems that messages are forwarded to, each with a durable queue; of another MQTT broker also taken from. See docs/bridges.md.",
		},
		{
			"rules", reload, ListOf("rule", &c.Rules, (*Rule).keys, func() []Rule { return nil }),
			"What becomes of messages, by expressions: alarms, other topics, other units. See docs/rules.md.",
		},
		{
			"tables", reload, ListOf("table", &c.Tables, (*Table).keys, func() []Table { return nil }),
			"Files and queries that are read into memory, so that rules can look things up. See docs/rules.md.",
		},
		{
			"sources", reload, ListOf("source", &c.Sources, (*Source).keys, func() []Source { return nil }),
			"Systems whose records become messages: Kafka, and services that post. See docs/sources.md.",
		},
		{"alarms", restart, Group(Keys{
			{"mail", restart, Group(c.Mail.keys()), "Who gets a mail when an alarm begins and when it ends, ten an hour at most: what comes sooner waits for the next."},
			{"webhook", restart, Group(c.AlarmWebhook.keys()), "Where a notice is posted when an alarm begins and when it ends, ten an hour at most."},
		}), "What is told of alarms, which \"linnet alarms\" lists."},
		{"tracing", restart, Group(c.Tracing.keys()), "OpenTelemetry traces of messages. See docs/tracing.md."},
		{"metrics", reload, Group(Keys{
			{
				"topics", reload, Words(&c.Metrics.Topics, "topic filters like alarm/#, without $share", mqtt.ValidWatch),
				"Topics whose messages are counted, by filter, at most 100: for \"linnet topics watched\", and in /metrics with the label filter.",
			},
		}), "What is counted beside the figures of the broker."},
		{"sys", restart, Group(Keys{
			{
				"interval", restart, or(Duration(&c.Sys.Interval, 10*time.Second, time.Second, day, time.Second), &c.Sys.Interval, "off"),
				"How often the broker's figures are published below $SYS/broker.",
			},
		}), "The $SYS topics."},
		{"log", reload, Group(c.Log.keys()), "What is logged, and where."},
		{"profile", restart, Group(Keys{
			{"cpu_file", restart, File(&c.Profile.CPUFile, ""), "File for a CPU profile of the whole run, for go tool pprof, complete when the broker ends."},
			{"memory_file", restart, File(&c.Profile.MemoryFile, ""), "File for a heap profile, written when the broker ends."},
		}), "Profiles of the broker itself."},
	}
}

func (u *AdminUser) keys() Keys {
	name := Key{"name", restart, AnyText(&u.Name, "", "a text without a colon"), "The name."}
	return append(append(Keys{name}, secret("password", &u.Password, fmt.Sprintf("The password, of %d characters or more.", MinPasswordLength))...), Key{
		"loopback", restart, Boolean(&u.Loopback, false),
		"Whether the user may log in from this machine only, which needs admin.proxy_trusted. Then the password may be shorter.",
	})
}

func (a *Access) keys() Keys {
	return append(Keys{
		{
			"anonymous", reload, Choice(&a.Anonymous, "", Everybody, Loopback, Nobody),
			"Who is admitted without credentials: everybody, from everywhere; loopback, clients of this machine only; or nobody. " +
				"Not given: loopback as long as nothing knows users, that is no password_file, also of a listener, no ledger_file, no database and no identity by certificate; else nobody. " +
				"Without these a user name is no credential. A listener may have its own rule. After a change, clients whom it does not admit any more are disconnected.",
		},
		{"password_file", restart, File(&a.PasswordFile, ""), "File of users and the hashes of their passwords, Linnet's or Mosquitto's. Whoever gives a user name must give its password. " + reloadedDoc},
		{"acl_file", restart, File(&a.ACLFile, ""), "File of access rules with five columns, as hmq has it, or in the form of Mosquitto or EMQX. What no rule allows is refused. " + reloadedDoc},
		{
			"partial_subscriptions", restart, Boolean(&a.PartialSubscriptions, false),
			"Whether a client may subscribe to a filter with wildcards, such as #, of which the rules allow it only a part: it gets that part. Else the subscription is refused. With an acl_file of Mosquitto's it may subscribe to every topic, too, and gets what the file allows from then on.",
		},
		{
			"client_ids", restart, Checked(&a.ClientIDs, "", clientIDsWant, validClientIDs),
			"Which client identifiers a user may have: %u stands for the user name, * at the end for any characters. With %u it is the user name itself, with %u:* it begins with it and a colon, " +
				"so that nobody takes the place of another user's client. Clients that leave it to the broker get one that begins with capabilities.assigned_client_id_prefix, which may not fit. Not given: every one. See docs/security.md.",
		},
		{"ledger_file", restart, File(&a.LedgerFile, ""), "File of users and rules in YAML or JSON, as the ledger of comqtt and mochi. It is asked after the other two files. " + reloadedDoc},
		{"order", restart, Group(a.Order.keys()), "Which sources are asked, and when. See docs/security.md."},
	}, append(secret("remember_key", &a.RememberKey,
		"Random secret of at least 16 characters. With it the store remembers which passwords were right, so that they are not hashed again after a restart or a failover. "+
			"Keep it apart from the data directory and its backups. See docs/reconnects.md."), a.databaseKeys()...)...)
}

const clientIDsWant = "a text like %u:*, with * at its end alone"

// validClientIDs refuses a * that would be taken literally, and other placeholders.
func validClientIDs(text string) error {
	if strings.Contains(strings.TrimSuffix(text, "*"), "*") || strings.Contains(strings.ReplaceAll(text, "%u", ""), "%") {
		return errClientIDs
	}
	return nil
}

var errClientIDs = errors.New("not a pattern for client identifiers")

// reloadedDoc is the documentation shared by files that are reloaded automatically.
const reloadedDoc = "Changes of the file count within seconds, and at a reload; another name needs a restart."

func (c *Cluster) keys() Keys {
	return Keys{
		{
			"address", restart, Checked(&c.Address, "", "host:port", validHostPort),
			"Host and port at which the other machines reach this one, and its name among them. Not given: this broker is alone.",
		},
		{"listen", restart, Checked(&c.Listen, "", "host:port", validHostPort), "Where this machine listens for the others. Not given: at address, or at its port on all addresses of this machine if that is a name."},
		{"machines", restart, Words(&c.Machines, "addresses like a.example:7401", validHostPort), "Addresses of all machines of the cluster, the same on each."},
		{
			"cert_file", restart, File(&c.CertFile, ""),
			"File with this machine's certificate, which names the host of its address, made by \"linnet certs --machine\". Without it only loopback addresses work.",
		},
		{"key_file", restart, File(&c.KeyFile, ""), "File with the certificate's private key."},
		{"ca_file", restart, File(&c.CAFile, ""), "File with the authority that has signed the certificates of all machines."},
	}
}

func (n *Notices) keys() Keys {
	return Keys{
		{"enabled", restart, Boolean(&n.Enabled, false), "Whether they are sent."},
		{"qos", restart, Number(&n.QoS, 0, 0, 2), "Their QoS."},
		{"retain", restart, Boolean(&n.Retain, false), "Whether the last one of each client is retained."},
		{"username", restart, Boolean(&n.Username, false), "Whether they name the user."},
		{"remote", restart, Boolean(&n.Remote, false), "Whether they name the address."},
		{"reason", restart, Boolean(&n.Reason, false), "Whether they say why the connection ended."},
	}
}

// MaxPacketSize is the size of the largest MQTT packet, with its header.
const MaxPacketSize = 268_435_455 + 5

func (c *Capabilities) keys() Keys {
	return Keys{
		{
			"maximum_session_expiry_interval", reload,
			or(Duration(&c.MaximumSessionExpiryInterval, 0, time.Second, math.MaxUint32*time.Second, time.Second), &c.MaximumSessionExpiryInterval, "never").defaulting("never"),
			"How long a session may outlive its connection at most, and the life of persistent sessions of 3.x clients. It holds for all sessions: a lower one ends those whose clients have been away for longer.",
		},
		{
			"maximum_message_expiry_interval", restart,
			or(Duration(&c.MaximumMessageExpiryInterval, 0, time.Second, math.MaxUint32*time.Second, time.Second), &c.MaximumMessageExpiryInterval, "never").defaulting("never"),
			"How long a message may wait at most, retained messages too.",
		},
		{"receive_maximum", restart, Number(&c.ReceiveMaximum, 1024, 1, math.MaxUint16), "Unacknowledged QoS 1 and 2 messages a client may have sent."},
		{"maximum_inflight", restart, Number(&c.MaximumInflight, math.MaxUint16, 1, math.MaxUint16), "Unacknowledged QoS 1 and 2 messages sent to a client, if it does not allow less itself. Those beyond 1,024 are sent only while all hold less than limits.maximum_client_writes_pending."},
		{"maximum_qos", restart, Number(&c.MaximumQoS, 2, 0, 2), "The highest QoS a client may publish with."},
		{"maximum_packet_size", restart, Size(&c.MaximumPacketSize, 16<<20, 16, MaxPacketSize), "The largest packet a client may send. A larger one ends its connection."},
		{
			"maximum_payload_size", restart, or(Size(&c.MaximumPayloadSize, 0, 1, MaxPacketSize), &c.MaximumPayloadSize, "none").defaulting("none"),
			"The largest payload of a message from a client. A larger message is dropped, its sender stays connected, and gets 0x99 by MQTT 5.0. None: maximum_packet_size alone counts.",
		},
		{"topic_alias_maximum", restart, Number(&c.TopicAliasMaximum, 32, 0, math.MaxUint16), "Topic aliases a client may use; 0 for none."},
		{"retain_available", restart, Boolean(&c.RetainAvailable, true), "Whether messages are retained."},
		{"wildcard_subscription_available", restart, Boolean(&c.WildcardSubscriptionAvailable, true), "Whether filters may contain + and #."},
		{"subscription_identifiers_available", restart, Boolean(&c.SubscriptionIdentifierAvailable, true), "Whether subscriptions may have identifiers."},
		{"shared_subscription_available", restart, Boolean(&c.SharedSubscriptionAvailable, true), "Whether $share subscriptions are possible."},
		{
			"exclusive_subscription_available", restart, Boolean(&c.ExclusiveSubscriptionAvailable, true),
			"Whether $exclusive/a/b subscribes to a/b, for one session at a time; else that is an ordinary topic.",
		},
		{
			"control_topics_reserved", restart, Boolean(&c.ControlTopicsReserved, true),
			"Whether messages to $CONTROL/... are refused. Mosquitto's management commands use these topics and contain passwords. If false, they are ordinary topics.",
		},
		{
			"minimum_protocol_version", restart, Choice(&c.MinimumProtocolVersion, "3.1", "3.1", "3.1.1", "5.0"),
			"The oldest version of MQTT that is accepted.",
		},
		{
			"server_keep_alive", restart,
			or(Duration(&c.ServerKeepAlive, 0, time.Second, math.MaxUint16*time.Second, time.Second), &c.ServerKeepAlive, "none").defaulting("none"),
			"The longest Keep Alive of MQTT 5.0 clients. Longer or absent ones are replaced, and the client is told; none accepts what they ask for.",
		},
		{"assigned_client_id_prefix", restart, AnyText(&c.AssignedClientIDPrefix, "", "a text like auto-"), "What the identifiers begin with that clients without one are given."},
		{"response_information", restart, AnyText(&c.ResponseInformation, "", "a text"), "What MQTT 5.0 clients get that ask for Response Information: the basis of their response topics."},
		{"server_reference", restart, AnyText(&c.ServerReference, "", "a text like broker2.example.com:1883"), "Another server, named in refusals with 0x9C and 0x9D."},
		{"compatibilities", restart, Group(c.Compatibilities.keys()), "Deviations some clients need."},
	}
}

func (c *Compatibilities) keys() Keys {
	return Keys{
		{"obscure_not_authorized", restart, Boolean(&c.ObscureNotAuthorized, false), "Refused SUBSCRIBEs are answered with 0x80 instead of 0x87."},
		{"passive_client_disconnect", restart, Boolean(&c.PassiveClientDisconnect, false), "After the server's DISCONNECT it is left to the client, for two seconds, to close the connection."},
		{"restore_sys_info", restart, Boolean(&c.RestoreSysInfo, false), "The totals of $SYS continue after a restart; else they begin anew."},
		{"mosquitto_sys", restart, Boolean(&c.MosquittoSys, false), "Below $SYS/broker, messages/received and messages/sent count packets of every kind, and uptime has its unit, as with Mosquitto."},
		{"long_client_ids", restart, Boolean(&c.LongClientIDs, false), "Client identifiers of MQTT 3.1 may be longer than 23 bytes."},
		{"refuse_empty_client_ids", restart, Boolean(&c.RefuseEmptyClientIDs, false), "Clients without an identifier are refused; else the broker gives them one."},
		{
			"refuse_long_keep_alive", restart, Boolean(&c.RefuseLongKeepAlive, false),
			"Clients of MQTT 3 that ask for a longer Keep Alive than server_keep_alive, or for none, are refused: they cannot be told another.",
		},
		{"always_return_response_info", restart, Boolean(&c.AlwaysReturnResponseInfo, false), "Response Information goes to clients that did not ask for it."},
	}
}

// validPlainFilter refuses invalid topic filters, and those of shared subscriptions.
func validPlainFilter(text string) error {
	if _, _, shared := topics.SplitShare(text); shared {
		return errors.New("write it without $share")
	}
	return topics.ValidFilter(text)
}

func (l *Limits) keys() Keys {
	return Keys{
		{"maximum_clients", reload, or(Number(&l.MaximumClients, 0, 1, math.MaxInt64), &l.MaximumClients, "none").defaulting("none"), "Clients that may be connected at a time. A lower limit disconnects nobody."},
		{"maximum_subscriptions_per_client", restart, Number(&l.MaximumSubscriptions, 1_000_000, 1, math.MaxInt32), "Subscriptions a client may have."},
		{
			"maximum_history_topics", restart, Number(&l.MaximumHistoryTopics, 250_000, 1, math.MaxInt32),
			"How many topics a request for the last messages of each topic may cover. Each takes about 200 bytes of memory while the request runs. A larger request is refused.",
		},
		{
			"memory_budget", restart, or(Size(&l.MemoryBudget, 0, 1<<20, math.MaxInt64), &l.MemoryBudget, "none").defaulting("none"),
			"What queues and buffers of all clients may hold together. Near it new connections are refused and publishers slowed down, at it queues no longer grow.",
		},
		{"connect_timeout", restart, Duration(&l.ConnectTimeout, 10*time.Second, time.Millisecond, time.Hour, 1), "Time for a client from being accepted to the end of its CONNECT. Waiting for its turn to log in does not count."},
		{"maximum_connect_packet_size", restart, Size(&l.MaximumConnectPacketSize, 64<<10, 16, MaxPacketSize), "The largest packet before a client is admitted."},
		{
			"maximum_client_writes_pending", restart, Size(&l.MaximumClientWritesPending, 4<<20, 1<<10, math.MaxInt32),
			"Bytes that may wait for a slow connection. Beyond half of them QoS 1 and 2 wait in the queue, beyond all of them QoS 0 is dropped.",
		},
		{"connections_per_user", restart, noneOr(&l.ConnectionsPerUser), "Connections that a user name may have at a time. More are refused with 0x97, of 3.x with return code 3."},
		{"connections_per_address", restart, noneOr(&l.ConnectionsPerAddress), "Connections from an address at a time; of IPv6 from a network /64. Refused in the same way. As many more, but at least 64, may be before their CONNECT; not given, half of the open files. Beyond that they are closed at once."},
		{"connections_per_listener", restart, noneOr(&l.ConnectionsPerListener), "Connections of a listener at a time, unless its maximum_connections says otherwise. Refused in the same way."},
		{"connect_rate", restart, Group(l.Connects.keys("CONNECTs", "none")), "CONNECTs from an address. More are refused with 0x9F, of 3.x with return code 3."},
		{"message_rate", restart, Group(l.Messages.keys("Messages", "none")), "Messages that a client publishes."},
		{"byte_rate", restart, Group(l.Bytes.sizes("none")), "Bytes that a client sends, with publish_too_fast throttle; else the topics and payloads that it publishes."},
		{
			"publish_too_fast", restart, Choice(&l.TooFast, Throttle, Throttle, Reject, Disconnect),
			"What happens to a client beyond message_rate or byte_rate: it is read less, so that nothing is lost; its messages are refused with 0x97, " +
				"where QoS 0 is dropped and 3.x clients are disconnected for others; or it is disconnected with 0x96.",
		},
		{"topic_levels", restart, noneOr(&l.TopicLevels), "Levels that a topic or filter may have. Refused with 0x90 or 0x8F."},
		{"topic_bytes", restart, noneOr(&l.TopicBytes), "Bytes that a topic or filter may have. Refused with 0x90 or 0x8F."},
		{
			"refused_filters", restart, Words(&l.RefusedFilters, "topic filters like #, without $share", validPlainFilter),
			"Filters that nobody may subscribe to, such as one that matches everything. They are meant as they are written: access rules say who may receive what. Refused with 0x80.",
		},
		{"flapping", restart, Group(l.Flapping.keys()), "A ban for a while for clients that connect too often: for client identifier, user name and address together."},
		{"read_buffer_size", restart, Size(&l.ReadBufferSize, 256<<10, 512, 1<<30), "The most that is read from a connection at a time."},
		{"write_buffer_size", restart, Size(&l.WriteBufferSize, 256<<10, 512, 1<<30), "Bytes gathered for a client before they are written within a batch."},
	}
}

// noneOr holds a positive number, or none.
func noneOr(p *int) *Scalar {
	return or(Number(p, 0, 1, math.MaxInt32), p, "none").defaulting("none")
}

// keys returns the keys of a rate, whose unit is what; unset is the word for no limit.
func (r *Rate) keys(what, unset string) Keys {
	return Keys{
		{"per_second", restart, or(Number(&r.PerSecond, 0, 1, math.MaxInt32), &r.PerSecond, unset).defaulting(unset), what + " per second, on average."},
		{"burst", restart, or(Number(&r.Burst, 0, 1, math.MaxInt32), &r.Burst, "second").defaulting("second"), "How many may come at once after a silence; second: as many as in a second."},
	}
}

func (r *Rate) sizes(unset string) Keys {
	return Keys{
		{"per_second", restart, or(Size(&r.PerSecond, 0, 1, math.MaxInt64), &r.PerSecond, unset).defaulting(unset), "Bytes per second, on average."},
		{"burst", restart, or(Size(&r.Burst, 0, 1, math.MaxInt64), &r.Burst, "second").defaulting("second"), "How many may come at once after a silence; second: as many as in a second."},
	}
}

func (f *Flapping) keys() Keys {
	return Keys{
		{"count", restart, or(Number(&f.Count, 0, 1, math.MaxInt32), &f.Count, "off").defaulting("off"), "How often a client may connect within the window."},
		{"window", restart, Duration(&f.Window, time.Minute, time.Second, day, 1), "The window."},
		{"ban", restart, Duration(&f.Ban, 5*time.Minute, time.Second, 365*day, 1), "How long the ban lasts. It ends with the broker, too."},
	}
}

func (s *Sessions) keys() Keys {
	return Keys{
		{"open_to_any_user", restart, Boolean(&s.OpenToAnyUser, false), "Whether a client may resume a session that another user name created."},
		{
			"shared_strategy", restart, Choice(&s.SharedStrategy, "round_robin", "round_robin", "random", "sticky", "hash_client", "hash_topic"),
			"How the member of a shared subscription is picked for a message.",
		},
		{
			"retry_interval", restart, or(Duration(&s.RetryInterval, 0, time.Second, day, 1), &s.RetryInterval, "never").defaulting("never"),
			"After which time a message is sent again to a connected 3.x client that has not acknowledged it. MQTT 5.0 forbids it.",
		},
		{
			"will_restart_delay", restart, Duration(&s.WillRestartDelay, time.Minute, time.Second, day, 1),
			"How long clients may take to come back after a restart, before their Will Messages are published.",
		},
	}
}

func (q *Queues) keys() Keys {
	return Keys{
		{"maximum_messages", restart, Number(&q.MaximumMessages, 1000, 1, math.MaxInt32), "Messages that may wait for a session that ends with its connection."},
		{"maximum_bytes", restart, Size(&q.MaximumBytes, 64<<20, 1<<10, math.MaxInt64), "Their size."},
		{"durable_maximum_messages", restart, Number(&q.MaximumDurableQueueMessages, 100_000, 1, math.MaxInt32), "Messages that may wait for a session that outlives its connection."},
		{"durable_maximum_bytes", restart, Size(&q.MaximumDurableQueueBytes, 256<<20, 1<<10, math.MaxInt64), "Their size."},
		{
			"durable_maximum_age", restart,
			or(Duration(&q.MaximumDurableQueueAge, 0, time.Second, math.MaxUint32*time.Second, time.Second), &q.MaximumDurableQueueAge, "none").defaulting("none"),
			"How long a message of QoS 1 or 2 may wait for such a session. It is dropped as expired when its queue is read or needs room, and no receiver of MQTT 5.0 is told a longer Message Expiry Interval.",
		},
		{
			"total_maximum_messages", restart, or(Number(&q.TotalMaximumMessages, 0, 1, math.MaxInt64), &q.TotalMaximumMessages, "none").defaulting("none"),
			"Messages that may wait for all sessions together, as far as their queues were used since the start. At it the policy decides for every queue that is not empty. Their size is bounded by limits.memory_budget and store.maximum_bytes.",
		},
		{
			"policy", restart, Choice(&q.Policy, "drop_newest", "drop_newest", "drop_oldest", "disconnect", "reject_publish"),
			"What happens when a queue is full and holds no QoS 0 message to drop: the new message is dropped; the oldest is; " +
				"the client is disconnected; or the publisher is refused before anybody gets the message.",
		},
		{"qos0_messages", restart, Boolean(&q.QoS0, false), "Whether QoS 0 messages wait for durable sessions that are offline."},
	}
}

func (s *Store) keys() Keys {
	ks := Keys{
		{
			"engine", restart, Choice(&s.Engine, Pebble, Pebble, Bolt, Badger, Redis, None),
			"Where it is kept: in the directory store of the data directory by pebble, bolt or badger, in a Redis server, or nowhere but in memory, which ends with the process. What one engine has written another does not read.",
		},
		{
			"durability", restart, Choice(&s.Durability, Fsync, Fsync, OS, None),
			"What acknowledgements wait for that promise to keep something: fsync, that it is on the disk and survives a crash of the machine; " +
				"os, that the operating system has it and it survives a crash of the broker; none, nothing.",
		},
		{"announce_durability", restart, Boolean(&s.Announce, false), "Whether MQTT 5.0 clients are told what holds for them, in the user property durability of CONNACK."},
		{
			"maximum_bytes", restart, or(Size(&s.Maximum, 0, 64<<20, math.MaxInt64), &s.Maximum, "none").defaulting("none"),
			"Of engine pebble: how large its files may be. Beyond that what needs space is refused as if the disk were full: 0x97 for MQTT 5.0, the end of the connection for 3.x.",
		},
		{
			"topics", restart, ListOf("rule", &s.Topics, (*TopicDurability).keys, func() []TopicDurability { return nil }),
			"Other durabilities for messages of some topics. The first rule that matches counts, also against a listener's.",
		},
	}
	ks = append(ks, secret("redis_url", &s.RedisURL, "Of engine redis: where it is, like redis://user:password@localhost:6379/0, rediss:// or unix://. For Redis Cluster and Sentinel see docs/databases.md.")...)
	return append(ks, Key{
		"redis_prefix", restart, AnyText(&s.RedisName, "linnet", "a text"),
		"Of engine redis: what the names of the keys begin with. Two brokers on one prefix are kept apart.",
	}, Key{
		"mosquitto_db", restart, File(&s.MosquittoDB, ""),
		"Mosquitto's file mosquitto.db, which a new store begins with: retained messages, sessions and what is queued for them. A store that was used is not changed.",
	})
}

func (t *TopicDurability) keys() Keys {
	return Keys{
		{"filter", restart, Checked(&t.Filter, "", "a topic filter like sensors/#", topics.ValidFilter), "Which topics."},
		{"durability", restart, Choice(&t.Durability, Fsync, Fsync, OS, None), "What acknowledgements of their messages wait for."},
	}
}

func (l *Log) keys() Keys {
	return Keys{
		{"level", reload, Choice(&l.Level, "info", "debug", "info", "warn", "error"), "The least important lines that are written."},
		{"format", restart, Choice(&l.Format, "", "text", "json"), "Text for people or JSON for machines. Not given: text on a terminal, else JSON."},
		{
			"output", restart, Choice(&l.Output, "", "stderr", "file", "both", "off"),
			"Where the lines go: standard error, the file, both, or nowhere. Not given: the file if there is one, else standard error.",
		},
		{"file", restart, File(&l.File, ""), "File that the lines are appended to. It is opened anew at a reload, so that other programs may rotate it too."},
		{"maximum_size", restart, or(Size(&l.MaximumSize, 100<<20, 1<<10, math.MaxInt64), &l.MaximumSize, "none"), "Size at which the file is put away, with the time in its name, and a new one begun; none never does."},
		{"maximum_age", restart, or(Duration(&l.MaximumAge, 0, time.Hour, 100*365*day, 1), &l.MaximumAge, "none").defaulting("none"), "Age at which files that were put away are removed."},
		{"maximum_backups", restart, or(Number(&l.MaximumBackups, 0, 1, math.MaxInt32), &l.MaximumBackups, "none").defaulting("none"), "How many files that were put away are kept, at most; none keeps them all."},
		{"compress", restart, Boolean(&l.Compress, false), "Whether files that were put away are compressed with gzip."},
	}
}
