package matrix

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// effect is what a control does to plain publishing or subscribing.
type effect int

const (
	delivers effect = iota
	refuses
	moves       // messages arrive under other topics
	defers      // they are refused until the control is released
	hides       // they are accepted, but stay in another tenant
	deadLetters // they are accepted, but a rule dead-letters their results
)

// control restricts the users of all cells.
type control struct {
	name string
	// write and read are its effects on the plain ways. The test checks them, so that the reference is right.
	write, read effect
	// config is added to the broker's configuration, and emqx to that section of it.
	config, emqx string
	// early is applied before the clients connect, apply after they have, and before the restart.
	early, apply func(*broker)
	// started runs each time that the broker has started.
	started func(*broker)
	// late is applied after the restart, and undone by release. The broker then runs on Redis, whose
	// memory limit can be changed at run time.
	late, release func(*broker)
	// lift undoes the control when all ways have run, if it would keep the test from collecting their results.
	lift func(*broker)
	// only names the one test to which the control applies, if not to both.
	only string
	// deniesNothing is set if messages fail to arrive for another reason than the user's access: a quota, being in another
	// tenant, or the certificate that the client presents.
	deniesNothing bool
	// onlineReceiver gives writers a connected receiver with a clean session, instead of an offline, durable one.
	onlineReceiver bool
	// exhaustRate has each connection begin with a message that uses up its rate for ten minutes.
	exhaustRate bool
	// onlyRoot leaves the cells' users out of the first password file.
	onlyRoot bool
	// userDatabase puts the users and their rules into the built-in user database instead of files.
	userDatabase bool
	// dynamicSecurity imports them from a dynamic-security.json instead.
	dynamicSecurity bool
	// ldap puts the users into an LDAP group, which is mapped to a role.
	ldap bool
	// customHook runs the build in testdata/custom.
	customHook bool
	// onDelivery has that hook grant wildcard filters, and have no OnDeliveryCheck.
	onDelivery bool
	// edge makes the broker the only data node of a cluster, and connects the clients to an edge node.
	edge bool
	// tenant is that of the cells' users and API keys. It needs userDatabase.
	tenant string
	// mountPoint gives all listeners one.
	mountPoint bool
	// listener has settings for the listeners of the cells' users.
	listener string
	// certificates has them log in with certificates, under tls.require_user. It needs userDatabase.
	certificates bool
	retention    retention
	// alwaysRestart omits the run without a restart.
	alwaysRestart bool
}

const (
	usersReplaced = "password file replaced by a reload"
	addedByHand   = "new password file without the users added by hand"
	bulkBan       = "ban of listed client IDs"
)

