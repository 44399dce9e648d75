package upgradecheck

import "github.com/linnetmq/linnet/cmd/linnet/internal/replication/replica"

// items has a row for each entry under "Action required" in the changelog, unless "config check" always warns about it,
// or it concerns only a rollback or a deployment tool.
var items = []item{
	// Data nodes of a cluster. For edge nodes, see edgeReport.
	{release: "0.5", name: "access settings of the nodes", find: inClusterStatus(replica.AccessConflicts), text: replica.AccessConflictRemedy, blocks: true},
	{
		release: "0.5", name: "other settings of the nodes", find: inClusterStatus(otherDifferences),
		text: "one node's rules, bridges, history, limits, queues, alarms, admin.users and access settings of listeners will apply to all; make them identical first",
	},
	{
		release: "0.5", name: "rolling upgrade", find: inConfig(dataNode),
		text: `restart the nodes instead of using "linnet upgrade", with the leader last; change limits, queue and alarm settings, and accounts only after that`,
	},
	{
		release: "0.5", name: "committed configuration", find: inConfig(dataNode),
		text: `restarting a single node no longer applies its edited files, so run "linnet reload" on it; changes through the API are no longer written to the ` +
			`configuration file, and "linnet config export" prints them`,
	},
	{
		release: "0.6", name: "password file of a cluster", find: inConfig(clusterPasswordFile),
		text: `if the API has ever changed this file, the first new one that you deploy after the upgrade is refused, so removed users stay; ` +
			`copy the API's changes into it, and run "linnet reload --override"`,
	},
	{
		release: "0.5", name: "default listener IDs", find: inConfig(defaultListenerIDs),
		text: "access settings are now committed by listener ID; set the same id on all nodes, and do not add, remove or reorder listeners along with the upgrade",
	},
	{
		release: "0.7", name: "run-time changes of a cluster", find: committedChanges,
		text: `if "linnet config changes" lists any, compare them with "Action required" in the changelog`,
	},
	{release: "0.5", name: "HAProxy", find: loadBalancer, text: `add "timeout check 5s" to a backend that uses shutdown-sessions`},
	{
		release: "0.6", name: "outdated files of a node", find: inConfig(dataNode),
		text: `a node now commits only the edits of its files; to commit an outdated file, run "linnet reload --override" instead of saving it again`,
	},

	// Configuration, commands and limits.
	{
		release: "0.6", name: "operators without a certificate", find: inConfig(optionalTenantCertificates),
		text: "a client without a certificate is no longer an operator on a listener with tenant_from; list such users in tenants.operators",
	},
	{
		release: "0.5", name: "read-only configuration", find: readOnlyConfiguration,
		text: "administrators can now change rules, bridges and histories through the API even if the broker cannot edit its file; to forbid that, " +
			"set runtime_changes: false and reload right after the upgrade, because 0.4 rejects that setting",
	},
	{
		release: "0.7", name: "list of clients", find: scripts,
		text: `"clients --all", "--offline" and "--problems" also list refused clients and each random client ID, and "--problems" puts lost devices first; ` +
			`they and "listeners" have a new column, so read --json, and skip entries with only_refused`,
	},
	{
		release: "0.5", name: "scripts", find: scripts,
		text: `"setup" asks more questions on a terminal, "users import" needs --move-users to take users out of their tenant, and list, show, add and set ` +
			`are now read as subcommands, as in "retained list"`,
	},
	{
		release: "0.5", name: "alarm notifications", find: inConfig(alarmDestinations),
		text: "a single rejected publish, rule failure or dead letter no longer raises an alarm; to be notified of each one, alert on the metrics",
	},
	{
		release: "0.5", name: "full store", find: inConfig(storeLimit),
		text: "a message that is refused because the store is full no longer reaches connected subscribers",
	},
	{
		release: "0.5", name: "memory budget", find: inConfig(memoryBudget),
		text: "API requests and incoming webhooks over 64 KiB can now get status 503 or 413, and a retained message that does not fit removes the topic's previous one; " +
			"leave room in the budget",
	},
	{
		release: "0.5", name: "capath", find: inConfig(caDirectories),
		text: "the CAs in this directory are now trusted in addition to cafile; remove capath if they should not be",
	},

	{
		release: "0.6", name: "sockets in a mosquitto.conf", find: inConfig(importedSockets),
		text: "as in Mosquitto, 0.0.0.0 and socket_domain ipv4 now accept only IPv4, :: only IPv6, a host or interface name all its addresses, and a Unix socket " +
			"its group; to accept both IP versions, remove the address and socket_domain",
	},

	// Deployed files and run-time changes.
	{
		release: "0.6", name: "replaced files", find: inConfig(filesThatTheAPIWrites),
		text: `replacing such a file no longer undoes changes from the API, so a user or account that it lacks can stay; if you rely on that, ` +
			`run "linnet config reset --to-files --yes" after each deployment`,
	},
	{
		release: "0.8", name: "users added at run time", find: usersAddedAtRunTime,
		text: "a user who was added by hand after the API had changed the password file counts as the API's, and stays when a file without " +
			`the broker's comment replaces it; to remove such a user, run "linnet users delete NAME"`,
	},
	{
		release: "0.6", name: "emptied files", find: inConfig(passwordAndACLFiles),
		text: "emptying such a file now leaves its last content in effect; to remove all entries, write a comment in it",
	},
	{
		release: "0.6", name: "turning the user database off", find: inConfig(enabledUserDatabase),
		text: "removing this setting no longer turns off a database that has users; set it to false instead",
	},
	{
		release: "0.7", name: "store buffers", find: inConfig(smallStoreBuffers),
		text: "with less than 512 MiB of memory, or a limits.memory_budget under 128 MiB, the store now has smaller buffers, " +
			"so streams of stored messages take more CPU time; raise the limit if that matters",
	},
	{
		release: "0.7", name: "slow parts", find: scripts,
		text: `slow disks, logs, hooks, backends and targets, a shortage of CPU time, and a long pause of the host, now raise alarms and make "linnet status" exit with 1; ` +
			"a blocked log drops lines instead of stopping the broker; notifications can now contain client IDs",
	},
	{
		release: "0.7", name: "revoked subscriptions", find: scripts,
		text: `a subscription that the ACL no longer allows can now raise an alarm even if it has little traffic; use "linnet subscriptions remove"; ` +
			`"linnet drops" and its API now also list the QoS 1 and 2 messages that the ACL withholds`,
	},
	{
		release: "0.7", name: "memory of one session", find: inConfig(memoryBudget),
		text: "backlogs that fill the budget no longer fail /readyz, make the alarm critical or lock other clients out, " +
			"which can then use about half as much again; leave room for that, and set limits.maximum_clients; a queue in memory now stops at the budget even during a burst",
	},
	{
		release: "0.7", name: "retained state of kept connections", find: inConfig(dataNode),
		text: "a failover now closes a connection whose retained QoS 0 message may not be stored; when a leader of 0.6 is replaced, " +
			"every client that has published one reconnects once",
	},
	{
		release: "0.7", name: "full disks of a cluster", find: inConfig(dataNode),
		text: "if the disks fill so suddenly that not even a deletion can be written, a client with unsent messages is now refused until there is space; " +
			"keep other programs' data off those disks",
	},
	{
		release: "0.7", name: "explicit defaults", find: inConfig(changedEntries),
		text: "adding a field with its default value to such an entry now overrides the run-time change of that field; the upgrade itself changes no value",
	},
	{
		release: "0.7", name: "alarms of rules", find: inConfig(rulesWithAlarms),
		text: `notifications now say "Expired" or "Withdrawn" instead of "Resolved", unless a message has resolved the alarm; update receivers that match this word`,
	},
	{
		release: "0.8", name: "MQTT versions in a mosquitto.conf", find: inConfig(importedMinimumVersion),
		text: "as in Mosquitto, accept_protocol_versions now refuses clients with older versions; to keep serving them, add their version to that line",
	},
	{
		release: "0.8", name: "missing fields in alarm conditions", find: changedConditions,
		text: "a message with none of the condition's fields no longer raises or resolves the alarm, and either side of && or || can now decide alone; " +
			`if your devices omit fields, keep the old result by adding ?? nil to each field, as in (payload.error ?? nil) == "overheat"`,
	},
	{
		release: "0.7", name: "JSON notifications", find: inConfig(alarmBodyNowJSON),
		text: "this template is now sent as JSON with escaped values, instead of plain text; run \"linnet alarms test\" after the upgrade",
	},
	{
		release: "0.7", name: "restored logins", find: inConfig(restoredLogins),
		text: `the file has undone a new password or a deletion, which now raises an alarm; if the file is right, run "linnet config reset --overridden" after the upgrade`,
	},

	// Scripts and monitoring.
	{
		release: "0.8", name: "empty values", find: scripts,
		text: `an empty selecting flag, argument or query parameter is now refused, even for reading, and so is "tenant": "" in a ban of a username or network; ` +
			`omit it instead; "linnet cluster status --wait" now exits with 1 on a broker that is in no cluster`,
	},
	{
		release: "0.8", name: "alerts and metrics", find: scripts,
		text: "alerts.yml no longer has the alerts that restated an alarm, so route on the label alarm; the alarm new_data_directory is gone, " +
			"a single dead letter raises dead_letters, and one without a Reason Code no longer counts in linnet_refused_total",
	},
	{
		release: "0.8", name: "batched notifications", find: inConfig(alarmDestinations),
		text: "notifications are now batched, so a webhook without a body gets one request with all alarms, which can exceed 4,096 bytes; " +
			"if its receiver needs small requests, set alarms.webhook.body",
	},
	{
		release: "0.6", name: "revoking certificates", find: inConfig(listenersWithoutCRL),
		text: `"linnet certs revoke" now fails if a listener without tls.crl_file still accepts the certificate; set crl_file`,
	},
	{
		release: "0.7", name: "copying revocation lists", find: inConfig(revocationLists),
		text: `if this listener reads a copy of the list, "linnet certs revoke" warns and exits with 0, where 0.6 failed; ` +
			"the certificate works until your script has copied the list",
	},
	{
		release: "0.6", name: "list of bridges", find: inConfig(anyBridges),
		text: `"linnet bridges" can have the column SYNC before LAST ERROR; use --json in scripts`,
	},
	{
		release: "0.6", name: "queues without an owner", find: orphanedQueues,
		text: `the queue of a removed bridge, rule or webhook now raises an alarm, so "linnet status" exits with 1; discard it with "linnet sessions delete"`,
	},
	{
		release: "0.6", name: "throttling", find: inConfig(throttlingLimits),
		text: "the rate is now enforced exactly, so a client with a long burst can miss its keepalive, reconnect and lose its backlog; raise burst for such clients",
	},

	// Users and certificates.
	{
		release: "0.7", name: "key of remembered passwords", find: rememberKeyInData,
		text: "whoever has a copy of the data directory with this key can guess passwords quickly, so a restore now turns the setting off " +
			"instead of putting a key there; move the file, and set access.remember_key_file",
	},
	{
		release: "0.5", name: "deny rules in ACL files", find: aclFilesWithPlaceholders,
		text: "deny rules with ${username} or ${clientid} now take effect; check that they deny only what you intend",
	},
	{
		release: "0.5", name: "rules in the user database", find: changedDatabaseRules,
		text: "deny rules with ${username} or ${clientid} now take effect, $share rules follow access.order.rights and the topic limits, " +
			"and deny rules for $share and unsubscribing also apply through LDAP groups; review such rules",
	},
	{
		release: "0.5", name: "topic rewriting", find: inConfig(rewritesWithNames),
		text: "a request is now refused if the client ID or username to insert contains a slash; rename such clients",
	},
	{
		release: "0.5", name: "dynamic security", find: inConfig(dynamicSecurityImport),
		text: "the import is now recorded in FILE.imported, and a broker with an empty data directory refuses to repeat it; keep the data directory on persistent storage",
	},
	{
		release: "0.5", name: "CAs with the same name", find: namesakeCAs,
		text: "a revocation list now covers only the CA whose key signed it; put the list of each CA in crl_file",
	},
	{
		release: "0.5", name: "revocation lists", find: inConfig(revocationLists),
		text: "an older list no longer undoes revocations after a restart; to go back on purpose, delete crl-LISTENER.pem in the data directory",
	},
	{
		release: "0.5", name: "JWKS redirects", find: jwksRedirect,
		text: "a redirect from HTTPS to HTTP is now refused; set access.jwt.jwks_url to the final URL",
	},
	{
		release: "0.5", name: "expired LDAP accounts", find: inConfig(ldap),
		text: "expired accounts, including by shadowExpire, are now refused and disconnected; renew those that are in use",
	},
	{
		release: "0.5", name: "Keycloak groups", find: inConfig(keycloakGroupNames),
		text: `a group name also matches subgroups with that name; turn on "Full group path" in Keycloak, and list paths in admin.oidc.grants`,
	},

	// Tenants.
	{
		release: "0.6", name: "certificates of new users", find: inConfig(listenersWhereNameSelectsTenant),
		text: "a user with a password and a tenant or operator that you add or import from now on refuses certificates that are older than itself, which 0.4 accepted, " +
			"and accepts newer ones and tokens, which 0.5 refused; pass --login-method any or password to keep the earlier behavior",
	},
	{
		release: "0.5", name: "limits shared by tenants", find: inConfig(sharedLimits),
		text: "while several tenants have sessions, one of them can use only about 90% of such a limit; raise a tight one",
	},
	{
		release: "0.5", name: "operator certificates", find: operatorsWithTenantCA,
		text: "an operator's certificate from the tenants' CA is now refused if that field could be a tenant's name, as O=Example could; " +
			"list the operators in tenants.operators, or give them their own CA",
	},
	{
		release: "0.5", name: "usernames in tenants", find: inConfig(tenantCredentials),
		text: "these logins no longer get the permissions of an operator, an LDAP user or another tenant's user with the same name; " +
			"if they rely on a database user that has operator set, give that user the tenant instead",
	},
	{
		release: "0.5", name: "credentials of deleted tenants", find: inConfig(tenantSources),
		text: "deleting a tenant now invalidates its certificates, tokens and external accounts, even if its name is reused, unless tenants.accept_old_credentials lists it; " +
			"revoke those of tenants that you deleted before the upgrade",
	},
	{
		release: "0.5", name: "deleting users of tenants", find: inConfig(backendsBesideTenantUsers),
		text: "deleting a tenant's user now leaves a disabled user if another backend would accept the name outside that tenant",
	},
	{
		release: "0.5", name: "creating tenants", find: inConfig(tenants),
		text: "a new tenant now needs --adopt if a rule, bridge or source uses its topics, or if a deleted tenant's credentials could name it; " +
			"API keys and accounts of a deleted tenant no longer open a new one with its name",
	},
	{
		release: "0.5", name: "shared subscriptions", find: inConfig(tenants),
		text: "an operator and a tenant with the same $share group or $exclusive filter now each get every message",
	},
	{
		release: "0.5", name: "byte quotas", find: tenantsWithQuota("bytes_per_second", "delayed_bytes", "retained_bytes"),
		text: "MQTT 5.0 properties now count against bytes_per_second and delayed_bytes, and a message that exceeds retained_bytes removes the topic's previous one; " +
			"raise tight quotas",
	},
	{
		release: "0.8", name: "size quotas", find: tenantsWithQuota("queued_bytes", "retained_bytes", "history_bytes", "delayed_bytes"),
		text: "these quotas now also refuse the messages of operators and rules on the tenant's topics, and keep those of bridges and sources " +
			"from being retained or recorded; raise tight quotas",
	},
	{
		release: "0.8", name: "reserved topics", find: enforcedGroup,
		text: "what the enforced group denies is now also closed to a tenant's API keys, accounts, tokens and certificates; " +
			"use an operator's credentials for those topics",
	},
	{
		release: "0.5", name: "rule state", find: inConfig(rulesAcrossTenants),
		text: "a rule that publishes into each tenant's topics now keeps separate state for each tenant's values of per",
	},

	// Certificates.
	{
		release: "0.7", name: "certificates of tenants", find: inConfig(tenantsWithUsers),
		text: "a tenant's existing API keys and accounts with the admin scope can now issue certificates from the broker's CA to that tenant's users; " +
			"other systems that trust ca.pem accept those too, and after the first one, a rollback to 0.6 needs an earlier backup",
	},
	{
		release: "0.7", name: "lifetime of device certificates", find: inConfig(deviceCertificateListeners),
		text: `new certificates from "linnet certs add" and the API now last as long as the CA; to keep one year, pass --days 365, ` +
			"above all behind a proxy that terminates TLS, where a revocation blocks the name until the certificate expires; " +
			"the alarm device_certificates no longer clears a week after an expiry, so revoke the certificates of retired devices; " +
			`the alarms devices_locked_out and broker_ca_lost are new, and so is the last column of "linnet certs list"`,
	},

	// Bridges.
	{
		release: "0.5", name: "bridge client IDs", find: inConfig(bridgesNamedAfterHost),
		text: "the default client ID contains the host name, and is stored at the next start; if that is in a new container or on another node, " +
			"set client_id to the current ID first",
	},
	{
		release: "0.5", name: "RocketMQ through a proxy", find: proxiedRocketMQ,
		text: "RocketMQ bridges now use HTTPS_PROXY (with TLS) or HTTP_PROXY (without); to keep connecting directly, add their endpoints to NO_PROXY",
	},
	{
		release: "0.6", name: "retained messages of bridges", find: inConfig(bridgesWithSyncTraffic),
		text: "MQTT bridges now download inbound retained messages after a reconnect, resend local ones in a new session, and have two-way topics echoed, " +
			"which can repeat retained commands from the first start on; to prevent that, or on a metered link, set mqtt.sync_retained: never just before you start " +
			"the new release, because the old one rejects it (with a mosquitto.conf, start with LINNET_BRIDGES_0_MQTT_SYNC_RETAINED=never for the first bridge)",
	},
	{
		release: "0.7", name: "answers across bridges", find: inConfig(bridgesWithAnswers),
		text: "a rule's or service's answer to a bridged message now crosses the bridge, even with hops, and so do retained answers that were dropped before; " +
			"check that rules on both brokers publish only what should cross, and clear outdated retained answers",
	},
	{
		release: "0.7", name: "addresses of bridges", find: inConfig(bridgesWithSeveralAddresses),
		text: "a bridge now resends retained messages at another address only if that is a separate broker, and connects to two addresses once to find out; " +
			"keep both reachable during the first start",
	},
	{
		release: "0.7", name: "outbound values of bridges", find: inConfig(bridgesWithOutboundSync),
		text: "SYNC now shows partial until the remote broker has confirmed the outbound and two-way values, for which a bridge may briefly subscribe to them; " +
			"let its user read those topics, since the remote broker may report denied subscriptions, " +
			"and for AWS IoT Core or a bridge that only publishes, set mqtt.sync_retained: always",
	},
	{
		release: "0.7", name: "cleared commands of bridges", find: inConfig(bridgesWithInboundTopics),
		text: "even with mqtt.sync_retained: never, an inbound retained command that was cleared or replaced only locally before 0.7 arrives once more: " +
			"at the first start with MQTT 3.x or clean_start, and otherwise in the next new session; " +
			"before you upgrade, clear completed commands on the remote broker too, by publishing an empty retained message there",
	},
	{
		release: "0.7", name: "undelivered commands of bridges", find: inConfig(bridgesWithInboundTopics),
		text: "an expired inbound message now counts as refused on the remote broker",
	},
	{
		release: "0.8", name: "bridges on a new store", find: inConfig(bridgesThatReceive),
		text: "after a start with an empty data directory, inbound messages no longer wait for a subscriber, so queued commands can be lost; " +
			"keep the data directory on persistent storage",
	},
	{
		release: "0.7", name: "brokers without QoS 2", find: bridgesWithRemoteLimits,
		text: "a remote broker with Maximum QoS 1 now gets a successful PUBACK for a refused message; if it also lacks Subscription Identifiers, " +
			"a resumed session no longer downloads retained messages for a wildcard, so unless it is AWS IoT Core, set mqtt.sync_retained: always",
	},
	{
		release: "0.7", name: "reports of consumer groups", find: inConfig(allConsumerGroups),
		text: `a backlog of QoS 0 messages, or a worker with another filter, now raises an alarm, so "linnet status" exits with 1; set upgrade_qos, ` +
			"or correct the worker; the response to publishing over HTTP now counts a group without workers as a subscription",
	},
	{
		release: "0.7", name: "poison messages of consumer groups", find: inConfig(allConsumerGroups),
		text: "a failing message is now dead-lettered only while other messages succeed, and after at least 4 tries; without traffic on other keys, " +
			`or while most messages fail, it stays queued and blocks its key, so watch the alarm consumer_group_stalled, and use "linnet consumers skip"; ` +
			"with refused.blocking: dead_letter, an ordered group continues by itself",
	},
	{
		release: "0.7", name: "filters of consumer groups", find: inConfig(allConsumerGroups),
		text: "a group whose filter changes now keeps its queue, and dead-letters the messages that no longer match; to start empty, purge the group first",
	},
	{
		release: "0.7", name: "consumer groups behind rules", find: inConfig(clientOrderBehindRules),
		text: "with order: client, a rule's messages are now ordered by their original publisher, whose hash is added to the User Property linnet-route; " +
			"let the workers catch up before you upgrade, or new messages can overtake that backlog",
	},
	{
		release: "0.5", name: "pausing bridges", find: inConfig(allBridges),
		text: `a restart or failover no longer ends a pause; use "linnet bridges resume"`,
	},
}