var controls = []control{
	{name: "allow"},
	{name: "edge node", edge: true},
	{name: "deny", write: refuses, read: refuses, early: revokePermissions},
	{name: "custom hook", write: refuses, read: refuses, customHook: true},
	{name: "ACL hook on each delivery", only: "TestRead", read: refuses, customHook: true, onDelivery: true},
	{name: "permission revoked", write: refuses, read: refuses, apply: revokePermissions},
	{name: "user deleted", write: refuses, read: refuses, apply: deleteUsers},
	{name: "ACL file replaced by a reload", write: refuses, read: refuses, apply: replaceFile("acl", commonRules)},
	{name: usersReplaced, write: refuses, read: refuses, apply: replaceFile("users", root+":"+passwordHash+"\n")},
	{name: addedByHand, write: refuses, read: refuses, onlyRoot: true, early: addUsersByHand, apply: deleteUsers},
	{name: "devices that retry an old password", only: "TestWrite", started: retryOldPassword},
	{name: "user database", userDatabase: true},
	{name: "user deleted from the database", write: refuses, read: refuses, userDatabase: true, apply: deleteStoredUsers},
	{name: "dynamic security", dynamicSecurity: true},
	{name: "role deleted by a command", write: refuses, read: refuses, dynamicSecurity: true, apply: deleteRoleByCommand},
	{name: "LDAP", ldap: true},
	{name: "role of an LDAP group restricted", write: refuses, read: refuses, ldap: true, apply: restrictRole},
	{name: "tenant", userDatabase: true, tenant: home},
	{name: "empty selectors", userDatabase: true, tenant: home, apply: deleteWithEmptySelectors},
	{name: "another tenant", deniesNothing: true, write: hides, read: refuses, userDatabase: true, tenant: away},
	{name: "user deleted from a tenant", write: refuses, read: refuses, userDatabase: true, tenant: home, apply: deleteStoredUsers},
	{name: suspended, write: refuses, read: refuses, userDatabase: true, tenant: home, apply: setSuspended(true), lift: setSuspended(false)},
	{name: rateQuota, deniesNothing: true, only: "TestWrite", write: refuses, userDatabase: true, tenant: home, early: setQuota("bytes_per_second", 1), exhaustRate: true},
	{name: "subscription quota", deniesNothing: true, only: "TestRead", read: refuses, userDatabase: true, tenant: home, early: useUpSubscriptions, lift: setQuota("subscriptions", -1)},
	{
		name: queueQuota, deniesNothing: true, write: defers, userDatabase: true, tenant: home, config: "queues: {policy: reject_publish}",
		early: setQuota("queued_bytes", 1), apply: fillQueues,
	},
	{name: delayedQuota, deniesNothing: true, only: "TestWrite", userDatabase: true, tenant: home, early: setQuota("delayed_bytes", 1)},
	{name: tenantBan, write: refuses, read: refuses, userDatabase: true, tenant: home, apply: banUsers},
	{name: enforcedGroup, write: refuses, read: refuses, userDatabase: true, tenant: home, apply: enforceGroup},
	{name: "reserved queues deleted by a tenant", only: "TestRead", userDatabase: true, tenant: home, apply: deleteReservedQueues},
	{name: certificatesOnly, only: "TestWrite", write: refuses, userDatabase: true, apply: requireCertificates},
	{name: "mount point", mountPoint: true},
	{name: "listener without the backend", alwaysRestart: true, write: refuses, read: refuses, listener: "backends: [user_database]"},
	{name: "listener with the backend and username as client ID", alwaysRestart: true, listener: "backends: [password_file], " + usernameAsID},
	{name: "require_user and retained", alwaysRestart: true, userDatabase: true, certificates: true, retention: retainsAll},
	{name: requireUser, write: refuses, read: refuses, userDatabase: true, certificates: true, apply: deleteStoredUsers},
	{name: revokedCertificate, deniesNothing: true, only: "TestWrite", write: refuses, userDatabase: true, certificates: true, early: issueCertificates, apply: revokeCertificates},
	{name: revokedCertificate + behindProxy, deniesNothing: true, only: "TestWrite", write: refuses, userDatabase: true, certificates: true, early: issueCertificates, apply: revokeCertificates},
	{
		name: revokedCertificate + readmittedByTenant, deniesNothing: true, only: "TestWrite", write: refuses, userDatabase: true, certificates: true, tenant: home,
		early: issueCertificates, apply: readmitAsTenant,
	},
	{name: factoryCertificate, deniesNothing: true, only: "TestWrite", userDatabase: true, certificates: true, early: issueAsFactory},
	{name: olderCertificate, deniesNothing: true, only: "TestWrite", write: refuses, userDatabase: true, certificates: true, apply: refuseOlderCertificates},
	{name: "retained count", alwaysRestart: true, deniesNothing: true, retention: retainsNone, config: "capabilities: {maximum_retained_messages: 1}", early: useUpRetained},
	{name: "retained size", alwaysRestart: true, deniesNothing: true, retention: retainsNone, config: "capabilities: {maximum_retained_payload_size: 1B}"},
	{name: "retained expiry", alwaysRestart: true, deniesNothing: true, retention: retainsBriefly, config: "capabilities: {default_retained_expiry: 1s}"},
	{name: "ban", write: refuses, read: refuses, apply: banUsers},
	{name: bulkBan, write: refuses, read: refuses, early: nameCoAPClients, apply: banClientIDs},
	{name: "rewriting", write: moves, read: moves, emqx: `rewrite: [{filter: "m/#", match: "^m/(.*)$", to: "moved/$1"}]`},
	{name: "rate limit", deniesNothing: true, write: refuses, config: "limits: {publish_too_fast: reject, byte_rate: {per_second: 1, burst: 1}}", exhaustRate: true},
	{name: "full queue", deniesNothing: true, write: defers, config: "queues: {policy: reject_publish, durable_maximum_messages: 2}", apply: fillQueues},
	{name: "full store", deniesNothing: true, write: defers, late: fillStore, release: emptyStore},
	{name: "full store and nothing to store", deniesNothing: true, late: fillStore, release: emptyStore, onlineReceiver: true},
	{name: "read-only key competes", early: competeWithReadKey},
}

func revokePermissions(b *broker) {
	b.writeACL(false)
	b.mustCall(http.MethodPost, "/reload", nil)
}

func deleteUsers(b *broker) {
	if err := os.WriteFile(filepath.Join(b.dir, "users"), []byte(root+":"+passwordHash+"\n"), 0o600); err != nil {
		b.t.Fatal(err)
	}
	b.mustCall(http.MethodPost, "/reload", nil)
}

// replaceFile has the configuration name another file, and leaves the old one unchanged.
func replaceFile(name, content string) func(*broker) {
	return func(b *broker) {
		text, err := os.ReadFile(filepath.Join(b.dir, "linnet.yaml"))
		if err != nil {
			b.t.Fatal(err)
		}
		b.write("new-"+name, content)
		b.write("linnet.yaml", strings.Replace(string(text), b.dir+"/"+name, b.dir+"/new-"+name, 1))
		b.mustCall(http.MethodPost, "/reload", nil)
	}
}

func banUsers(b *broker) {
	for _, c := range b.cells {
		b.mustCall(http.MethodPost, "/bans", map[string]string{"username": c.user, "tenant": b.ctl.tenant})
	}
}

func nameCoAPClients(b *broker) {
	for _, c := range b.cells {
		c.coapID = c.user + "-for-" + c.user // as for MQTT
	}
}

func banClientIDs(b *broker) {
	var ids []string
	for _, c := range b.cells {
		ids = append(ids, c.user, c.coapID, "explained-"+c.user)
	}
	b.mustCall(http.MethodPost, "/bans/bulk", map[string]any{"client_ids": ids})
}

// fillQueues fills those of the writers' receivers. A reader's queue fills by itself.
func fillQueues(b *broker) {
	for _, c := range b.cells {
		if c.receiver != nil {
			b.await("a full queue", func() bool { return b.publish(c.topic(setup), false) == refused })
		}
	}
}

func fillStore(b *broker) {
	b.setRedisMemory("1")
	b.await("a full store", func() bool { return b.publish("filler", true) == refused })
}

func emptyStore(b *broker) {
	b.setRedisMemory("0")
	b.await("room in the store", func() bool { return b.publish("filler", true) == accepted })
}

// competeWithReadKey has a key that may only read try the subscription of each reader before the reader does.
func competeWithReadKey(b *broker) {
	key := b.key("read")
	for _, c := range b.cells {
		for _, filter := range c.filters {
			b.try(key, filter, func(string) {})
		}
	}
}
